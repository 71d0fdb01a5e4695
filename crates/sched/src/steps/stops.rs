//! Which processes have to stop, and how.

use multibeam_model::ProcessId;
use multibeam_model::event::Phase;
use multibeam_model::link::{ProcessOrder, StopHow};

use crate::state::process::{Process, StopReason};
use crate::state::run::Run;
use crate::state::session::Session;
use crate::state::target::{Exclusion, Halt};

impl Run {
    /// Orders a process to stop, unless it is being stopped at least as hard. One whose inventory has not come
    /// is stopped when it has.
    pub(super) fn stop(&mut self, id: ProcessId, how: StopHow, why: StopReason) {
        let now = self.now;
        if self.process_mut(id).is_some_and(|process| process.stop(how, why, now)) {
            self.tell(id, ProcessOrder::Stop(how));
        }
    }

    /// Stops the processes of targets, clusters, and sessions that are over.
    pub(super) fn stop_what_is_over(&mut self) {
        let over = self.sessions.values().filter(|session| self.may_be_over(session));
        let processes = over.flat_map(|session| session.processes.values());
        for id in processes.map(|process| process.id).collect::<Vec<_>>() {
            self.stop_if_over(id);
        }
    }

    pub(super) fn stop_if_over(&mut self, id: ProcessId) {
        let session = self.sessions.get(&id.session);
        let due =
            session.zip(self.process(id)).and_then(|(of, process)| self.due_stop(of, process));
        if let Some((how, why)) = due {
            self.stop(id, how, why);
        }
    }

    /// Whether any process of a session may have to stop.
    fn may_be_over(&self, session: &Session) -> bool {
        session.is_lost() || self.clusters[&session.cluster].given_up || !self.goes_on_in(session)
    }

    /// How and why a process has to stop, if it has to.
    fn due_stop(&self, session: &Session, process: &Process) -> Option<(StopHow, StopReason)> {
        let target = &self.targets[&session.target];
        if self.clusters[&session.cluster].given_up {
            return Some((StopHow::Kill, StopReason::ClusterGivenUp));
        }
        // An interrupt would cut the after-suite short, or fail a spec that has nothing to do with the loss.
        let is_ending = process.ending_since().is_some();
        if session.is_lost() && target.halt() < Some(Halt::Interrupt) {
            return (process.is_empty() && !is_ending)
                .then_some((StopHow::Interrupt, StopReason::Useless));
        }
        match target.excluded.get(&session.cluster) {
            // After a failed before-suite the suite skips everything by itself, and its clean-up is not to be
            // disturbed.
            Some(Exclusion::BeforeSuite(_) | Exclusion::Skipped(_))
                if target.halt() <= Some(Halt::Drain) =>
            {
                return None;
            }
            Some(Exclusion::Refused(_)) if target.halt() <= Some(Halt::Interrupt) => {
                let stops = !is_ending || target.halt() == Some(Halt::Interrupt);
                return stops.then_some((StopHow::Interrupt, StopReason::Useless));
            }
            _ => {}
        }
        match target.halt() {
            Some(Halt::Kill) => Some((StopHow::Kill, StopReason::TargetStops)),
            Some(Halt::Interrupt) => Some((StopHow::Interrupt, StopReason::TargetStops)),
            // Other processes end when they are told that there are no more groups. Process 1 would go on to its
            // serial share, and only an interrupt keeps it from that or ends it.
            Some(Halt::Drain) if process.id.number.is_first() && !session.share.is_empty() => {
                let is_between_groups =
                    process.is_empty() && (process.has_asked() || process.is_released());
                let is_serial = session.phase == Phase::Serial;
                (is_between_groups || is_serial)
                    .then_some((StopHow::Interrupt, StopReason::TargetStops))
            }
            _ => None,
        }
    }
}

//! Stops suite processes whose target, cluster, or session (Ginkgo run on that cluster) cannot continue.

use multibeam_model::ProcessId;
use multibeam_model::event::Phase;
use multibeam_model::link::{ProcessOrder, StopMode};

use crate::state::process::{Process, StopReason};
use crate::state::run::Run;
use crate::state::session::Session;
use crate::state::target::{Exclusion, Halt};

impl Run {
    /// Orders a process to stop, unless it is already being stopped at least as forcefully. A process from an earlier
    /// coordinator is stopped once its worker has reported its state.
    pub(super) fn stop_process(&mut self, id: ProcessId, mode: StopMode, reason: StopReason) {
        let now = self.now;
        if self.process_mut(id).is_some_and(|process| process.stop(mode, reason, now)) {
            self.send_to_process(id, ProcessOrder::Stop(mode));
        }
    }

    /// Stops the processes of targets, clusters, and sessions that are over.
    pub(super) fn stop_obsolete_processes(&mut self) {
        let sessions = self.sessions.values().filter(|session| self.may_need_stop(session));
        let processes = sessions.flat_map(|session| session.processes.values());
        for id in processes.map(|process| process.id).collect::<Vec<_>>() {
            self.stop_if_obsolete(id);
        }
    }

    pub(super) fn stop_if_obsolete(&mut self, id: ProcessId) {
        let session = self.sessions.get(&id.session);
        let stop = session
            .zip(self.process(id))
            .and_then(|(session_state, process)| self.required_stop(session_state, process));
        if let Some((mode, reason)) = stop {
            self.stop_process(id, mode, reason);
        }
    }

    /// Whether any process of a session may have to stop.
    fn may_need_stop(&self, session: &Session) -> bool {
        session.is_lost()
            || self.clusters[&session.cluster].given_up
            || !self.is_session_active(session)
    }

    /// How and why a process has to stop, if it has to.
    fn required_stop(
        &self,
        session: &Session,
        process: &Process,
    ) -> Option<(StopMode, StopReason)> {
        let target = &self.targets[&session.target];
        if self.clusters[&session.cluster].given_up {
            return Some((StopMode::Kill, StopReason::ClusterGivenUp));
        }
        // In a lost session, interrupt only idle processes. Otherwise the interrupt would cut an after-suite short, or
        // fail an unrelated spec.
        let is_ending = process.teardown_since().is_some();
        if session.is_lost() && target.halt_mode() < Some(Halt::Interrupt) {
            return (process.has_no_attempts() && !is_ending)
                .then_some((StopMode::Interrupt, StopReason::SessionUnusable));
        }
        match target.excluded_clusters.get(&session.cluster) {
            // After a failed before-suite the suite skips everything by itself, and its clean-up is not to be
            // disturbed.
            Some(Exclusion::BeforeSuite(_) | Exclusion::Skipped(_))
                if target.halt_mode() <= Some(Halt::Drain) =>
            {
                return None;
            }
            Some(Exclusion::Refused(_)) if target.halt_mode() <= Some(Halt::Interrupt) => {
                let stops = !is_ending || target.halt_mode() == Some(Halt::Interrupt);
                return stops.then_some((StopMode::Interrupt, StopReason::SessionUnusable));
            }
            _ => {}
        }
        match target.halt_mode() {
            Some(Halt::Kill) => Some((StopMode::Kill, StopReason::TargetStops)),
            Some(Halt::Interrupt) => Some((StopMode::Interrupt, StopReason::TargetStops)),
            // Other processes exit when they are told that there are no more groups. Process 1 would continue with its
            // serial share, which only an interrupt prevents or ends.
            Some(Halt::Drain)
                if process.id.number.is_first() && !session.serial_share.is_empty() =>
            {
                let is_between_groups = process.has_no_attempts()
                    && (process.has_requested_group() || process.is_released());
                let is_serial = session.phase == Phase::Serial;
                (is_between_groups || is_serial)
                    .then_some((StopMode::Interrupt, StopReason::TargetStops))
            }
            _ => None,
        }
    }
}

//! Stops suite processes whose target, cluster, or session (Ginkgo run on that cluster) cannot continue.

use multibeam_model::ProcessId;
use multibeam_model::event::Phase;
use multibeam_model::link::{ProcessOrder, StopMode};

use crate::state::process::{Process, StopReason};
use crate::state::run::Run;
use crate::state::session::Session;
use crate::state::target::{Exclusion, HaltMode};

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
        // A session is lost if its process 1 died in the before-suite. Interrupt only its idle processes, because an
        // interrupt would cut an after-suite short, or fail an unrelated spec.
        let is_tearing_down = process.teardown_since().is_some();
        if session.is_lost() && target.halt_mode() < Some(HaltMode::Interrupt) {
            return (process.has_no_attempts() && !is_tearing_down)
                .then_some((StopMode::Interrupt, StopReason::SessionUnusable));
        }
        match target.excluded_clusters.get(&session.cluster) {
            // Its own before-suite may have passed.
            Some(_) if session.is_side && target.halt_mode() <= Some(HaltMode::Drain) => {
                return (!is_tearing_down)
                    .then_some((StopMode::Interrupt, StopReason::SessionUnusable));
            }
            // After a failed or skipped before-suite, Ginkgo skips all specs anyway. An interrupt would only disturb
            // the clean-up.
            Some(Exclusion::BeforeSuite(_) | Exclusion::Skipped(_))
                if target.halt_mode() <= Some(HaltMode::Drain) =>
            {
                return None;
            }
            Some(Exclusion::Refused(_)) if target.halt_mode() <= Some(HaltMode::Interrupt) => {
                let stops = !is_tearing_down || target.halt_mode() == Some(HaltMode::Interrupt);
                return stops.then_some((StopMode::Interrupt, StopReason::SessionUnusable));
            }
            _ => {}
        }
        match target.halt_mode() {
            Some(HaltMode::Kill) => Some((StopMode::Kill, StopReason::TargetStops)),
            Some(HaltMode::Interrupt) => Some((StopMode::Interrupt, StopReason::TargetStops)),
            // While the target drains, most processes exit once they are told that there are no more groups. Process 1
            // would go on to its serial groups instead, so it has to be interrupted.
            Some(HaltMode::Drain)
                if process.id.number.is_first() && !session.serial_share.is_empty() =>
            {
                let is_between_groups = process.has_no_attempts()
                    && (process.has_requested_group() || process.is_released());
                // A container with a failed step finishes first, or its next step would fail too. The group of a side
                // session finishes like a parallel one, because none follows it.
                let mut running = process.running_attempts().iter();
                let is_serial = session.phase == Phase::Serial
                    && !running.any(|running| running.has_failed || session.is_side);
                (is_between_groups || is_serial)
                    .then_some((StopMode::Interrupt, StopReason::TargetStops))
            }
            _ => None,
        }
    }
}

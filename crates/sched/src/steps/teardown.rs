//! Workers that shut down in the middle of a session.
//!
//! Process 1 tears down what all processes of its session use. So it may only do that if the session does not go on
//! elsewhere. Its worker knows of its own processes, and learns of the others by two orders: an interrupt says that all
//! workers of the session are leaving, and an empty serial phase says that the others have left.

use multibeam_model::link::{ProcessOrder, StopMode};
use multibeam_model::{ClusterId, SessionId, WorkerId};

use crate::state::process::{Process, StopReason};
use crate::state::run::Run;
use crate::state::session::Teardown;

impl Run {
    /// Gives a worker of a cluster no further process or group.
    pub(super) fn note_worker_shutdown(&mut self, cluster: ClusterId, id: &WorkerId) {
        let Some(worker) = self.workers.get_mut(id).filter(|worker| worker.cluster == cluster)
        else {
            return;
        };
        worker.is_shutting_down = true;
        self.passes.needs_full_pass = true;
        let processes =
            self.sessions.values_mut().flat_map(|session| session.processes.values_mut());
        processes.filter(|process| process.worker == *id).for_each(Process::start_skipping);
    }

    /// Tells process 1 how far the other workers of its session are, if all of them are leaving.
    pub(super) fn advance_teardown(&mut self, id: SessionId) {
        let Some(session) = self.sessions.get(&id) else { return };
        let Some(first) = session.first_process() else { return };
        if !session.processes.values().all(|process| self.is_leaving(process)) {
            return;
        }
        let (process, worker) = (first.id, first.worker.clone());
        let (next, order) = if session.processes.values().all(|other| other.worker == worker) {
            (Teardown::Allowed, ProcessOrder::SerialPhase { attempts: Vec::new() })
        } else {
            (Teardown::Deferred, ProcessOrder::Stop(StopMode::Interrupt))
        };
        if let Some(session) =
            self.sessions.get_mut(&id).filter(|state| state.teardown != Some(next))
        {
            (session.teardown, session.closing) = (Some(next), true);
            self.send_order(worker, process, order);
        }
    }

    /// Kills the processes of all workers that are leaving.
    pub(crate) fn cut_teardown_short(&mut self) {
        let leaving = self.processes().filter(|(_, process)| self.is_leaving(process));
        for id in Vec::from_iter(leaving.map(|(_, process)| process.id)) {
            self.stop_process(id, StopMode::Kill, StopReason::SessionUnusable);
        }
    }

    fn is_leaving(&self, process: &Process) -> bool {
        self.workers.get(&process.worker).is_some_and(|worker| worker.is_shutting_down)
    }
}

//! Coordinates the suite's teardown when workers shut down in the middle of a session (one Ginkgo run on one cluster).
//!
//! Ginkgo's process 1 tears down resources that all processes of its session use, so it may do so only if the session
//! does not continue on another worker. The worker of process 1 cannot see the other workers, so the scheduler signals
//! their state with two orders: an interrupt means that all workers of the session are shutting down, and an empty
//! serial phase means that the others have exited.

use multibeam_model::link::{ProcessOrder, StopMode};
use multibeam_model::{ClusterId, SessionId, WorkerId};

use crate::state::process::{Process, StopReason};
use crate::state::run::Run;
use crate::state::session::Teardown;

impl Run {
    /// Records that a worker is shutting down, so that it gets no further process or spec.
    pub(super) fn note_worker_shutdown(&mut self, cluster: ClusterId, id: &WorkerId) {
        let Some(worker) = self.workers.get_mut(id).filter(|worker| worker.cluster == cluster)
        else {
            return;
        };
        worker.is_shutting_down = true;
        self.pass_schedule.needs_full_pass = true;
        let processes =
            self.sessions.values_mut().flat_map(|session| session.processes.values_mut());
        processes.filter(|process| process.worker == *id).for_each(Process::start_skipping);
    }

    /// If all workers of a session are shutting down, tells process 1 whether the other workers' processes have exited
    /// yet.
    pub(super) fn advance_teardown(&mut self, id: SessionId) {
        let Some(session) = self.sessions.get(&id) else { return };
        let Some(first) = session.first_process() else { return };
        if !session.processes.values().all(|process| self.is_on_stopping_worker(process)) {
            return;
        }
        let process = first.id;
        let worker = first.worker.clone();
        let (next, order) = if session.processes.values().all(|other| other.worker == worker) {
            (Teardown::Allowed, ProcessOrder::SerialPhase { attempts: Vec::new() })
        } else {
            (Teardown::Deferred, ProcessOrder::Stop(StopMode::Interrupt))
        };
        if let Some(session) =
            self.sessions.get_mut(&id).filter(|state| state.teardown != Some(next))
        {
            session.teardown = Some(next);
            session.closing = true;
            self.send_order(worker, process, order);
        }
    }

    /// Kills the processes of all workers that are shutting down.
    pub(crate) fn cut_teardown_short(&mut self) {
        let leaving = self.processes().filter(|(_, process)| self.is_on_stopping_worker(process));
        for id in leaving.map(|(_, process)| process.id).collect::<Vec<_>>() {
            self.stop_process(id, StopMode::Kill, StopReason::SessionUnusable);
        }
    }

    fn is_on_stopping_worker(&self, process: &Process) -> bool {
        self.workers.get(&process.worker).is_some_and(|worker| worker.is_shutting_down)
    }
}

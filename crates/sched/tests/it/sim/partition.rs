//! Simulates a worker that is partitioned from all coordinators, but not from the ledger. Its reports are stored, but
//! no coordinator receives them.

use std::time::Duration;

use multibeam_model::{AttemptId, WorkerId};
use multibeam_sched::Input;

use super::takeover::LEASE;
use super::world::{Event, World};

/// How long the coordinator waits for a worker after its lease has expired.
const LEASE_MARGIN: Duration = Duration::from_secs(11);

impl World {
    pub(crate) fn partition_worker(&mut self, id: &WorkerId) {
        if let Some(worker) = self.workers.get_mut(id) {
            worker.is_partitioned = true;
            self.schedule_in(LEASE, Event::PartitionLeaseExpired(id.clone()));
        }
    }

    /// Expires a partitioned worker's lease: its processes are killed, and the coordinator soon declares it lost.
    pub(crate) fn expire_partitioned_worker(&mut self, id: &WorkerId) {
        let Some(worker) = self.workers.remove(id) else { return };
        let on_worker = self.processes.values().filter(|process| process.worker == *id);
        for process in on_worker.map(|process| process.id).collect::<Vec<_>>() {
            self.processes.remove(&process);
            self.leave_behind(process);
        }
        if worker.epoch == self.epoch && !self.is_coordinator_down {
            self.schedule_in(LEASE_MARGIN, Event::Input(Input::WorkerLost { worker: id.clone() }));
        }
        self.schedule_in(LEASE_MARGIN, Event::Join(worker.cluster, worker.slots));
    }

    /// Records coverage if `attempt` was sealed on a partitioned worker.
    pub(crate) fn cover_partitioned_seal(&mut self, attempt: AttemptId, id: &WorkerId) {
        if self.workers.get(id).is_some_and(|worker| worker.is_partitioned) {
            let serial = self.scenario.groups[&attempt.target][&attempt.group].plan.serial;
            self.cover(if serial { "serial seal unheard" } else { "seal unheard" });
        }
    }
}

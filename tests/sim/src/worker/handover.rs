//! A worker's handover to a new coordinator: it either lists its processes for adoption, or terminates them and reports
//! when all have exited.

use std::collections::BTreeSet;

use multibeam_model::inventory::ProcessInventory;
use multibeam_model::{Epoch, ProcessId};

use crate::fault::Fault;
use crate::message::WorkerUpdate;
use crate::rules::run_id;
use crate::world::{Host, World};

/// The processes of a worker, as a new coordinator has to know them.
#[derive(Debug, Default)]
pub(super) struct Handover {
    /// The process list for a coordinator that adopts the processes.
    pub(super) inventory: ProcessInventory,
    pub(super) alive: BTreeSet<ProcessId>,
    /// The processes that have to end first if the new coordinator adopts none.
    must_exit: BTreeSet<ProcessId>,
    unsettled_epoch: Option<Epoch>,
}

impl World {
    pub(super) fn on_welcome(&mut self, host: Host, epoch: Epoch) {
        let agent = self.agent(host);
        if agent.epoch == Some(epoch) {
            return;
        }
        let newer = agent.epoch.is_none_or(|highest| epoch > highest);
        agent.epoch = Some(epoch);
        if !newer {
            return;
        }
        if self.setting.adopts {
            self.list_processes(host, epoch);
        } else {
            self.end_processes(host, epoch);
        }
        if !self.agent(host).ready {
            self.send_update(host, WorkerUpdate::ClusterReady { ready: false });
        }
        self.report_if_settled(host);
    }

    /// Sends the inventory, which covers all events that the worker has sent so far.
    fn list_processes(&mut self, host: Host, epoch: Epoch) {
        let now = self.local_time(host);
        let listed = self.agent(host).handover.inventory.processes(now);
        let listed = listed.into_iter().filter(|_| self.fault != Some(Fault::InventoryEmpty));
        let processes = listed.map(|(_, process)| process).collect();
        self.send_update(host, WorkerUpdate::Inventory { epoch, processes });
    }

    fn end_processes(&mut self, host: Host, epoch: Epoch) {
        let early = self.fault == Some(Fault::SettledTooEarly);
        let handover = &mut self.agent(host).handover;
        handover.must_exit = handover.alive.clone();
        handover.unsettled_epoch = Some(epoch);
        if !handover.must_exit.is_empty() {
            self.counts.count("processes of an old epoch ended");
            if early {
                self.send_update(host, WorkerUpdate::Settled { epoch });
            }
        }
        self.forget(host);
    }

    fn report_if_settled(&mut self, host: Host) {
        let handover = &mut self.agent(host).handover;
        if handover.must_exit.is_empty()
            && let Some(epoch) = handover.unsettled_epoch.take()
        {
            self.send_update(host, WorkerUpdate::Settled { epoch });
        }
    }

    pub(crate) fn register_process(&mut self, host: Host, process: ProcessId) {
        let agent = self.agent(host);
        agent.processes.insert(process);
        agent.handover.alive.insert(process);
    }

    /// Forgets a process that has exited with all its descendants.
    pub(crate) fn unregister_process(&mut self, host: Host, process: ProcessId) {
        let agent = self.agent(host);
        agent.processes.remove(&process);
        agent.handover.alive.remove(&process);
        agent.handover.must_exit.remove(&process);
        self.report_if_settled(host);
    }

    /// Applies an outgoing update to the inventory.
    pub(super) fn update_inventory(&mut self, host: Host, update: &WorkerUpdate) {
        let now = self.local_time(host);
        if let WorkerUpdate::Process { process, event: update } = update {
            self.agent(host).handover.inventory.note_event(&run_id(), *process, update, now);
        }
    }
}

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
    /// What a coordinator that adopts them is told.
    pub(super) inventory: ProcessInventory,
    pub(super) alive: BTreeSet<ProcessId>,
    /// The processes that have to end first if the new coordinator adopts none.
    before: BTreeSet<ProcessId>,
    owed: Option<Epoch>,
}

impl World {
    pub(super) fn welcomed(&mut self, host: Host, epoch: Epoch) {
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
            self.say(host, WorkerUpdate::ClusterReady { ready: false });
        }
        self.tell_settled(host);
    }

    /// Everything that the worker has said before is in the inventory.
    fn list_processes(&mut self, host: Host, epoch: Epoch) {
        let now = self.local(host);
        let listed = self.agent(host).handover.inventory.processes(now);
        let listed = listed.into_iter().filter(|_| self.fault != Some(Fault::InventoryEmpty));
        let processes = listed.map(|(_, process)| process).collect();
        self.say(host, WorkerUpdate::Inventory { epoch, processes });
    }

    fn end_processes(&mut self, host: Host, epoch: Epoch) {
        let early = self.fault == Some(Fault::SettledTooEarly);
        let handover = &mut self.agent(host).handover;
        handover.before = handover.alive.clone();
        handover.owed = Some(epoch);
        if !handover.before.is_empty() {
            self.seen.count("processes of an old epoch ended");
            if early {
                self.say(host, WorkerUpdate::Settled { epoch });
            }
        }
        self.forget(host);
    }

    fn tell_settled(&mut self, host: Host) {
        let handover = &mut self.agent(host).handover;
        if handover.before.is_empty()
            && let Some(epoch) = handover.owed.take()
        {
            self.say(host, WorkerUpdate::Settled { epoch });
        }
    }

    pub(crate) fn begun(&mut self, host: Host, process: ProcessId) {
        let agent = self.agent(host);
        agent.processes.insert(process);
        agent.handover.alive.insert(process);
    }

    /// A process is gone with all its descendants.
    pub(crate) fn gone(&mut self, host: Host, process: ProcessId) {
        let agent = self.agent(host);
        agent.processes.remove(&process);
        agent.handover.alive.remove(&process);
        agent.handover.before.remove(&process);
        self.tell_settled(host);
    }

    /// Keeps the inventory up to date with what the worker says.
    pub(super) fn note_news(&mut self, host: Host, news: &WorkerUpdate) {
        let now = self.local(host);
        if let WorkerUpdate::Process { process, news } = news {
            self.agent(host).handover.inventory.note_news(&run_id(), *process, news, now);
        }
    }
}

//! Decides when process 1 of a worker that shuts down may tear its suite down: after all other processes of its
//! session. The coordinator tells of those on other workers (`sched/src/steps/teardown.rs`).

use std::collections::BTreeMap;

use multibeam_model::link::{ProcessOrder, StopHow};
use multibeam_model::{ProcessId, RunId};

use crate::driver::Teardown;

/// What is known of the other workers of a process's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Others {
    MayGoOn,
    AreLeaving,
    HaveLeft,
}

/// The processes that have not ended, except each process 1 that has its decision.
#[derive(Debug)]
pub(super) struct Teardowns(BTreeMap<(RunId, ProcessId), Others>);

impl Teardowns {
    pub(super) fn new(processes: Vec<(RunId, ProcessId)>) -> Self {
        Self(processes.into_iter().map(|process| (process, Others::MayGoOn)).collect())
    }

    pub(super) fn note_order(&mut self, process: &(RunId, ProcessId), order: &ProcessOrder) {
        let others = match order {
            ProcessOrder::Stop(StopHow::Interrupt) => Others::AreLeaving,
            ProcessOrder::SerialPhase { .. } => Others::HaveLeft,
            _ => return,
        };
        if let Some(known) = self.0.get_mut(process) {
            *known = others.max(*known);
        }
    }

    pub(super) fn note_end(&mut self, process: &(RunId, ProcessId)) {
        self.0.remove(process);
    }

    /// The next decision. `is_late` says that the coordinator has had enough time for its orders.
    pub(super) fn decide(&mut self, is_late: bool) -> Option<((RunId, ProcessId), Teardown)> {
        let decision = self.0.iter().find_map(|(key @ (run, id), others)| {
            let peers = self.0.keys().filter(|(of, peer)| of == run && peer.session == id.session);
            match others {
                _ if !id.number.is_first() || peers.count() > 1 => None,
                Others::HaveLeft => Some((key.clone(), Teardown::Allowed)),
                Others::MayGoOn if is_late => Some((key.clone(), Teardown::Denied)),
                Others::MayGoOn | Others::AreLeaving => None,
            }
        })?;
        self.0.remove(&decision.0);
        Some(decision)
    }
}

//! Decides when process 1 of a worker that shuts down may tear its suite down: after all other processes of its
//! session. The coordinator tells of those on other workers (`sched/src/steps/teardown.rs`).

use std::collections::BTreeMap;

use multibeam_model::link::{ProcessOrder, StopMode};
use multibeam_model::{ProcessId, RunId};

use crate::driver::Teardown;

/// What is known of the other workers of a process's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum OtherWorkers {
    MayContinue,
    AreLeaving,
    HaveLeft,
}

/// The processes that have not ended, except each process 1 that has its decision.
#[derive(Debug)]
pub(super) struct TeardownTracker(BTreeMap<(RunId, ProcessId), OtherWorkers>);

impl TeardownTracker {
    pub(super) fn new(processes: Vec<(RunId, ProcessId)>) -> Self {
        Self(processes.into_iter().map(|process| (process, OtherWorkers::MayContinue)).collect())
    }

    pub(super) fn note_order(&mut self, process: &(RunId, ProcessId), order: &ProcessOrder) {
        let others = match order {
            ProcessOrder::Stop(StopMode::Interrupt) => OtherWorkers::AreLeaving,
            ProcessOrder::SerialPhase { .. } => OtherWorkers::HaveLeft,
            _ => return,
        };
        if let Some(current) = self.0.get_mut(process) {
            *current = others.max(*current);
        }
    }

    pub(super) fn note_end(&mut self, process: &(RunId, ProcessId)) {
        self.0.remove(process);
    }

    /// The next decision. `timed_out` says that the coordinator has had enough time for its orders.
    pub(super) fn decide(&mut self, timed_out: bool) -> Option<((RunId, ProcessId), Teardown)> {
        let decision = self.0.iter().find_map(|(key @ (run, id), others)| {
            let peers = self
                .0
                .keys()
                .filter(|(peer_run, peer)| peer_run == run && peer.session == id.session);
            match others {
                _ if !id.number.is_first() || peers.count() > 1 => None,
                OtherWorkers::HaveLeft => Some((key.clone(), Teardown::Allowed)),
                OtherWorkers::MayContinue if timed_out => Some((key.clone(), Teardown::Denied)),
                OtherWorkers::MayContinue | OtherWorkers::AreLeaving => None,
            }
        })?;
        self.0.remove(&decision.0);
        Some(decision)
    }
}

//! Decides, during worker shutdown, when Ginkgo's process 1 may tear its suite down: only after all other processes of
//! its session (one Ginkgo run on one cluster) have exited. The coordinator's orders reveal the state of other workers'
//! processes (see `sched/src/steps/teardown.rs`).

use std::collections::BTreeMap;

use multibeam_model::link::{ProcessOrder, StopMode};
use multibeam_model::{ProcessId, RunId};

use crate::driver::TeardownPermission;

/// The state of the other workers in a process's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum OtherWorkers {
    MayContinue,
    AreLeaving,
    HaveLeft,
}

/// Tracks the live processes. A process 1 is removed once its teardown is decided.
#[derive(Debug)]
pub(super) struct TeardownTracker(BTreeMap<(RunId, ProcessId), OtherWorkers>);

impl TeardownTracker {
    pub(super) fn new(processes: Vec<(RunId, ProcessId)>) -> Self {
        Self(processes.into_iter().map(|process| (process, OtherWorkers::MayContinue)).collect())
    }

    /// Infers the other workers' state from an order. During shutdown, an interrupt means that they are leaving too,
    /// and the order to start the serial phase means that their processes have exited.
    pub(super) fn on_order(&mut self, process: &(RunId, ProcessId), order: &ProcessOrder) {
        let others = match order {
            ProcessOrder::Stop(StopMode::Interrupt) => OtherWorkers::AreLeaving,
            ProcessOrder::SerialPhase { .. } => OtherWorkers::HaveLeft,
            _ => return,
        };
        if let Some(current) = self.0.get_mut(process) {
            *current = others.max(*current);
        }
    }

    pub(super) fn on_process_exit(&mut self, process: &(RunId, ProcessId)) {
        self.0.remove(process);
    }

    /// The next decision, if any. `timed_out` says that the coordinator has had enough time to send its orders.
    pub(super) fn next_decision(
        &mut self,
        timed_out: bool,
    ) -> Option<((RunId, ProcessId), TeardownPermission)> {
        let decision = self.0.iter().find_map(|(key @ (run, id), others)| {
            let peers = self
                .0
                .keys()
                .filter(|(peer_run, peer)| peer_run == run && peer.session == id.session);
            if !id.number.is_first() || peers.count() > 1 {
                return None;
            }
            match others {
                OtherWorkers::HaveLeft => Some((key.clone(), TeardownPermission::Allowed)),
                OtherWorkers::MayContinue if timed_out => {
                    Some((key.clone(), TeardownPermission::Denied))
                }
                OtherWorkers::MayContinue | OtherWorkers::AreLeaving => None,
            }
        })?;
        self.0.remove(&decision.0);
        Some(decision)
    }
}

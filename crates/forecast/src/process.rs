//! A modelled suite process, as the scheduler sees it through its worker.

use multibeam_model::{AttemptId, ClusterId, Moment, ProcessId, TargetId, WorkerId};

use crate::orders::PendingOrders;

/// The stage of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The process builds its spec tree.
    Booting,
    /// Process 1 runs its half of the before-suite.
    BeforeSuite,
    /// The process waits for the before-suite of process 1.
    Waiting,
    /// The process waits for orders.
    Idle,
    /// The process runs a group.
    Running(AttemptId),
    /// The process has finished all its specs.
    AfterSuite,
}

/// A process that has been started and has not ended.
#[derive(Clone, Debug)]
pub(crate) struct Process {
    pub(crate) id: ProcessId,
    pub(crate) worker: WorkerId,
    pub(crate) target: TargetId,
    pub(crate) cluster: ClusterId,
    pub(crate) started_at: Moment,
    /// When the process started its latest group.
    pub(crate) group_started_at: Moment,
    pub(crate) stage: Stage,
    /// Changes with every stage transition, so that timers from earlier stages can be ignored.
    pub(crate) stage_number: u64,
    pub(crate) orders: PendingOrders,
}

impl Process {
    pub(crate) fn is_first(&self) -> bool {
        self.id.number.is_first()
    }
}

//! The orders that a coordinator sends for a suite process, and the events that its worker sends back.
//!
//! A group is a single spec or an Ordered container, and an attempt is one execution of a group. A session is one
//! Ginkgo run on one cluster.

use serde::{Deserialize, Serialize};

use crate::ids::{AttemptId, GroupId, ProcessNumber, SpecIndex, TargetId};
use crate::incident::OutputCut;
use crate::outcome::{LossCause, ProcessEnd, SpecState};

/// An event of a suite process, as reported by its worker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProcessEvent {
    /// The process has built its spec tree and connected to the worker's Ginkgo parallel server.
    Up,
    /// The ledger has stored a suite setup result that the process reported.
    Fact(SessionFact),
    /// The process needs another group, because it is idle or running its last assigned one.
    WantsGroup,
    /// The process asked for its next group and got this one.
    Started {
        /// The attempt.
        attempt: AttemptId,
    },
    /// A spec was reported. This also means that the next spec of its group has started.
    SpecDone {
        /// The attempt.
        attempt: AttemptId,
        /// The spec.
        spec: SpecIndex,
        /// The spec's state.
        state: SpecState,
        /// How long the spec ran, in microseconds.
        run_time_us: u64,
        /// The failure's first lines; empty if it did not fail.
        message: String,
    },
    /// A suite node ended.
    SuiteNodeDone {
        /// Ginkgo's name of the suite node, such as `SynchronizedBeforeSuite`.
        node: String,
        /// Its own text, which only reporting nodes have.
        text: String,
        /// The suite node's state.
        state: SpecState,
        /// The failure's first lines; empty if it did not fail.
        message: String,
    },
    /// The ledger has all reports of the attempt, so they count as results.
    Sealed {
        /// The attempt.
        attempt: AttemptId,
        /// Whether one of the attempt's specs failed.
        failed: bool,
    },
    /// The attempt is lost, but the process continues.
    Lost {
        /// The attempt.
        attempt: AttemptId,
        /// Why the attempt was lost.
        cause: LossCause,
    },
    /// A selected spec was reported as not run, because of an interrupt or the suite's timeout. The group goes back to
    /// the scheduler.
    NotRun {
        /// The attempt.
        attempt: AttemptId,
    },
    /// A queued attempt was taken back before it started, so the process needs another group.
    GivenBack {
        /// The attempt.
        attempt: AttemptId,
    },
    /// The suite ran a different spec than the one that was assigned, so it cannot be sharded.
    Mismatch {
        /// The expected and the actual spec.
        message: String,
    },
    /// The suite called `AbortSuite()`, or failed under its own fail-fast.
    Aborted,
    /// The process's output is truncated. Sent when truncation starts, and again with the total when the process exits.
    OutputCut(OutputCut),
    /// The process and all its descendants have exited.
    Ended {
        /// How the process ended.
        end: ProcessEnd,
        /// Whether the process finished its suite normally, which it signals by posting `/suite-did-end`.
        complete: bool,
        /// The last few lines that the process wrote, apart from output that Ginkgo captured for a spec.
        last_output: String,
    },
}

/// A result of the suite's setup on process 1. All other processes of the session need it, including those started
/// later.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SessionFact {
    /// Process 1 has run the ReportBeforeSuite nodes.
    ReportBeforeSuite {
        /// How the nodes ended.
        state: SpecState,
    },
    /// Process 1 has run its half of the before-suite.
    BeforeSuite {
        /// How the before-suite ended.
        state: SpecState,
        /// The data that SynchronizedBeforeSuite returned for the other processes.
        data: Option<Vec<u8>>,
    },
}

/// An order for a suite process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProcessOrder {
    /// Start the process.
    Start(StartProcess),
    /// Assign this group to the process when it asks for one.
    HandOut {
        /// The attempt; its group is the `/counter` index.
        attempt: AttemptId,
    },
    /// Take this group back, unless the process has already started it.
    TakeBack {
        /// The attempt.
        attempt: AttemptId,
    },
    /// Answer `/counter` with "no more" once the process has run all its assigned groups.
    NoMoreGroups,
    /// Let process 1 start its share of the serial groups, because all other processes have finished.
    SerialPhase {
        /// The attempts, in suite order.
        attempts: Vec<AttemptId>,
    },
    /// End the process.
    Stop(StopMode),
}

impl ProcessOrder {
    /// The format that a worker must support to receive this order. For an older worker, the order is dropped without
    /// notifying the scheduler, so orders of newer formats must be optional.
    pub fn format(&self) -> u32 {
        match self {
            Self::Start(_)
            | Self::HandOut { .. }
            | Self::NoMoreGroups
            | Self::SerialPhase { .. }
            | Self::Stop(_) => 0,
            Self::TakeBack { .. } => 1,
        }
    }
}

/// How a process is stopped, from gentlest to most forceful. A more forceful order overrides a gentler one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum StopMode {
    /// Let the process finish the running group, and take back the groups that have not started. Used to redistribute
    /// the serial groups of process 1.
    Recall,
    /// Interrupt the running spec through Ginkgo, so that its clean-up runs.
    Interrupt,
    /// For a hung spec: ask for a progress report, interrupt it, wait for the grace period, and then kill the
    /// process.
    Hung,
    /// Kill the whole process tree now.
    Kill,
}

/// How to start a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartProcess {
    /// The target.
    pub target: TargetId,
    /// Ginkgo's `parallel.total` for the process.
    pub total: u32,
    /// The serial groups that process 1 runs; empty for others.
    pub serial_share: Vec<GroupId>,
    /// The suite setup results that the session already has.
    pub facts: Vec<SessionFact>,
}

impl StartProcess {
    /// The smallest `total` that makes Ginkgo use a parallel server. With a total of 1, Ginkgo runs all specs itself.
    pub const MIN_TOTAL: u32 = 2;

    /// The `parallel.total` for process `number` in a session that starts with `processes` processes.
    pub fn total_for(processes: u32, number: ProcessNumber) -> u32 {
        processes.max(number.0).max(Self::MIN_TOTAL)
    }
}

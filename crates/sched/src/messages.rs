//! The scheduler's inputs and outputs.
//!
//! A group is a single spec or an Ordered container, and an attempt is one execution of a group. A session is one
//! Ginkgo run on one cluster. The ledger is the run's durable record.

use multibeam_model::command::{Decision, Refusal};
use multibeam_model::event::EventKind;
use multibeam_model::inventory::ListedProcess;
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact};
use multibeam_model::outcome::Verdict;
use multibeam_model::plan::TargetPlan;
use multibeam_model::{
    AttemptId, ClusterId, GroupId, LossCause, NotRunCause, ProcessId, SessionId, TargetId, WorkerId,
};

/// An event for the scheduler to handle.
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// A worker has joined. Repeating this input for the same worker only updates its `slots`.
    WorkerJoined {
        /// The worker.
        worker: WorkerId,
        /// The worker's cluster.
        cluster: ClusterId,
        /// How many processes the worker offers.
        slots: u32,
    },
    /// A worker can run a target's suite, because it discovered the same specs as the target's catalog lists. Until
    /// then, the worker gets no process of the target. May come before [`Input::TargetPrepared`].
    WorkerPrepared {
        /// The worker.
        worker: WorkerId,
        /// The target.
        target: TargetId,
    },
    /// A worker has interrupted its processes, waited for their end, and shut down.
    WorkerStopped {
        /// The worker.
        worker: WorkerId,
    },
    /// A worker is considered dead, together with its processes, because its lease has expired.
    WorkerLost {
        /// The worker.
        worker: WorkerId,
    },
    /// A worker lists the processes that it started for an earlier coordinator, so that this scheduler can adopt them.
    /// This input must follow the worker's [`Input::WorkerJoined`] and precede any event of these processes. Events
    /// from before the list was made must be dropped, because the list already reflects them.
    Adopt {
        /// The worker.
        worker: WorkerId,
        /// The worker's processes of this run, including exited ones.
        processes: Vec<ListedProcess>,
    },
    /// A target's catalog is in the ledger, and this is its plan. After a takeover, all other inputs wait until every
    /// target with an open session has its plan.
    TargetPrepared(TargetPlan),
    /// A target cannot run at all.
    TargetRefused {
        /// The target.
        target: TargetId,
        /// Why the target cannot run.
        cause: NotRunCause,
        /// The target's verdict is at least this bad.
        verdict: Verdict,
    },
    /// A cluster's API server became reachable or unreachable. Initially all clusters count as ready.
    ClusterReady {
        /// The cluster.
        cluster: ClusterId,
        /// Whether the API server answers.
        ready: bool,
        /// Why not; empty if that is not known.
        detail: String,
    },
    /// A cluster can never serve a target, because it has the wrong version, for example.
    ClusterRefused {
        /// The target.
        target: TargetId,
        /// The cluster.
        cluster: ClusterId,
        /// The reason, as a message for users.
        reason: String,
    },
    /// A process event, forwarded unchanged from its worker. The events of one process must arrive in order.
    Process {
        /// The process.
        process: ProcessId,
        /// The event.
        news: ProcessEvent,
    },
    /// Lists all assignments of one [`Output::Commit`] that the ledger refused. None of the commit's `then` orders was
    /// sent, but its other decisions took effect. A refused `Lose` or `Return` is not reported, because it only follows
    /// from a refused assignment.
    CommitRefused {
        /// The refused attempts, with the reasons.
        refused: Vec<(AttemptId, Refusal)>,
    },
    /// The ledger has confirmed the [`Decision::Lose`] or [`Decision::Return`] of each of these attempts.
    EndsTaken {
        /// The attempts.
        attempts: Vec<AttemptId>,
    },
    /// The ledger ignored a [`Decision::Lose`] or [`Decision::Return`], because all reports of the attempt had already
    /// arrived.
    LossVoided {
        /// The attempt, which counts after all.
        attempt: AttemptId,
        /// Whether one of the attempt's specs failed.
        failed: bool,
    },
    /// A clean-up that [`Output::CleanUp`] asked for is done, or the worker has given it up.
    CleanedUp {
        /// The process that had left something behind.
        process: ProcessId,
    },
    /// The run was cancelled.
    Cancel {
        /// Whether running specs are killed instead of interrupted.
        force: bool,
    },
    /// Time has passed.
    Tick,
}

/// An action that the caller must perform. The sequence of outputs must be preserved, both for commands to the ledger
/// and for orders to a process. An order must wait for any earlier commit that concerns the same process. Consecutive
/// commits may be written in one batch.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Commit the decisions, and only then send the orders. If an assignment is refused, none of the orders is sent,
    /// and [`Input::CommitRefused`] follows.
    Commit {
        /// The decisions, in order.
        decisions: Vec<Decision>,
        /// The orders to send once all decisions have taken effect.
        then: Vec<Order>,
    },
    /// Send an order.
    Send(Order),
    /// Send a suite setup result, such as that of the before-suite, to a worker that runs processes of the session.
    SendFact {
        /// The worker.
        worker: WorkerId,
        /// The session.
        session: SessionId,
        /// The setup result.
        fact: SessionFact,
    },
    /// Have a worker delete the resources that a process left in the cluster; [`Input::CleanedUp`] answers this.
    CleanUp {
        /// The worker.
        worker: WorkerId,
        /// The process.
        process: ProcessId,
    },
    /// An event to publish: `SessionOpened`, `PhaseBegan`, `SessionClosed`, `ProcessEnded`, `ClusterGivenUp`,
    /// `Cancelling`, or `Warning`. The caller creates all other events.
    Event(EventKind),
    /// An attempt was lost. The caller creates the event, because it knows the spec's name.
    AttemptLost {
        /// The attempt.
        attempt: AttemptId,
        /// Why the attempt was lost.
        cause: LossCause,
        /// Whether the attempt's group gets no further attempt.
        given_up: bool,
    },
    /// A target is over and all its sessions are closed. The caller commits `EndTarget` with this verdict, or a worse
    /// one if it knows more (a failed suite node, for example).
    TargetEnded {
        /// The target.
        target: TargetId,
        /// The verdict that follows from the results of the target's groups.
        verdict: Verdict,
        /// Why groups were not run, if any were not.
        cause: Option<NotRunCause>,
    },
    /// A group with self-skipped specs will not be retried on any further cluster.
    SkipRetriesEnded {
        /// The target.
        target: TargetId,
        /// The group.
        group: GroupId,
    },
    /// A self-skipped group cannot be retried on another cluster, because the ledger's format is too old to store a
    /// second result.
    SkipRetryRefused,
    /// A cluster is quarantined: it gets only the work that no other can do.
    SetAside {
        /// The target.
        target: TargetId,
        /// The cluster.
        cluster: ClusterId,
        /// A message for users.
        reason: String,
    },
    /// A cluster is no longer quarantined.
    QuarantineLifted {
        /// The target.
        target: TargetId,
        /// The cluster.
        cluster: ClusterId,
    },
    /// All targets are over. The caller commits `EndRun`. No output follows.
    RunEnded {
        /// The worst of the targets' verdicts.
        verdict: Verdict,
    },
}

/// An order to a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// The worker that runs the process.
    pub worker: WorkerId,
    /// The process.
    pub process: ProcessId,
    /// The order.
    pub order: ProcessOrder,
}

//! What goes into the scheduler and what comes out of it.

use multibeam_model::command::{Decision, Refusal};
use multibeam_model::event::EventKind;
use multibeam_model::inventory::ListedProcess;
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact};
use multibeam_model::outcome::Verdict;
use multibeam_model::plan::TargetPlan;
use multibeam_model::{
    AttemptId, Cause, ClusterId, GroupId, LossCause, ProcessId, SessionId, TargetId, WorkerId,
};

/// Something that the scheduler has to know.
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// A worker has joined. The same id again only changes its slots.
    WorkerJoined {
        /// The worker.
        worker: WorkerId,
        /// The worker's cluster.
        cluster: ClusterId,
        /// How many processes the worker offers.
        slots: u32,
    },
    /// A worker can run a target's suite: its discovery agrees with the target's catalog. Until then it gets
    /// no process of the target. May come before [`Input::TargetPrepared`].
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
    /// A worker is gone with its processes: its lease and the margin have passed.
    WorkerLost {
        /// The worker.
        worker: WorkerId,
    },
    /// The inventory of a worker that may have processes of an earlier coordinator. Comes after its
    /// [`Input::WorkerJoined`] and before any news of these processes. Older news must not come at all,
    /// because the inventory contains it.
    Adopt {
        /// The worker.
        worker: WorkerId,
        /// The worker's processes of this run, also those that have ended.
        processes: Vec<ListedProcess>,
    },
    /// The catalog of a target is in the ledger, and this is what is to run. In a run that was taken over
    /// everything else waits until the plans of all targets with an open session have come.
    TargetPrepared(TargetPlan),
    /// A target cannot run at all.
    TargetRefused {
        /// The target.
        target: TargetId,
        /// Why.
        cause: Cause,
        /// How it counts.
        verdict: Verdict,
    },
    /// The API server of a cluster began or ceased to answer. At first all clusters count as ready.
    ClusterReady {
        /// The cluster.
        cluster: ClusterId,
        /// Whether the API server answers.
        ready: bool,
    },
    /// A cluster can never serve a target, because it has the wrong version, for example.
    ClusterRefused {
        /// The target.
        target: TargetId,
        /// The cluster.
        cluster: ClusterId,
        /// Why, for people.
        reason: String,
    },
    /// What a worker says of a process, unchanged. News of one process must come in order.
    Process {
        /// The process.
        process: ProcessId,
        /// What happened.
        news: ProcessEvent,
    },
    /// The ledger refused hand-outs of one [`Output::Commit`]: all of them at once. Nothing of its `then`
    /// was sent; its other decisions took effect. (A refused `Lose` or `Return` is not reported: its attempt
    /// is one whose refused hand-out is on its way here.)
    CommitRefused {
        /// What was refused and why.
        refused: Vec<(AttemptId, Refusal)>,
    },
    /// The ledger has answered a `Lose` or `Return` of each of these attempts, and none was void.
    EndsTaken {
        /// The attempts.
        attempts: Vec<AttemptId>,
    },
    /// The ledger answered `AlreadySealed` to a `Lose` or `Return`.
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
    /// Somebody has cancelled the run.
    Cancel {
        /// Whether running specs are killed instead of interrupted.
        force: bool,
    },
    /// Time has passed.
    Tick,
}

/// Something that the scheduler wants done. Outputs are to be performed in order: commands reach the ledger
/// in this order, and so do orders each process. An order after a commit waits for that, even if it belongs to
/// the same process only. Commits that follow each other may be written in one batch.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Commit the decisions, and only then send the orders. If a hand-out is refused, none of the orders is
    /// sent, and [`Input::CommitRefused`] follows.
    Commit {
        /// The decisions, in order.
        decisions: Vec<Decision>,
        /// What to send once all of them have taken effect.
        then: Vec<Order>,
    },
    /// Send an order.
    Send(Order),
    /// Tell a worker a fact about a session that it has processes of.
    SendFact {
        /// The worker.
        worker: WorkerId,
        /// The session.
        session: SessionId,
        /// The fact.
        fact: SessionFact,
    },
    /// Have a worker remove what a process has left in the cluster; [`Input::CleanedUp`] answers this.
    CleanUp {
        /// The worker.
        worker: WorkerId,
        /// The process.
        process: ProcessId,
    },
    /// Something to show: `SessionOpened`, `PhaseBegan`, `SessionClosed`, `ProcessEnded`, `ClusterGivenUp`,
    /// `Cancelling`, or `Warning`. The shell makes all other events.
    Event(EventKind),
    /// An attempt was lost. The shell makes the event, because it knows the spec's name.
    AttemptLost {
        /// The attempt.
        attempt: AttemptId,
        /// Why the attempt was lost.
        cause: LossCause,
        /// Whether the attempt's group gets no further attempt.
        given_up: bool,
    },
    /// A target is over and all its sessions are closed. The shell commits `EndTarget`, with the worse of
    /// this verdict and what it knows itself (a failed suite node, for example).
    TargetEnded {
        /// The target.
        target: TargetId,
        /// How the target ended, by its groups.
        verdict: Verdict,
        /// Why groups were not run, if any were not.
        cause: Option<Cause>,
    },
    /// All targets are over. The shell commits `EndRun`. No output follows.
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
    /// What to do.
    pub order: ProcessOrder,
}

/// What the scheduler has found out about the health of clusters. [`Output`] cannot get another variant.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchedulerNotice {
    /// A group with skips gets no further attempt.
    SkipRetriesEnded { target: TargetId, group: GroupId },
    /// The ledger is too old to take another result of a group with skips.
    SkipRetryRefused,
    /// A cluster gets only the work that no other can do. The reason is for people.
    SetAside { target: TargetId, cluster: ClusterId, reason: String },
    /// A cluster is no longer set aside.
    QuarantineLifted { target: TargetId, cluster: ClusterId },
}

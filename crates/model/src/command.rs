//! Commands that change the ledger, the record of runs that the aggregators replicate with Raft. A command contains
//! everything that its effect depends on, including the time, the order, and ids, so that each replica that applies it
//! gets the same state.
//!
//! An attempt is one execution of a group of specs. It is sealed once all its reports have arrived. A session is the
//! execution of one target's suite on one cluster.

mod encoding;

use serde::{Deserialize, Serialize};

use crate::ids::{
    AttemptId, ClusterId, Epoch, GroupId, ProcessId, RunId, SessionId, SpecIndex, TargetId,
    WorkerId,
};
use crate::incident::Incident;
use crate::link::SessionFact;
use crate::measurement::Measurement;
use crate::outcome::{LossCause, NotRunCause, SpecState, Verdict};
use crate::plan::InitialForecast;
use crate::time::Timestamp;

pub use encoding::{DecodeError, IDENTITY_FORMAT};

/// A change of the ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// A coordinator asks to become the active one, with the next epoch. The reply is [`Reply::Claimed`].
    Claim {
        /// The coordinator's display name.
        coordinator: String,
        /// When the coordinator asked.
        at: Timestamp,
        /// Whether to take over from a coordinator that is active and alive. Without this flag, the Raft leader refuses
        /// the claim as long as there is such a coordinator ([`Refusal::InOffice`]).
        take_over: bool,
    },
    /// Creates a run. Repeating the command with the same id and the same bytes has no effect.
    CreateRun {
        /// The run's id.
        run: RunId,
        /// The [`crate::run::RunSpec`] as JSON.
        #[serde(with = "serde_bytes")]
        spec: Vec<u8>,
        /// The seed that every process of the run gets.
        seed: i64,
        /// When the run was created.
        at: Timestamp,
    },
    /// Deletes runs that have ended, with all their reports.
    Expire {
        /// The runs.
        runs: Vec<RunId>,
    },
    /// The hash of the leading aggregator's state, which followers compare with their own.
    Witness {
        /// The log index of the last command that was applied to the hashed state.
        index: u64,
        /// The SHA-256 of the state.
        hash: [u8; 32],
    },
    /// Raises the highest command format that the ledger accepts, once all aggregators can read the new format.
    Raise {
        /// The format.
        format: u8,
    },
    /// A change to one run.
    Run {
        /// The run.
        run: RunId,
        /// The change to apply.
        change: Change,
    },
    /// Adds measured spec durations to the duration history, which outlives the run. A repeated measurement is ignored.
    /// Since format 2.
    Learn(Measurement),
    /// Stores the forecast for a target, made when its specs are known. Later forecasts for the same target are
    /// ignored. The forecast is deleted together with its run. Since format 2.
    Plan {
        /// The run.
        run: RunId,
        /// The target.
        target: TargetId,
        /// The forecast.
        planned: InitialForecast,
    },
    /// Records an incident of a run. A repeated incident is a duplicate. For truncated output, the latest count of each
    /// process is kept. Since format 2.
    Note {
        /// The run.
        run: RunId,
        /// The incident to record.
        incident: Incident,
    },
    /// Gives the ledger of a group of aggregators its id, unless it has one. Since format 7.
    Identify {
        /// A random number.
        id: u64,
    },
}

/// A change of one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Records a coordinator's decisions. Refused if a coordinator with a newer epoch has taken over.
    Decide {
        /// The coordinator's epoch.
        epoch: Epoch,
        /// The decision.
        decision: Decision,
    },
    /// A worker reports one spec of an attempt.
    Report(Report),
    /// A worker reports a suite node (before-suite, after-suite, ...).
    SuiteNode(SuiteNode),
    /// A worker records a result that all processes of a session share, such as that of the before-suite.
    Fact {
        /// The session.
        session: SessionId,
        /// The shared result.
        fact: SessionFact,
    },
    /// Cancels the run. The cancellation survives a change of coordinator.
    Cancel {
        /// The display name of the requester.
        by: String,
        /// Whether running specs are killed instead of interrupted.
        force: bool,
        /// When this was decided.
        at: Timestamp,
    },
    /// A worker sends a part of a payload that is too large for one entry of the log. The report
    /// that it belongs to comes last and carries the rest.
    Part(PayloadPart),
}

/// A part of a payload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PayloadPart {
    /// The report that the payload belongs to.
    pub of: ReportId,
    /// The part's number within the payload, from 0. Parts come in order.
    pub number: u32,
    /// The bytes.
    #[serde(with = "serde_bytes")]
    pub payload: Vec<u8>,
}

/// Identifies a report within its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ReportId {
    /// The report of a spec.
    Report {
        /// The report's attempt.
        attempt: AttemptId,
        /// The report's number among the attempt's reports.
        ordinal: u32,
    },
    /// The report of a suite node.
    SuiteNode {
        /// The suite node's process.
        process: ProcessId,
        /// The suite node's number among the process's suite nodes.
        ordinal: u32,
    },
}

/// The maximum payload size of one log entry. A longer payload is sent in parts of this size, so that no entry delays
/// the others for long.
pub const PART_BYTES: usize = 1 << 20;

/// A decision of a coordinator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decision {
    /// Stores a target's catalog of discovered specs. Only the first catalog counts. An identical one is a duplicate,
    /// and a different one is refused, because spec indices would change their meaning.
    AdmitCatalog {
        /// The target.
        target: TargetId,
        /// SHA-256 of the catalog's canonical JSON, in hex.
        digest: String,
        /// The catalog's JSON, compressed with zstd.
        #[serde(with = "serde_bytes")]
        catalog: Vec<u8>,
        /// When the target's clock started.
        at: Timestamp,
    },
    /// A session starts.
    OpenSession {
        /// The session's number, new in the run.
        session: SessionId,
        /// The session's target.
        target: TargetId,
        /// The session's cluster.
        cluster: ClusterId,
    },
    /// A session is over.
    CloseSession {
        /// The session.
        session: SessionId,
        /// Whether the session was lost. Then its suite-node reports do not count.
        lost: bool,
    },
    /// Starts an attempt by assigning a group to a process. Refused if the attempt number is out of sequence, or if the
    /// group already has a running or sealed attempt. As an exception, a group in which specs called `Skip()` may be
    /// tried on other clusters, so only an attempt on the same cluster causes a refusal.
    HandOut {
        /// The attempt.
        attempt: AttemptId,
        /// The process.
        process: ProcessId,
        /// The process's worker.
        worker: WorkerId,
        /// How many spec reports seal the attempt.
        reports: u32,
    },
    /// An attempt is lost. This has no effect if it was sealed before ([`Reply::AlreadySealed`]).
    Lose {
        /// The attempt.
        attempt: AttemptId,
        /// Why the attempt was lost.
        cause: LossCause,
    },
    /// Takes back an attempt that was assigned but never started. The attempt does not count as lost.
    Return {
        /// The attempt.
        attempt: AttemptId,
    },
    /// A group gets no further attempt. The reports that arrived from its last attempt count.
    GiveUp {
        /// The target.
        target: TargetId,
        /// The group.
        group: GroupId,
        /// Why the group's last attempt was lost.
        cause: LossCause,
    },
    /// Leftover objects of a killed process were removed from a cluster, before its specs are retried.
    Clean {
        /// The cluster.
        cluster: ClusterId,
        /// One line per object: kind, name, and why.
        removed: Vec<String>,
    },
    /// A target is over.
    EndTarget {
        /// The target.
        target: TargetId,
        /// How the target ended.
        verdict: Verdict,
        /// Why specs were not run, if any were not.
        cause: Option<NotRunCause>,
        /// When this was decided.
        at: Timestamp,
    },
    /// The run is over.
    EndRun {
        /// When this was decided.
        at: Timestamp,
    },
    /// A run that has ended or was abandoned is resumed. The coordinator has already marked the live attempts
    /// of earlier epochs as lost. Targets that are not complete are open again.
    Resume {
        /// When this was decided.
        at: Timestamp,
    },
    /// A process is about to be started. This tells a later coordinator about every process that may be
    /// alive, and where.
    StartProcess {
        /// The process, new in its session.
        process: ProcessId,
        /// The process's worker.
        worker: WorkerId,
        /// Ginkgo's `parallel.total` for the process.
        total: u32,
        /// The serial groups that the process runs. Only Ginkgo's process 1 has any.
        share: Vec<GroupId>,
    },
    /// A process has exited, which also ends all its assignments.
    EndProcess {
        /// The process.
        process: ProcessId,
        /// Whether the process completed its suite.
        complete: bool,
    },
}

/// A spec report for the ledger. Repetitions are recognised by attempt and ordinal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The attempt the report belongs to.
    pub attempt: AttemptId,
    /// The report's number among the attempt's reports, from 0.
    pub ordinal: u32,
    /// The spec.
    pub spec: SpecIndex,
    /// The spec's state.
    pub state: SpecState,
    /// Whether the spec itself accounts for its state. For `skipped`: true if the spec called `Skip()`, false if it was
    /// selected but did not run. For a failure: true if Ginkgo reported the failure, false if the spec crashed its
    /// process.
    pub explained: bool,
    /// Set if the spec failed while the cluster's API server was unreachable or rejected the credentials. Such a report
    /// is kept, but does not seal the attempt. Also set for a spec that a worker interrupted in order to shut down.
    pub cluster_lost: bool,
    /// Ginkgo's SpecReport JSON as received, compressed with zstd.
    #[serde(with = "serde_bytes")]
    pub payload: Vec<u8>,
}

/// A suite-node report for the ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuiteNode {
    /// The process that reported the suite node.
    pub process: ProcessId,
    /// The suite node's number among that process's suite-node reports, from 0, or [`SuiteNode::END`].
    pub ordinal: u32,
    /// The suite node's state.
    pub state: SpecState,
    /// Ginkgo's SpecReport JSON as received, compressed with zstd.
    #[serde(with = "serde_bytes")]
    pub payload: Vec<u8>,
}

impl SuiteNode {
    /// The ordinal of the report that the worker itself writes when a process has failed without reporting a failure.
    /// Unlike other suite-node reports, this one counts even if its session is lost.
    pub const END: u32 = u32::MAX;
}

/// The ledger's answer to a command, the same on every replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The command took effect.
    Done,
    /// The command had already taken effect before, so nothing changed.
    Duplicate,
    /// The claim was accepted, with this epoch.
    Claimed(Epoch),
    /// The report is recorded, and all reports of its attempt have now arrived.
    Sealed,
    /// A `Lose` or `Return` decision had no effect, because all reports of the attempt had already arrived.
    AlreadySealed,
    /// Nothing changed, and repeating the command will not help.
    Refused(Refusal),
}

/// Why the ledger refused a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The run is unknown.
    #[error("no run with this id is in the ledger")]
    NoSuchRun,
    /// Another run has this id.
    #[error("another run has this id")]
    RunExists,
    /// Another coordinator is active and was heard from a short while ago.
    #[error("coordinator {coordinator} is active and alive")]
    InOffice {
        /// The name of the active coordinator.
        coordinator: String,
    },
    /// The run has not ended.
    #[error("run {run} has not ended")]
    UnderWay {
        /// The run.
        run: RunId,
    },
    /// A newer coordinator is active.
    #[error("a newer coordinator (epoch {newest}) is active")]
    OldEpoch {
        /// The newest epoch.
        newest: Epoch,
    },
    /// The group has a live attempt.
    #[error("the group has a live attempt")]
    LiveAttempt,
    /// The group already has its result.
    #[error("the group already has a result")]
    GroupDone,
    /// The attempt's number is not the next one.
    #[error("the next attempt of this group is number {expected}")]
    WrongNumber {
        /// The number that was expected.
        expected: u32,
    },
    /// The attempt was lost or returned before. Its reports never count.
    #[error("the attempt was lost before this report came")]
    AttemptLost,
    /// The attempt, session, or target is unknown.
    #[error("no such attempt, session, or target")]
    Unknown,
    /// The target has another catalog.
    #[error("the target has another catalog: the suite, its arguments, or its seed changed")]
    OtherCatalog,
    /// The run was cancelled or has ended.
    #[error("the run was cancelled or has ended")]
    RunOver,
    /// Something else was recorded under this id before.
    #[error("something else was recorded under this id before")]
    Conflict,
}

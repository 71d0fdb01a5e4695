//! The events that a run sends to its watchers. The coordinator and every watcher compute the same
//! [`crate::status::RunStatus`] from them.
//!
//! A session is one Ginkgo run on one cluster. An attempt is one execution of a group, which is a single spec or an
//! Ordered container.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::counted::LedgerCounts;
use crate::ids::{AttemptId, ClusterId, ProcessId, RunId, SessionId, TargetId};
use crate::outcome::{LossCause, NotRunCause, ProcessEnd, SpecState, Verdict};
use crate::plan::InitialForecast;
use crate::remark::SpecWait;
use crate::status::WorkerWait;
use crate::time::Timestamp;

/// The version of the event format. It is in the first line of every stream.
pub const EVENT_FORMAT: u32 = 1;

/// An event in a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Event {
    /// When, by the coordinator's wall clock.
    pub at: Timestamp,
    /// The event's kind and details.
    #[serde(flatten)]
    pub what: EventKind,
}

/// The kind of an [`Event`], with its details.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename = "What", rename_all = "kebab-case", rename_all_fields = "camelCase", tag = "event")]
pub enum EventKind {
    /// The run started, or was resumed.
    RunStarted {
        /// The run's id.
        run: RunId,
        /// The run's name.
        name: String,
        /// Whether the run can be used for certification.
        certified: bool,
        /// The names of the run's targets, by [`TargetId`].
        targets: Vec<String>,
        /// The names of the run's clusters, by [`ClusterId`].
        clusters: Vec<String>,
        /// For each target, the clusters that may run its specs.
        serves: Vec<Vec<ClusterId>>,
        /// When the run was submitted or last resumed. This is earlier than the event if one coordinator took over from
        /// another.
        #[serde(default)]
        since: Timestamp,
        /// Whether the run was resumed.
        #[serde(default)]
        resumed: bool,
    },
    /// The run waits for its turn, because another run uses one of its clusters or will use it first. Sent again when
    /// it waits for a different run.
    Queued {
        /// The run that this one waits for.
        behind: RunId,
        /// The cluster.
        cluster: ClusterId,
    },
    /// The run left the queue. This ends the wait that [`EventKind::Queued`] announced.
    Dequeued,
    /// A worker connected.
    WorkerJoined {
        /// The worker's id.
        worker: String,
        /// The worker's cluster.
        cluster: ClusterId,
        /// How many processes the worker offers.
        slots: u32,
    },
    /// A worker was lost, or left.
    WorkerLeft {
        /// The worker's id.
        worker: String,
        /// The worker's cluster.
        cluster: ClusterId,
        /// The reason, as a message for users.
        reason: String,
    },
    /// A worker cannot serve a target.
    WorkerRefused {
        /// The worker's id.
        worker: String,
        /// The worker's cluster.
        cluster: ClusterId,
        /// The target.
        target: TargetId,
        /// The reason, and how to fix it.
        reason: String,
    },
    /// A worker that was refused may serve the target after all.
    WorkerAccepted {
        /// The worker's id.
        worker: String,
        /// The target.
        target: TargetId,
    },
    /// A worker has missed some heartbeats. Its specs may still be running, so they are not reassigned until the
    /// worker's lease expires.
    WorkerSilent {
        /// The worker's id.
        worker: String,
        /// The worker's cluster.
        cluster: ClusterId,
        /// When the worker was last heard from, or when the current coordinator became active if the worker has not
        /// connected since.
        since: Timestamp,
        /// When the worker will be declared lost.
        until: Timestamp,
    },
    /// A worker that was silent is heard from again.
    WorkerHeard {
        /// The worker's id.
        worker: String,
        /// The worker's cluster.
        cluster: ClusterId,
    },
    /// A target's specs have been discovered.
    TargetPrepared {
        /// The target.
        target: TargetId,
        /// How many specs are selected.
        selected: u32,
        /// How many specs there are.
        total: u32,
        /// How many of the selected ones are serial.
        serial: u32,
        /// Specs that already have a result, in a resumed run.
        done: u32,
        /// How long the target should take from here.
        expected: Duration,
        /// How long the specs without a result should take if they run one after the other.
        #[serde(default)]
        work: Work,
        /// When the target's clock started. This is earlier than the event after a coordinator failover.
        #[serde(default)]
        since: Timestamp,
    },
    /// A target's spec results according to the ledger. They replace the results from earlier events.
    /// Sent after [`EventKind::TargetPrepared`] if the run was resumed or taken over, and before
    /// [`EventKind::TargetEnded`].
    TargetCounted {
        /// The target.
        target: TargetId,
        /// The ledger's counts.
        counted: LedgerCounts,
    },
    /// The initial forecast of a target, from a simulation of the whole run.
    TargetPlanned {
        /// The target.
        target: TargetId,
        /// The forecast.
        planned: InitialForecast,
        /// How much `--skip-idle-waits` would save, if the run cannot be certified anyway.
        #[serde(default, rename = "idleWaits", skip_serializing_if = "Option::is_none")]
        idle_waits: Option<Duration>,
    },
    /// How long a target will still take, from a simulation of the rest of the run. Sent regularly.
    Outlook {
        /// The target.
        target: TargetId,
        /// The estimated remaining time.
        left: Duration,
    },
    /// A session started.
    SessionOpened {
        /// The session.
        session: SessionId,
        /// The session's target.
        target: TargetId,
        /// The session's cluster.
        cluster: ClusterId,
        /// How many processes the session starts with.
        processes: u32,
    },
    /// A session entered its next phase.
    PhaseBegan {
        /// The session.
        session: SessionId,
        /// The phase.
        phase: Phase,
    },
    /// Ginkgo's process 1 started the serial specs that were assigned to its session. Nothing else runs on the cluster
    /// meanwhile.
    SerialShare {
        /// The session.
        session: SessionId,
        /// The expected total duration of these serial specs.
        expected: Duration,
    },
    /// A session is over.
    SessionClosed {
        /// The session.
        session: SessionId,
        /// Whether the session was lost.
        lost: bool,
    },
    /// A suite process exited.
    ProcessEnded {
        /// The process.
        process: ProcessId,
        /// How the process ended.
        end: ProcessEnd,
        /// Whether the process had completed its suite.
        complete: bool,
    },
    /// A spec started.
    SpecStarted {
        /// The spec's attempt.
        attempt: AttemptId,
        /// Where the spec runs.
        process: ProcessId,
        /// The spec's cluster.
        cluster: ClusterId,
        /// The spec's full text.
        spec: String,
    },
    /// An overdue spec is waiting for something that is visible in its cluster.
    SpecWaiting(SpecWait),
    /// A spec ended. It counts once the ledger has all reports of its attempt ([`EventKind::AttemptSealed`]).
    SpecDone {
        /// The spec's attempt.
        attempt: AttemptId,
        /// Where the spec ran.
        process: ProcessId,
        /// The spec's cluster.
        cluster: ClusterId,
        /// The spec's full text.
        spec: String,
        /// The spec's state.
        state: SpecState,
        /// How long the spec ran.
        run_time: Duration,
        /// How long the spec was expected to run.
        #[serde(default)]
        expected: Duration,
        /// The failure's first lines.
        message: String,
        /// Whether the spec was selected. Ordered containers can have unselected specs, which are reported as
        /// well.
        selected: bool,
    },
    /// A suite node ended.
    SuiteNodeDone {
        /// The session.
        session: SessionId,
        /// Ginkgo's name of the node.
        node: String,
        /// Its own text, which only reporting nodes have.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        text: String,
        /// The suite node's state.
        state: SpecState,
        /// The failure's first lines.
        message: String,
    },
    /// The ledger has all reports of an attempt, so they now count as results.
    AttemptSealed {
        /// The attempt.
        attempt: AttemptId,
    },
    /// An attempt was lost.
    AttemptLost {
        /// The attempt.
        attempt: AttemptId,
        /// The first spec of its group.
        spec: String,
        /// Why the attempt was lost.
        cause: LossCause,
        /// Whether no further attempt is made.
        given_up: bool,
    },
    /// A cluster's API server became reachable or unreachable.
    ClusterReady {
        /// The cluster.
        cluster: ClusterId,
        /// Whether the API server answers.
        ready: bool,
        /// Details.
        detail: String,
    },
    /// A cluster is given up for the rest of the run.
    ClusterGivenUp {
        /// The cluster.
        cluster: ClusterId,
        /// The reason, as a message for users.
        reason: String,
    },
    /// Something was removed from a cluster.
    CleanedUp {
        /// The cluster.
        cluster: ClusterId,
        /// One line per object. Those of failures come last.
        removed: Vec<String>,
        /// How many of the lines are those of failures. Version 0.9 does not say.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        not_removed: Option<u32>,
    },
    /// The run is being cancelled.
    Cancelling {
        /// Whether by force.
        force: bool,
    },
    /// A problem that a user should know about, but that does not stop the run.
    Warning {
        /// The text.
        message: String,
        /// The wait for workers that it is about, if any. It replaces an earlier one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        worker_wait: Option<WorkerWait>,
    },
    /// A secret of an inherited variable was redacted from a suite's output. Sent once for each variable.
    VariableRedacted {
        /// The variable's name.
        variable: String,
    },
    /// A target is over.
    TargetEnded {
        /// The target.
        target: TargetId,
        /// How the target ended.
        verdict: Verdict,
        /// Why specs were not run, if any were not.
        cause: Option<NotRunCause>,
    },
    /// The run is over.
    RunEnded {
        /// The worst verdict of the run's targets.
        verdict: Verdict,
    },
}

/// The phase of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// Processes build their spec trees, and process 1 runs the before-suite.
    Starting,
    /// Parallel groups run.
    Parallel,
    /// Process 1 waits for the others to finish.
    Draining,
    /// Process 1 runs the session's serial specs, while nothing else runs on the cluster.
    Serial,
    /// All specs are done.
    Done,
}

/// Work that is left: the sum of the expected run times of its specs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    /// The total for specs that may run in parallel.
    pub parallel: Duration,
    /// The total for specs that must run alone on their cluster.
    pub serial: Duration,
}

impl EventKind {
    /// A warning that only people read.
    pub fn warning(message: impl Into<String>) -> Self {
        Self::Warning { message: message.into(), worker_wait: None }
    }
}

impl Work {
    /// The serial work if `serial` is set, otherwise the parallel work.
    pub fn part_mut(&mut self, serial: bool) -> &mut Duration {
        if serial { &mut self.serial } else { &mut self.parallel }
    }
}

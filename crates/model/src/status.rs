//! The state of a run as a watcher sees it, computed from [`crate::event::Event`]s.
//!
//! A session is one Ginkgo run on one cluster. An attempt is one execution of a spec or Ordered container.

mod apply;
mod worker_wait;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use crate::counted::Failure;
use crate::event::{Phase, Work};
use crate::ids::{AttemptId, ClusterId, ProcessId, SessionId, TargetId};
use crate::outcome::{NotRunCause, SpecState, Verdict};
use crate::plan::InitialForecast;
use crate::remark::SpecWait;
use crate::time::Timestamp;

pub use worker_wait::WorkerWait;

/// A run at one moment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RunStatus {
    /// The run's id.
    pub run: String,
    /// The run's name.
    pub name: String,
    /// Whether the run can be used for certification.
    pub certified: bool,
    /// When the run was submitted or last resumed.
    pub started: Timestamp,
    /// Whether the run was resumed. Nothing from before [`RunStatus::started`] is included here.
    #[serde(default)]
    pub resumed: bool,
    /// The time of the last event.
    pub updated: Timestamp,
    /// Why the run is queued, if it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queued: Option<QueueReason>,
    /// The run's targets.
    pub targets: Vec<TargetStatus>,
    /// The run's clusters.
    pub clusters: Vec<ClusterStatus>,
    /// Sessions that are open.
    pub sessions: BTreeMap<SessionId, SessionStatus>,
    /// Whether the run is being cancelled.
    pub cancelling: bool,
    /// How the run ended, if it has.
    pub verdict: Option<Verdict>,
    /// Warnings so far.
    pub warnings: Vec<String>,
    /// The wait for workers that some of the warnings are about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worker_wait: Option<WorkerWait>,
    /// The inherited variables whose secrets were redacted from a suite's output.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub redacted_variables: BTreeSet<String>,
    /// The reasons for which overdue specs are waiting.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<SpecWait>,
}

impl RunStatus {
    /// Whether a session runs one serial spec beside an earlier session on its cluster.
    pub fn is_side_session(&self, id: SessionId) -> bool {
        let cluster = self.sessions.get(&id).map(|session| session.cluster);
        self.sessions.range(..id).any(|(_, earlier)| Some(earlier.cluster) == cluster)
    }

    /// The spec that a process runs in an attempt.
    pub fn running(&self, process: ProcessId, attempt: AttemptId) -> Option<&RunningSpec> {
        let running = &self.sessions.get(&process.session)?.running;
        running.iter().find(|spec| spec.process == process && spec.attempt == attempt)
    }

    /// The name of a target, or its number if the status does not know it.
    pub fn target_name(&self, id: TargetId) -> String {
        let target = self.targets.get(id.0 as usize);
        target.map_or_else(|| format!("target {id}"), |target| target.name.clone())
    }

    /// Describes what a process's spec is waiting for; empty if unknown.
    pub fn wait_reason(&self, process: ProcessId) -> &str {
        self.waiting.iter().find(|wait| wait.process == process).map_or("", |wait| &wait.note)
    }
}

/// The reason why a run is queued.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct QueueReason {
    /// The run that is ahead in the queue.
    pub behind: String,
    /// The cluster that both runs need.
    pub cluster: ClusterId,
}

/// A target at one moment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetStatus {
    /// The target's name.
    pub name: String,
    /// The target's clusters.
    pub clusters: Vec<ClusterId>,
    /// Whether discovery is done.
    pub prepared: bool,
    /// Specs to run.
    pub selected: u32,
    /// How many of the selected specs are serial.
    pub serial: u32,
    /// Specs whose report has arrived.
    pub done: u32,
    /// How many specs ended in each state.
    pub states: BTreeMap<SpecState, u32>,
    /// Attempts lost so far.
    pub lost_attempts: u32,
    /// Suite nodes that failed.
    #[serde(default)]
    pub failed_suite_nodes: u32,
    /// How long the target was expected to take when it was prepared.
    pub expected: Duration,
    /// The target's initial forecast, once it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned: Option<InitialForecast>,
    /// The latest estimate of the remaining time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outlook: Option<RemainingTimeEstimate>,
    /// The remaining work, including running specs.
    #[serde(default)]
    pub left: Work,
    /// When the target was prepared or last resumed.
    pub prepared_at: Timestamp,
    /// The sum of the run times of all specs that are done.
    pub ran: Duration,
    /// The sum of the expected run times of the specs that have run.
    pub ran_expected: Duration,
    /// Failures, in the order in which they arrived.
    pub failures: Vec<Failure>,
    /// How the target ended, if it has.
    pub verdict: Option<Verdict>,
    /// Why specs were not run, if any were not.
    pub cause: Option<NotRunCause>,
    /// Workers that cannot serve the target.
    #[serde(default)]
    pub refused: Vec<RefusedWorker>,
    /// When the target ended.
    pub ended: Option<Timestamp>,
    /// Results of attempts that the ledger has not sealed (stored completely) yet. They are discarded if the attempt is
    /// lost.
    pub unsealed: Vec<UnsealedAttempt>,
}

/// A worker that cannot serve a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RefusedWorker {
    /// The worker's id.
    pub worker: String,
    /// The worker's cluster.
    pub cluster: ClusterId,
    /// The reason, and how to fix it.
    pub reason: String,
}

impl TargetStatus {
    /// Whether at least a fifth of the specs have finished. If the spec durations are only guesses, no remaining time
    /// is estimated before that point.
    pub fn has_enough_samples(&self) -> bool {
        self.done >= self.selected / 5
    }
}

impl RefusedWorker {
    /// Describes the refusal in a sentence.
    pub fn text(&self, target: &str) -> String {
        describe_refusal(&self.worker, target, &self.reason)
    }
}

/// Says in a sentence why a worker cannot serve a target.
pub fn describe_refusal(worker: &str, target: &str, reason: &str) -> String {
    format!("worker {worker} cannot serve target {target}: {reason}")
}

/// An estimate of the remaining time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RemainingTimeEstimate {
    /// When the forecast was made.
    pub at: Timestamp,
    /// The remaining time as of `at`.
    pub left: Duration,
}

/// The results so far of an attempt that is not yet sealed (fully reported).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename = "Unsealed", rename_all = "camelCase")]
pub struct UnsealedAttempt {
    /// The attempt.
    pub attempt: AttemptId,
    /// The states of the attempt's selected specs so far.
    pub states: Vec<SpecState>,
    /// The expected run time of the reported specs, which is added back to [`TargetStatus::left`] if the attempt is
    /// lost.
    #[serde(default)]
    pub work: Work,
}

/// A cluster at one moment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterStatus {
    /// The cluster's name.
    pub name: String,
    /// For each worker id, the number of suite processes that the worker can run.
    pub workers: BTreeMap<String, u32>,
    /// Workers that have missed heartbeats, or have not reconnected after a coordinator failover.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub silent: BTreeMap<String, UnresponsivePeriod>,
    /// Whether the cluster's API server does not answer.
    pub unready: bool,
    /// Why the API server is unready, if a worker has reported it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// Why the run stopped using the cluster; `None` while the cluster is in use.
    pub given_up: Option<String>,
}

/// The period in which a worker is unresponsive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UnresponsivePeriod {
    /// When the worker was last heard from.
    pub since: Timestamp,
    /// When the worker is given up, and its specs are run elsewhere.
    pub until: Timestamp,
}

/// An open session.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SessionStatus {
    /// The session's target.
    pub target: TargetId,
    /// The session's cluster.
    pub cluster: ClusterId,
    /// The session's phase.
    pub phase: Phase,
    /// How many processes the session started with.
    pub processes: u32,
    /// The remaining time of the session's serial specs; `None` before the serial phase.
    #[serde(default)]
    pub serial_left: Option<Duration>,
    /// The specs that are running in the session.
    pub running: Vec<RunningSpec>,
}

/// A spec that runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RunningSpec {
    /// Where the spec runs.
    pub process: ProcessId,
    /// The spec's attempt.
    pub attempt: AttemptId,
    /// The spec's full text.
    pub spec: String,
    /// When the spec started.
    pub since: Timestamp,
}

#[cfg(test)]
mod tests;

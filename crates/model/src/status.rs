//! The state of a run as a watcher sees it, computed from [`crate::event::Event`]s.

mod apply;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use crate::compat::status_names::*;
pub use crate::counted::Failure;
use crate::event::{Phase, Work};
use crate::ids::{AttemptId, ClusterId, ProcessId, SessionId, TargetId};
use crate::outcome::{Cause, SpecState, Verdict};
use crate::plan::InitialForecast;
use crate::remark::SpecWait;
use crate::time::Timestamp;

pub use apply::waiting_for;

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
    /// What the run waits for before it begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queued: Option<Queue>,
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
    /// What running specs wait for, if they are late.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<SpecWait>,
}

// === impl RunStatus ===

impl RunStatus {
    /// The spec that a process runs in an attempt.
    #[must_use]
    pub fn running(&self, process: ProcessId, attempt: AttemptId) -> Option<&RunningSpec> {
        let running = &self.sessions.get(&process.session)?.running;
        running.iter().find(|spec| spec.process == process && spec.attempt == attempt)
    }

    /// The name of a target, or its number if the status does not know it.
    #[doc(hidden)]
    #[must_use]
    pub fn target_name(&self, id: TargetId) -> String {
        let target = self.targets.get(id.0 as usize);
        target.map_or_else(|| format!("target {id}"), |target| target.name.clone())
    }

    /// What the spec of a process waits for; empty if that is not known.
    #[must_use]
    pub fn note_of(&self, process: ProcessId) -> &str {
        self.waiting.iter().find(|wait| wait.process == process).map_or("", |wait| &wait.note)
    }
}

/// What a run waits for before it begins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Queue {
    /// The run whose turn comes first.
    pub behind: String,
    /// The cluster that both need.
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
    /// The target's forecast from before it began, once that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned: Option<InitialForecast>,
    /// The last forecast of how long it will still take.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outlook: Option<Outlook>,
    /// What is still to be run, including running specs.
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
    pub cause: Option<Cause>,
    /// Workers that cannot serve the target.
    #[serde(default)]
    pub refused: Vec<RefusedWorker>,
    /// When the target ended.
    pub ended: Option<Timestamp>,
    /// Reports of attempts that are not sealed yet. They are removed again if the attempt is lost.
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
    /// Why, and what to do.
    pub reason: String,
}

// === impl TargetStatus ===

impl TargetStatus {
    /// Whether a fifth of the specs has ended. Guessed durations give no time left before that.
    #[doc(hidden)]
    #[must_use]
    pub fn has_enough_samples(&self) -> bool {
        self.done >= self.selected / 5
    }
}

// === impl RefusedWorker ===

impl RefusedWorker {
    /// Describes the refusal in a sentence.
    #[must_use]
    pub fn text(&self, target: &str) -> String {
        format!("worker {} cannot serve target {target}: {}", self.worker, self.reason)
    }
}

/// A forecast of how long something will still take.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Outlook {
    /// When the forecast was made.
    pub at: Timestamp,
    /// How long from then on.
    pub left: Duration,
}

/// What an attempt has reported before it was sealed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UnsealedAttempt {
    /// The attempt.
    pub attempt: AttemptId,
    /// The states of the attempt's selected specs so far.
    pub states: Vec<SpecState>,
    /// The share of the reported specs in [`TargetStatus::left`].
    #[serde(default)]
    pub work: Work,
}

/// A cluster at one moment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterStatus {
    /// The cluster's name.
    pub name: String,
    /// The cluster's workers and their slots.
    pub workers: BTreeMap<String, u32>,
    /// Workers that are silent. This includes those that an earlier coordinator knew and that have not come
    /// back.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub silent: BTreeMap<String, Silence>,
    /// Whether the cluster's API server does not answer.
    pub unready: bool,
    /// What is wrong with it then, if a worker has said so.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// Why the cluster is no longer used, if it is not.
    pub given_up: Option<String>,
}

/// How long a worker is silent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Silence {
    /// Since when.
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
    /// What is left of its serial share; `None` before the serial phase.
    #[serde(default)]
    pub serial_left: Option<Duration>,
    /// What runs in the session now.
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
    /// When the spec began.
    pub since: Timestamp,
}

#[cfg(test)]
mod tests;

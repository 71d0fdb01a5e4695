//! `run.json`: the summary of a run, for people and scripts. The aggregator makes it from the ledger.
//!
//! Keys that were added after the first release have defaults, so that older files can be read.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use multibeam_ginkgo::report::GoTime;
use multibeam_model::outcome::Verdict;
use multibeam_model::run::RunMode;
use multibeam_model::{SpecState, Timestamp};
use serde::{Deserialize, Serialize};

use crate::compat::STOPPED_CAUSE;
use crate::layout::is_plain_name;

/// The version of `run.json`. It is increased when a reader of the old one would misread the new one.
pub const RUN_JSON_FORMAT: u32 = 1;

/// A run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RunJson {
    /// [`RUN_JSON_FORMAT`].
    pub format: u32,
    /// The version of Multibeam that made the results; empty if it is not known.
    #[serde(default)]
    pub multibeam: String,
    /// Its id.
    pub run: String,
    /// Its name.
    pub name: String,
    /// The run whose failures it repeats.
    pub rerun_of: Option<String>,
    /// The mode that selected its specs, if one did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<RunMode>,
    /// Why its results cannot be used for a certificate; empty when they can.
    pub not_certifiable: Vec<String>,
    /// What else a reviewer should know. None of it prevents a certificate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// When it was created.
    pub started: GoTime,
    /// When it ended.
    pub ended: Option<GoTime>,
    /// Who cancelled it.
    pub cancelled_by: Option<String>,
    /// When it was resumed.
    pub resumed: Vec<GoTime>,
    /// The worst verdict of its targets; absent while one of them has none.
    pub verdict: Option<Verdict>,
    /// Whether it was stopped, and `run --resume` continues it. Its verdict is then incomplete, and it has no end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub resumable: bool,
    /// The seed of every process.
    pub seed: i64,
    /// Whether the run file asks for one JUnit file with all targets.
    pub matrix_junit: bool,
    /// Its targets, in the run file's order.
    pub targets: Vec<TargetJson>,
    /// What was removed from clusters.
    pub cleaned: Vec<CleanedJson>,
}

/// A target.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetJson {
    /// Its name.
    pub name: String,
    /// The directory of its files.
    pub dir: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its clusters' names.
    pub clusters: Vec<String>,
    /// How it ended.
    pub verdict: Option<Verdict>,
    /// Why specs were not run, if any were not.
    pub cause: Option<String>,
    /// When it started.
    pub started: Option<GoTime>,
    /// When it ended.
    pub ended: Option<GoTime>,
    /// How long it should take and how long it took; absent if it was not planned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned: Option<PlannedJson>,
    /// Its suite; absent when it was not discovered.
    pub suite: Option<SuiteJson>,
    /// Its specs in numbers; absent when its suite was not discovered.
    pub specs: Option<SpecsJson>,
    /// Selected specs that neither passed nor skipped themselves.
    pub failures: Vec<SpecStateJson>,
    /// Its sessions.
    pub sessions: Vec<SessionJson>,
    /// Attempts that were lost, and why.
    pub lost_attempts: Vec<LostAttemptJson>,
    /// Suite processes that failed although nothing that they reported did.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_processes: Vec<FailedProcessJson>,
    /// Workers that were refused for it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused_workers: Vec<RefusedWorkerJson>,
    /// Output of suite processes that was not kept.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cut_output: Vec<CutOutputJson>,
}

/// The forecast for a target at its start.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PlannedJson {
    /// How long it should take.
    pub expected_seconds: f64,
    /// One in ten such targets ends earlier. 0 if the plan [is a guess](Self::is_guess).
    pub low_seconds: f64,
    /// One in ten such targets ends later.
    pub high_seconds: f64,
    /// How long it took. Absent if it has not ended, or if it was resumed: it is not known how much of the
    /// pause before a resume was work.
    pub actual_seconds: Option<f64>,
}

impl PlannedJson {
    /// Whether most of the durations behind the plan are guesses. Its times then mean nothing.
    #[must_use]
    pub fn is_guess(&self) -> bool {
        self.low_seconds <= 0.0
    }
}

/// A suite.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SuiteJson {
    /// SHA-256 of its binary, in hex.
    pub digest: String,
    /// SHA-256 of what discovery found, in hex.
    pub catalog_digest: String,
    /// The version that it reports.
    pub version: Option<String>,
    /// The version of Ginkgo it was built with, as far as that is known.
    pub ginkgo: String,
    /// The suite's arguments, without those that differ between processes. Secrets are redacted.
    pub arguments: Vec<String>,
    /// Names of the variables that the run file adds to its environment; their values may be secrets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub environment: Vec<String>,
}

/// Specs in numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SpecsJson {
    /// In the suite.
    pub total: u32,
    /// Selected.
    pub selected: u32,
    /// Selected specs by state, without those that were not run.
    pub states: BTreeMap<SpecState, u32>,
    /// Interrupted specs that left no report at all.
    pub lost: u32,
    /// Selected specs that were not run.
    pub not_run: u32,
    /// Suite nodes that failed.
    pub failed_suite_nodes: u32,
}

/// A spec and its state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SpecStateJson {
    /// Its full text.
    pub spec: String,
    /// Its state.
    pub state: SpecState,
    /// Why it ended, if its report does not say so: it reached its time limit, or was lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

/// A session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SessionJson {
    /// Its number.
    pub session: u32,
    /// Its cluster's name.
    pub cluster: String,
    /// Whether it was lost; absent while it is open.
    pub lost: Option<bool>,
    /// How many reports in `report.json` are from it. Those of the first session come first, and so on. Absent in
    /// older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reports: Option<usize>,
}

/// A lost attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LostAttemptJson {
    /// The attempt, such as `t0g12#1`.
    pub attempt: String,
    /// The selected specs of its group, by full text.
    pub specs: Vec<String>,
    /// The process it was assigned to, such as `s0p3`.
    pub process: String,
    /// The worker of the attempt's process.
    pub worker: String,
    /// Its cluster's name.
    pub cluster: Option<String>,
    /// Why it was lost.
    pub cause: String,
    /// What it had reported. Failures always count, and the rest only when `final` is set.
    pub reported: Vec<SpecStateJson>,
    /// Whether no further attempt was made.
    #[serde(rename = "final")]
    pub last: bool,
}

/// A clean-up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CleanedJson {
    /// The cluster's name.
    pub cluster: String,
    /// One line per object.
    pub removed: Vec<String>,
}

/// A suite process that failed outside of specs and suite nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FailedProcessJson {
    /// The process, such as `s0p3`.
    pub process: String,
    /// Its cluster's name.
    pub cluster: String,
    /// How it failed.
    pub reason: String,
    /// The end of what it wrote outside of specs and suite nodes.
    pub output: String,
}

/// A worker that was refused for a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RefusedWorkerJson {
    /// Its id.
    pub worker: String,
    /// Its cluster's name.
    pub cluster: String,
    /// Why, and what to do.
    pub reason: String,
}

/// Output of a suite process that was not kept. The reports of its specs are complete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CutOutputJson {
    /// The process, such as `s0p3`.
    pub process: String,
    /// Its cluster's name.
    pub cluster: String,
    /// How much of it, in bytes.
    pub bytes: u64,
    /// Why.
    pub reason: String,
}

/// Why a `run.json` cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunJsonError {
    /// It is not valid JSON, or a key is missing.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// It is of another format.
    #[error("expected format {RUN_JSON_FORMAT}, found {found}")]
    Format {
        /// Its format.
        found: u32,
    },
    /// A target's directory would lie outside of the run's.
    #[error("the directory {dir:?} of a target is not a plain name")]
    Directory {
        /// What it says.
        dir: String,
    },
}

// === impl RunJsonError ===

impl RunJsonError {
    /// What the user can do.
    #[must_use]
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Json(_) => {
                "the file is damaged; `multibeam results` writes the files of a run again"
            }
            Self::Format { .. } => "is it from another version of multibeam?",
            Self::Directory { .. } => "only files in the directory of the run are read",
        }
    }
}

// === impl RunJson ===

impl RunJson {
    /// The summary of a run of which only the id and the start are known.
    #[doc(hidden)]
    #[must_use]
    pub fn new(run: String, started: GoTime) -> Self {
        Self { format: RUN_JSON_FORMAT, run, started, ..Self::default() }
    }

    /// Reads and checks a summary.
    ///
    /// # Errors
    /// When it is not valid, has another format, or names a directory outside of the run's.
    pub fn read(bytes: &[u8]) -> Result<Self, RunJsonError> {
        #[derive(Deserialize)]
        struct FormatHeader {
            format: u32,
        }
        let summary: Self = serde_json::from_slice(bytes).map_err(|error| {
            // Another format may have other keys.
            match serde_json::from_slice(bytes) {
                Ok(FormatHeader { format: stored_format }) if stored_format != RUN_JSON_FORMAT => {
                    RunJsonError::Format { found: stored_format }
                }
                _ => RunJsonError::Json(error),
            }
        })?;
        if summary.format != RUN_JSON_FORMAT {
            return Err(RunJsonError::Format { found: summary.format });
        }
        match summary.targets.iter().find(|target| !is_plain_name(&target.dir)) {
            Some(target) => Err(RunJsonError::Directory { dir: target.dir.clone() }),
            None => Ok(summary),
        }
    }

    /// The summary of this run after it was stopped: whatever has not ended is incomplete.
    #[must_use]
    pub fn stopped(mut self) -> Self {
        if self.verdict.is_some() {
            return self;
        }
        for target in self.targets.iter_mut().filter(|target| target.verdict.is_none()) {
            target.verdict = Some(Verdict::Incomplete);
            target.cause = Some(STOPPED_CAUSE.to_owned());
        }
        self.verdict = self.targets.iter().filter_map(|target| target.verdict).max();
        self.resumable = true;
        self
    }

    /// Whether a cancel or a stop may have interrupted specs. That says nothing about them.
    #[doc(hidden)]
    #[must_use]
    pub fn is_cut_short(&self) -> bool {
        self.cancelled_by.is_some() || self.ended.is_none()
    }

    /// Writes the summary, one field per line.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        serde_json::to_writer_pretty(&mut *out, self)?;
        out.write_all(b"\n")
    }
}

// === impl TargetJson ===

impl TargetJson {
    /// Why the CNCF may not accept results that pass all its rules, for people.
    #[doc(hidden)]
    #[must_use]
    pub fn multi_cluster_warning(&self) -> Option<String> {
        let cluster_count =
            BTreeSet::from_iter(self.sessions.iter().map(|session| &session.cluster)).len();
        (cluster_count > 1).then(|| {
            format!(
                "target {} ran on {cluster_count} clusters, and no such submission is known to have been accepted by the CNCF (hint: a run on one cluster, without shards, is the safe choice)",
                self.name
            )
        })
    }

    /// When the target ended, else when it started, in seconds since 1970.
    #[must_use]
    pub fn time(&self) -> i64 {
        self.ended.or(self.started).map_or(0, |time| time.to_unix().0)
    }
}

/// Converts a time.
#[must_use]
pub fn timestamp(time: &GoTime) -> Timestamp {
    let (seconds, nanos) = time.to_unix();
    Timestamp(seconds.saturating_mul(1_000_000_000).saturating_add(i64::from(nanos)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_format_is_blamed_on_another_version() {
        let hint = |text: &str| RunJson::read(text.as_bytes()).unwrap_err().hint();
        assert!(hint(r#"{"format":2}"#).contains("another version"));
        for damaged in ["", "{", r#"{"format":1}"#] {
            assert!(hint(damaged).contains("damaged"), "{damaged}");
        }
    }
}

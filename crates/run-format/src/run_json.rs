//! `run.json`: the summary of a run, for people and scripts. It is generated from the ledger, the run's on-disk record
//! of decisions and results.
//!
//! Keys that were added after the first release have defaults, so that older files can be read.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use multibeam_ginkgo::report::GoTime;
use multibeam_model::outcome::Verdict;
use multibeam_model::round::{Round, is_repeat_mode};
use multibeam_model::run::RunMode;
use multibeam_model::{SpecState, Timestamp};
use multibeam_text::with_hint;
use serde::{Deserialize, Serialize};

use crate::cause::RecordedCause;
use crate::layout::is_single_path_component;
use crate::remark::Remark;
use crate::sentences;
use crate::stored::is_forced_stop;
use crate::summary::HaltCause;

/// The `cause` of a target whose run was stopped.
pub(crate) const STOPPED_CAUSE: &str = "the run was stopped";

/// The format version of `run.json`. It is increased when existing readers would misread a new file.
pub(crate) const RUN_JSON_FORMAT: u32 = 1;

/// The contents of `run.json`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self", rename_all = "camelCase")]
pub struct RunJson {
    /// The known causes of failures, the most frequent first. They are added together with the HTML report.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<RecordedCause>,
    /// `RUN_JSON_FORMAT`.
    pub format: u32,
    /// The version of Multibeam that made the results; empty if it is not known.
    #[serde(default)]
    pub multibeam: String,
    /// The run's ID.
    pub run: String,
    /// The run's name.
    pub name: String,
    /// The run whose failures this one reruns.
    pub rerun_of: Option<String>,
    /// The mode that selected the specs, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<RunMode>,
    /// Why the results cannot be used for certification; empty when they can.
    #[serde(with = "crate::sentences::remarks")]
    pub not_certifiable: Vec<Remark>,
    /// Notes for a reviewer. They do not prevent certification.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "crate::sentences::remarks")]
    pub notes: Vec<Remark>,
    /// When the run was created.
    pub started: GoTime,
    /// When the run ended.
    pub ended: Option<GoTime>,
    /// Who cancelled the run.
    pub cancelled_by: Option<String>,
    /// The times at which the run was resumed.
    pub resumed: Vec<GoTime>,
    /// The worst verdict of the targets; absent while one of them has none.
    pub verdict: Option<Verdict>,
    /// Whether the run was stopped, and `run --resume` can continue it. The verdict is then incomplete, and `ended`
    /// absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub resumable: bool,
    /// The seed of every process.
    pub seed: i64,
    /// Whether the run file asks for one JUnit file with all targets.
    pub matrix_junit: bool,
    /// The targets, in the run file's order.
    #[serde(serialize_with = "crate::sentences::write_targets")]
    pub targets: Vec<TargetJson>,
    /// The objects that were deleted from clusters.
    pub cleaned: Vec<CleanedJson>,
}

/// The entry in `run.json` for a target: one system under test, with its clusters.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetJson {
    /// The target's name.
    pub name: String,
    /// The directory with the target's files.
    pub dir: String,
    /// The target's labels.
    pub labels: BTreeMap<String, String>,
    /// The names of the target's clusters.
    pub clusters: Vec<String>,
    /// The target's verdict.
    pub verdict: Option<Verdict>,
    /// Why specs were not run, if any were not.
    #[serde(default, with = "crate::sentences::cause")]
    pub cause: Option<HaltCause>,
    /// When the target started.
    pub started: Option<GoTime>,
    /// When the target ended.
    pub ended: Option<GoTime>,
    /// The forecast and actual durations; absent if no forecast was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned: Option<ForecastJson>,
    /// The suite; absent if its specs were never listed.
    pub suite: Option<SuiteJson>,
    /// Spec counts; absent if the suite's specs were never listed.
    pub specs: Option<SpecsJson>,
    /// Selected specs that neither passed nor skipped themselves.
    pub failures: Vec<SpecStateJson>,
    /// The target's sessions: each is one Ginkgo run on one cluster.
    pub sessions: Vec<SessionJson>,
    /// Attempts to run specs that ended without a complete result, and why.
    pub lost_attempts: Vec<LostAttemptJson>,
    /// The suite nodes that failed or were interrupted, in however many processes. Runs from before 0.10 only count them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub failed_nodes: BTreeSet<FailedNodeJson>,
    /// Suite processes that failed without reporting a failure.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_processes: Vec<FailedProcessJson>,
    /// Workers (which start suite processes) that were not allowed to run this target.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused_workers: Vec<RefusedWorkerJson>,
    /// Output of suite processes that was not kept.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cut_output: Vec<CutOutputJson>,
}

/// The forecast for a target at its start.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ForecastJson {
    /// The expected duration.
    pub expected_seconds: f64,
    /// The 10th percentile of the forecast, or 0 if the forecast [is a guess](Self::is_guess).
    pub low_seconds: f64,
    /// The 90th percentile of the forecast.
    pub high_seconds: f64,
    /// The actual duration. Absent if the target has not ended. Also absent after a resume, because the elapsed time
    /// then includes a pause of unknown length.
    pub actual_seconds: Option<f64>,
}

impl ForecastJson {
    /// Whether most of the spec durations behind the forecast are guesses, which makes the forecast meaningless.
    pub fn is_guess(&self) -> bool {
        self.low_seconds <= 0.0
    }
}

/// A suite.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SuiteJson {
    /// SHA-256 of the suite binary, in hex.
    pub digest: String,
    /// SHA-256 of the discovered spec catalog, in hex.
    pub catalog_digest: String,
    /// The version that the suite reports.
    pub version: Option<String>,
    /// The suite's Ginkgo version, or a range if the exact version is unknown.
    pub ginkgo: String,
    /// The suite's arguments, without those that differ between processes. Secrets are redacted.
    pub arguments: Vec<String>,
    /// Names of the environment variables that the run file adds. Values are omitted because they may be secrets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub environment: Vec<String>,
    /// Whether Go's `TestMain` may fail the suite after its specs. Runs from before 0.9 do not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub may_fail_in_test_main: Option<bool>,
}

/// Spec counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SpecsJson {
    /// All specs in the suite.
    pub total: u32,
    /// Specs that the filters select.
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
    /// The spec's full text.
    pub spec: String,
    /// The spec's final state.
    pub state: SpecState,
    /// Why the spec ended, if it has timed out or was lost. In a lost attempt: the message of a failure that an outage
    /// has excused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The text of the Ordered container in which a spec has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ordered_container: Option<String>,
}

/// A suite node, and a state in which it has ended.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FailedNodeJson {
    /// Its type, such as `BeforeSuite`.
    pub node: String,
    /// Its own text, which only reporting nodes have.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// How it ended.
    pub state: SpecState,
}

/// A session: one Ginkgo run on one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SessionJson {
    /// The session's number.
    pub session: u32,
    /// The cluster's name.
    pub cluster: String,
    /// Whether the session was lost; absent while it is open.
    pub lost: Option<bool>,
    /// How many reports in `report.json` are from this session. Reports are in session order. Absent in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reports: Option<usize>,
    /// In a merged run, the number of the job that had this session. Absent in merges before 0.9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<usize>,
}

/// An attempt to run a group (one spec, or an Ordered container) that was lost, for example because its worker stopped
/// responding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LostAttemptJson {
    /// The attempt's ID, such as `t0g12#1` (target 0, group 12, attempt 1).
    pub attempt: String,
    /// The group's selected specs, by full text.
    pub specs: Vec<String>,
    /// The assigned process, such as `s0p3` (session 0, process 3).
    pub process: String,
    /// The worker of the attempt's process.
    pub worker: String,
    /// The cluster's name.
    pub cluster: Option<String>,
    /// Why the attempt was lost.
    pub cause: String,
    /// The spec results reported before the attempt was lost. A failure among them always becomes the spec's result.
    /// Other results are used only if no further attempt was made.
    pub reported: Vec<SpecStateJson>,
    /// Whether no further attempt was made.
    #[serde(rename = "final")]
    pub last: bool,
}

/// The objects deleted from one cluster.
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
    /// The cluster's name.
    pub cluster: String,
    /// How the process failed.
    pub reason: String,
    /// The tail of the process's output outside of specs and suite nodes.
    pub output: String,
}

/// A worker that was refused for a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RefusedWorkerJson {
    /// The worker's ID.
    pub worker: String,
    /// The cluster's name.
    pub cluster: String,
    /// Why the worker was refused, and what to do.
    pub reason: String,
}

/// Output of a suite process that was not kept. The reports of its specs are complete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CutOutputJson {
    /// The process, such as `s0p3`.
    pub process: String,
    /// The cluster's name.
    pub cluster: String,
    /// How many bytes were dropped.
    pub bytes: u64,
    /// Why the output was dropped.
    pub reason: String,
}

/// Why a `run.json` cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunJsonError {
    /// The file is not valid JSON, or a key is missing.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// The file has an unsupported format version.
    #[error("expected format {RUN_JSON_FORMAT}, found {found}")]
    Format {
        /// The file's format version.
        found: u32,
    },
    /// A target's directory would lie outside of the run's.
    #[error("the directory {dir:?} of a target is not a plain name")]
    Directory {
        /// The directory that the file names.
        dir: String,
    },
}

impl RunJsonError {
    /// Advice for the user.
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

impl RunJson {
    /// The summary of a run of which only the id and the start are known.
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
        let summary = sentences::read(bytes).map_err(|error| {
            // A different format version may have different keys. If that is why parsing failed, report the version
            // instead of the JSON error.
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

        match summary.targets.iter().find(|target| !is_single_path_component(&target.dir)) {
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
            target.cause = Some(HaltCause::Stopped);
        }
        self.verdict = self.targets.iter().filter_map(|target| target.verdict).max();
        self.resumable = true;
        self
    }

    /// Whether a cancellation or a stop may have interrupted specs. Such specs are not failures.
    pub fn is_cancelled_or_unfinished(&self) -> bool {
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

impl SpecStateJson {
    /// Whether the spec has timed out or was lost, so that no stop or cancel explains its failure.
    pub(crate) fn has_own_cause(&self) -> bool {
        self.cause.as_deref().is_some_and(|cause| !is_forced_stop(cause))
    }
}

impl LostAttemptJson {
    /// The spec that has failed during an outage of its cluster, and the message of its failure.
    pub fn excused_failure(&self) -> Option<(&str, &str)> {
        self.reported
            .iter()
            .find_map(|report| Some((report.spec.as_str(), report.cause.as_deref()?)))
    }
}

impl TargetJson {
    /// Whether its suite is known to have a `TestMain` that may fail.
    pub fn may_fail_in_test_main(&self) -> bool {
        self.suite.as_ref().is_some_and(|suite| suite.may_fail_in_test_main == Some(true))
    }

    /// The specs that have ended as lost, each with its last attempt. The other steps of their containers have their
    /// own endings.
    pub fn lost_specs(&self) -> impl Iterator<Item = (&str, &LostAttemptJson)> {
        let with_cause = self
            .failures
            .iter()
            .filter(|failure| failure.state == SpecState::Interrupted && failure.has_own_cause());
        let with_cause: BTreeSet<_> = with_cause.map(|failure| &failure.spec).collect();
        let attempts = self.lost_attempts.iter().filter(|lost| lost.last);
        let specs = attempts.flat_map(|lost| lost.specs.iter().map(move |spec| (spec, lost)));
        specs.filter_map(move |(spec, lost)| {
            // Steps may have the same text.
            let reports = lost
                .reported
                .iter()
                .filter(|reported| reported.spec == *spec && reported.cause.is_none())
                .count();
            let lacks_report = reports < lost.specs.iter().filter(|other| *other == spec).count();
            (with_cause.contains(spec) && lacks_report).then_some((spec.as_str(), lost))
        })
    }

    /// A warning if the target ran on several clusters. The CNCF may reject such results even if they meet its rules.
    pub fn multi_cluster_warning(&self) -> Option<String> {
        let cluster_count =
            self.sessions.iter().map(|session| &session.cluster).collect::<BTreeSet<_>>().len();
        (cluster_count > 1).then(|| {
            let text = format!(
                "target {} ran on {cluster_count} clusters, and no such submission is known to have been accepted by \
                 the CNCF",
                self.name
            );
            with_hint(text, "a run on one cluster, without shards, is the safe choice")
        })
    }

    /// When the target ended, else when it started, in seconds since 1970.
    pub fn time(&self) -> i64 {
        self.ended.or(self.started).map_or(0, |time| time.to_unix().0)
    }
}

/// Converts a Go time to a [`Timestamp`].
pub fn timestamp_from_go(time: &GoTime) -> Timestamp {
    let (seconds, nanos) = time.to_unix();
    Timestamp(seconds.saturating_mul(1_000_000_000).saturating_add(i64::from(nanos)))
}

impl RunJson {
    /// The time of the last resume, if the target had started and not ended by then.
    pub(crate) fn resume_during(&self, target: &TargetJson) -> Option<GoTime> {
        let resumed = *self.resumed.last()?;
        let had_started =
            target.started.is_some_and(|started| started.cmp_instant(&resumed).is_lt());
        let had_ended = target.ended.is_some_and(|ended| ended.cmp_instant(&resumed).is_le());
        (had_started && !had_ended).then_some(resumed)
    }

    /// Whether this is a run of `--repeat`.
    pub fn is_repeated(&self) -> bool {
        is_repeat_mode(self.mode.as_ref())
    }

    /// Whether the run is a rerun or a `--repeat`, which only investigate failures. Histories and merges omit such
    /// runs.
    pub fn is_rerun_or_repeat(&self) -> bool {
        self.rerun_of.is_some() || self.is_repeated()
    }

    /// Splits a target's name into the name that the user gave it and its `--repeat` round.
    pub fn target_round<'a>(&self, target: &'a TargetJson) -> Round<'a> {
        Round::parse(self.mode.as_ref(), &target.name)
    }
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

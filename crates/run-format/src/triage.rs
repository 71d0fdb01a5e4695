//! `triage.json`: whether a run's failures reproduce, which were known failures, and other problems in the run's
//! reports. This file and `run.json` decide whether the job passes; see [`Conclusion`](crate::Conclusion).
//!
//! A *round* is one repetition of its specs. The *notes file* is the user's list of known failures.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;

use serde::de::{Error as _, IgnoredAny};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

use crate::problem::Problem;

/// The name of the file in the directory of a run.
pub const TRIAGE_JSON: &str = "triage.json";

/// The version of the file.
pub const TRIAGE_FORMAT: u32 = 1;

/// The run's subdirectory for the logs and evidence of specs that also failed in isolation. The name cannot collide
/// with a target's directory.
pub const ISOLATED_RETRY_DIRECTORY: &str = "_confirm";

/// Maximum length of [`KnownFailureComparison::job_failure_reasons`].
pub(crate) const MAX_FAILURE_REASONS: usize = 10_000;

/// The analysis of a run's failures.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Triage {
    /// The failed specs, with their results when retried in isolation.
    #[serde(rename = "alone")]
    pub isolated_retries: Vec<PassFailTally>,
    /// All specs of a repeated run, the highest rate of failure first.
    pub repeated: Vec<PassFailTally>,
    /// The comparison with the user's known failures, if there is a notes file that lists them.
    #[serde(rename = "notes")]
    pub known_failures: Option<KnownFailureComparison>,
    /// Reasons why the job does not pass that are not in `run.json`.
    #[serde(default)]
    pub problems: Vec<Problem>,
    /// The targets for which it is unknown whether Go's `TestMain` passed, because a known failure, a stop, or a lost
    /// process obscured the suite's exit status.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub test_main_unchecked: BTreeSet<String>,
    /// Skipped specs that could not be tried on one of their target's clusters.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skips_unchecked: Vec<UncheckedSkips>,
    /// For a rerun: how many of the specs that had failed it leaves out, because of `--spec` or a filter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_rerun: Option<NonZeroUsize>,
}

/// A spec that skips itself on one of a target's clusters is normally tried on the others. This counts the specs that
/// could not be tried on one particular cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UncheckedSkips {
    /// The target's name, without its `--repeat` round.
    pub target: String,
    /// The cluster's name.
    pub cluster: String,
    /// The number of such specs.
    pub specs: usize,
}

/// How often a spec has passed and failed in a target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PassFailTally {
    /// The target's name, without a round.
    pub target: String,
    /// The spec's full text.
    pub spec: String,
    /// The result in words, such as `fails alone, 3 of 3`.
    pub finding: String,
    /// How often the spec passed.
    pub passed: usize,
    /// The rounds in which the spec failed.
    pub failures: Vec<FailedRound>,
}

/// One failure of a spec that ran several times.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedRound {
    /// The round, from 1.
    pub round: u32,
    /// The beginning of the failure's message.
    pub message: String,
    /// The directory with the log and the evidence, relative to the run.
    pub dir: String,
}

/// A run's failures, compared with the known failures in the user's notes file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KnownFailureComparison {
    /// Whether the job passes although the run has failed.
    pub only_known_failures: bool,
    /// Why the job fails even with known failures excluded.
    #[serde(deserialize_with = "reasons")]
    #[serde(rename = "notCovered")]
    pub job_failure_reasons: Vec<String>,
    /// The failed specs that the notes file lists.
    #[serde(rename = "known")]
    pub matched: Vec<KnownFailureSpec>,
    /// The notes file's entries whose specs all passed. `spec` is one example for each entry.
    pub passing: Vec<KnownFailureSpec>,
    /// The notes file's entries that match no spec in the suite. `spec` holds the entry's text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmatched: Vec<KnownFailureSpec>,
}

/// A spec, and its entry in the notes file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFailureSpec {
    /// The target's name, without a round.
    pub target: String,
    /// The spec's full text.
    pub spec: String,
    /// The entry's line, from 1.
    pub line: usize,
    /// The comment above the entry.
    pub reason: String,
}

/// A section of the triage, as the terminal, the HTML report, and the CI job summary show it.
#[derive(Debug)]
pub struct TriageSection<'a> {
    /// The heading.
    pub title: String,
    /// The specs.
    pub rows: Vec<TriageRow<'a>>,
    /// Sentences that follow the specs.
    pub remarks: Vec<String>,
}

/// A spec in a [`TriageSection`].
#[derive(Debug)]
pub struct TriageRow<'a> {
    /// The finding, such as a failure rate or a line number.
    pub finding: String,
    /// The spec, with its target if the run has several.
    pub subject: String,
    /// The reason given for a known failure; may be empty.
    pub reason: &'a str,
    /// The failures behind the finding.
    pub failures: &'a [FailedRound],
}

/// Deserializes the job's failure reasons. Counts them before allocating, because a damaged file could exhaust memory:
/// an empty `String` takes eight times as many bytes as its JSON.
fn reasons<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<String>, D::Error> {
    let raw = Box::<RawValue>::deserialize(input)?;
    let entries: Vec<IgnoredAny> = serde_json::from_str(raw.get()).map_err(D::Error::custom)?;
    if entries.len() > MAX_FAILURE_REASONS {
        return Err(D::Error::custom(format!("expected at most {MAX_FAILURE_REASONS} reasons")));
    }
    serde_json::from_str(raw.get()).map_err(D::Error::custom)
}

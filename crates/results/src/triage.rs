//! `triage.json`: whether the failures of a run repeat, which of them were known, and what else its reports show. With
//! `run.json`, these are the facts of a [`Conclusion`](crate::Conclusion).

use std::collections::BTreeSet;

use serde::de::{Error as _, IgnoredAny};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

use crate::problem::Problem;

/// The name of the file in the directory of a run.
pub const TRIAGE_JSON: &str = "triage.json";

/// The version of the file.
pub const TRIAGE_FORMAT: u32 = 1;

/// The folder of a run with the logs and evidence of specs that failed alone. No target has such a name.
pub const CONFIRM_DIRECTORY: &str = "_confirm";

/// The most sentences under `notCovered`.
pub(crate) const MAX_FAILURE_REASONS: usize = 10_000;

/// What is known about the failures of a run, beside its results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Triage {
    /// The failed specs, and how each fared alone.
    pub alone: Vec<PassFailTally>,
    /// All specs of a repeated run, the highest rate of failure first.
    pub repeated: Vec<PassFailTally>,
    /// What the user's notes say, if there are any.
    pub notes: Option<KnownFailureComparison>,
    /// What keeps the job from passing, and is not in `run.json`.
    #[serde(default)]
    pub problems: Vec<Problem>,
    /// The targets in which a known failure, a stop, or a lost process may hide a failure of `TestMain`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub test_main_unchecked: BTreeSet<String>,
    /// The skips that count although a cluster could not be asked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skips_unchecked: Vec<UncheckedSkips>,
}

/// Specs that count as skipped, and that one cluster of their target has not tried.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UncheckedSkips {
    /// The target's name, without a round.
    pub target: String,
    /// The cluster's name.
    pub cluster: String,
    /// How many specs.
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
    /// Each time that it failed.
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

/// The failures of a run, compared with the user's notes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KnownFailureComparison {
    /// Whether the job passes although the run has failed.
    pub only_known_failures: bool,
    /// Why the job fails in spite of the notes.
    #[serde(deserialize_with = "reasons")]
    pub not_covered: Vec<String>,
    /// The failures that a note covers.
    pub known: Vec<KnownFailureSpec>,
    /// The notes whose specs have all passed, each with one of its specs.
    pub passing: Vec<KnownFailureSpec>,
    /// The notes that name no spec of the suite, each with its own text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmatched: Vec<KnownFailureSpec>,
}

/// A spec, and the note about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFailureSpec {
    /// The target's name, without a round.
    pub target: String,
    /// The spec's full text.
    pub spec: String,
    /// The note's line, from 1.
    pub line: usize,
    /// The comment above the note.
    pub reason: String,
}

/// A part of the triage in words, which the terminal, the page, and the summary of a job all show.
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
    /// What was found.
    pub finding: String,
    /// The spec, with its target if the run has several.
    pub subject: String,
    /// The reason of a note; may be empty.
    pub reason: &'a str,
    /// The failures behind the finding.
    pub failures: &'a [FailedRound],
}

/// Counts before it reads: an empty sentence takes eight times as much memory as in the file.
fn reasons<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<String>, D::Error> {
    let raw = Box::<RawValue>::deserialize(input)?;
    let entries: Vec<IgnoredAny> = serde_json::from_str(raw.get()).map_err(D::Error::custom)?;
    if entries.len() > MAX_FAILURE_REASONS {
        return Err(D::Error::custom(format!("expected at most {MAX_FAILURE_REASONS} reasons")));
    }
    serde_json::from_str(raw.get()).map_err(D::Error::custom)
}

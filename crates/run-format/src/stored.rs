//! Reads facts that `run.json` and `triage.json` store only as sentences. These sentences must not change.

use std::collections::BTreeSet;

use multibeam_model::idle_waits;
use multibeam_model::outcome::{NotRunCause, Verdict};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::problem::{Problem, ProblemKind};
use crate::remark::{Remark, RemarkKind};
use crate::run_json::{RunJson, STOPPED_CAUSE};
use crate::triage::KnownFailureComparison;

// The words by which each `RemarkKind` is recognized. Releases have differed in the words around them.
pub(crate) const NOT_REQUESTED: &str = "does not ask for a certified run";
pub(crate) const ONLY_PLUGINS: &str = "only plugins ran";
pub(crate) const SHARD: &str = "it is only shard";
pub(crate) const REQUIRED_TESTS_UNKNOWN: &str =
    "the required tests of its release are not known, so its suite's own list counts";

/// Reads a sentence that does not start with the name of a target.
impl From<String> for Remark {
    fn from(text: String) -> Self {
        let verdicts = [Verdict::Failed, Verdict::Incomplete, Verdict::Environment].map(Some);
        let is_verdict = |verdict| Self::not_passed(verdict).text == text;
        let kind = match text.as_str() {
            ONLY_PLUGINS => RemarkKind::OnlyPlugins,
            text if text.contains(NOT_REQUESTED) => RemarkKind::NotRequested,
            text if text.ends_with(idle_waits::NOT_CERTIFIABLE) => RemarkKind::IdleWaits,
            text if text.starts_with(SHARD) => RemarkKind::Shard,
            text if text.starts_with(REQUIRED_TESTS_UNKNOWN) => RemarkKind::RequiredTestsUnknown,
            _ if is_verdict(None) || verdicts.into_iter().any(is_verdict) => RemarkKind::NotPassed,
            _ => RemarkKind::Other,
        };
        Self { target: None, kind, text }
    }
}

/// Also finds the target of each remark, whose name is stored in front of the sentence.
impl<'de> Deserialize<'de> for RunJson {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut run = Self::deserialize(deserializer)?;
        let names = BTreeSet::from_iter(run.targets.iter().map(|target| target.name.as_str()));
        for remark in run.not_certifiable.iter_mut().chain(&mut run.notes) {
            let line = &remark.text;
            if let Some((at, _)) =
                line.rmatch_indices(": ").find(|(at, _)| names.contains(&line[..*at]))
            {
                *remark = Remark::from(line[at + 2..].to_owned()).about(&line[..at]);
            }
        }
        Ok(run)
    }
}

impl Serialize for RunJson {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

/// Parses a target's `cause` into a [`NotRunCause`], which does not distinguish a stop from a cancellation.
pub(crate) fn parse_cause(text: &str) -> NotRunCause {
    if text == STOPPED_CAUSE { NotRunCause::Cancelled } else { NotRunCause::of_text(text) }
}

/// Whether the `cause` of a target in a run that version 0.7 or older has merged says that one of its CI jobs was
/// stopped. Later versions give such a target no end time.
pub(crate) fn mentions_stop(cause: &str) -> bool {
    cause.contains("the run was stopped")
}

/// Whether a failure's `cause` is what version 0.7 or older wrote for a forced cancel. Later versions write no cause.
pub(crate) fn is_forced_stop(cause: &str) -> bool {
    cause == "the run was stopped by force"
}

/// The problems in an older `triage.json`, which stores them only as messages.
pub fn legacy_problems(comparison: Option<&KnownFailureComparison>) -> Vec<Problem> {
    let messages = comparison.iter().flat_map(|comparison| &comparison.job_failure_reasons);
    messages.map(|reason| Problem::new(ProblemKind::LegacyMessage).with_subject(reason)).collect()
}

//! The wording of test states and of the CI gate's verdicts, shared by all output formats of the test history
//! (`multibeam grid`).

use std::collections::BTreeSet;
use std::fmt;

use jiff::Timestamp;
use multibeam_html::document::Phrase;
use multibeam_model::judgement::Evidence;
use multibeam_run_format::cause::Cause;

use crate::digest::RerunDigest;
use crate::new_failures::NewFailureGroup;

pub use multibeam_compare::show::words::format_times;
use multibeam_text::count;
use multibeam_text::{join_with_and, plural};

use crate::digest::{Change, Digest, TestClassification, TestDigest};
use crate::gate_report::GateReport;
use crate::series::Status;

/// The caption of the lines that accept the gate's failures.
pub const KNOWN_LINES_CAPTION: &str =
    "to accept these failures, add these lines to the file of known failures";

/// A time in UTC: `2026-12-24 02:00`.
pub fn format_date_time(nanos: i64) -> String {
    let time = Timestamp::from_nanosecond(i128::from(nanos)).unwrap_or_default();
    time.strftime("%Y-%m-%d %H:%M").to_string()
}

impl Digest {
    /// The word for the failures that fail the gate, with a space before it. It is empty if one failure was enough.
    pub(crate) fn consistently(&self) -> &'static str {
        let mut failing =
            self.tests(TestClassification::Failing).chain(self.tests(TestClassification::Old));
        let is_repeated = failing.all(|(_, test)| test.failures >= self.failure_threshold);
        if is_repeated && self.failure_threshold > 1 { " consistently" } else { "" }
    }
}

/// Ends a sentence about some tests with the known causes among them: `; cause: DNS does not answer`. A cause that only
/// some of them have gets its count. Without `tests`, the sentence is about all tests of the groups.
pub(crate) fn with_causes<'a>(
    sentence: Phrase,
    groups: impl Iterator<Item = &'a NewFailureGroup>,
    tests: &[String],
) -> Phrase {
    let names: BTreeSet<_> = tests.iter().collect();
    let titles: Vec<_> = groups
        .filter_map(|group| {
            let title = &group.cause.as_ref()?.title;
            match group.tests.iter().filter(|test| tests.is_empty() || names.contains(test)).count()
            {
                0 => None,
                number if number == tests.len() => Some(title.clone()),
                number => Some(format!("{title} ({})", count(number, "test"))),
            }
        })
        .collect();
    if titles.is_empty() {
        return sentence;
    }
    sentence
        .and(format!("; {}: ", plural(titles.len(), "cause", "causes")))
        .quote(titles.join("; "))
}

/// The cause of a failure with its proof and advice, and then its message.
pub(crate) fn describe_failure(cause: Option<&Cause>, message: &str) -> String {
    let Some(cause) = cause else { return message.to_owned() };
    let proof: String = cause.proof.iter().map(|line| format!("proof: {line}\n")).collect();
    format!("cause: {}\n{proof}what to do: {}\n{message}", cause.headline(), cause.advice)
}

/// Describes the rerun of a target's failed specs.
pub fn describe_rerun(RerunDigest { run, passed, failed, incomplete }: &RerunDigest) -> String {
    let gap = if *incomplete { ", but it is incomplete" } else { "" };
    format!(
        "rerun {run}: {passed} passed, {failed} failed{gap}. Only a whole run changes the verdict"
    )
}

impl GateReport {
    /// The gate's verdict as a sentence without a period.
    pub fn verdict_sentence(&self) -> String {
        self.verdict_phrase().text()
    }

    pub(crate) fn verdict_phrase(&self) -> Phrase {
        match (self.digest.verdict.worst(), self.blockers.first()) {
            (Evidence::Good, _) => Phrase::words(
                "no test fails consistently or has stopped running, except for known ones",
            ),
            (Evidence::Failure, _) => self.describe_failures(),
            (_, first) => Phrase::words("the newest runs are inconclusive (")
                .quote(first.map_or("there are no results".to_owned(), |first| {
                    format!("{}: {}", first.target, first.message)
                }))
                .and(")"),
        }
    }

    fn describe_failures(&self) -> Phrase {
        let new: BTreeSet<_> =
            self.digest.tests(TestClassification::Failing).map(|(_, test)| test.id()).collect();
        let old: BTreeSet<_> = self.old_failures().into_iter().map(|(_, test)| test.id()).collect();
        let stopped: BTreeSet<_> =
            self.coverage_losses().flat_map(|group| &group.specs).map(|spec| &spec.spec).collect();
        let started = format!("started failing{}", self.digest.consistently());
        let parts = [
            (new.len(), "test", started.as_str()),
            (old.len(), "test", "failed since the first run"),
            (stopped.len(), "spec", "stopped running"),
        ];
        let parts = parts.into_iter().filter(|part| part.0 > 0).map(|(number, noun, what)| {
            format!("{} {} {what}", count(number, noun), plural(number, "has", "have"))
        });
        let failing: Vec<_> = new.union(&old).map(|(name, _)| (*name).to_owned()).collect();
        let sentence = Phrase::words(join_with_and(&parts.collect::<Vec<_>>()));
        if failing.is_empty() {
            return sentence;
        }
        with_causes(sentence, self.digest.causes.iter(), &failing)
    }
}

/// Describes a test's recent results.
pub(crate) fn describe_test(digest: &TestDigest) -> String {
    let since = digest.since.as_deref().unwrap_or_default();
    match digest.kind {
        TestClassification::Failing => {
            format!("failed {} since {since}", format_times(digest.failures))
        }
        TestClassification::New if digest.failures == 1 => {
            format!("failed in {since} for the first time")
        }
        TestClassification::New => {
            format!("failed {} since {since}, not before", format_times(digest.failures))
        }
        TestClassification::Flaky => {
            format!("flaky: failed {} of {} times", digest.failures, digest.results)
        }
        TestClassification::Old => {
            format!("failed {}, since the first run", format_times(digest.failures))
        }
        TestClassification::Known => match digest.reason.as_deref() {
            None | Some("") => "known".to_owned(),
            Some(reason) => format!("known: {reason}"),
        },
        TestClassification::Mended => format!("passes since {since}"),
    }
}

/// Describes a change between two runs.
pub fn describe_change(change: &Change) -> String {
    let value = |value: &Option<String>| value.clone().unwrap_or_else(|| "none".to_owned());
    format!("{}: {} → {}", change.what, value(&change.before), value(&change.now))
}

/// The heading for tests of a kind.
pub fn heading(kind: TestClassification) -> &'static str {
    match kind {
        TestClassification::Failing => "Regressions",
        TestClassification::New => "Failing, but not often enough to be consistent",
        TestClassification::Flaky => "Flaky",
        TestClassification::Old => "Failing since the first run",
        TestClassification::Known => "Known failures",
        TestClassification::Mended => "Fixed",
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Broken => "broken",
            Self::Stale => "stale",
            Self::Failing => "failing",
            Self::Flaky => "flaky",
            Self::Passing => "passing",
            Self::Unknown => "unknown",
        })
    }
}

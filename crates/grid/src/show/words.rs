//! The wording of test states and of the CI gate's verdicts, shared by all output formats of the test history
//! (`multibeam grid`).

use std::collections::BTreeSet;
use std::fmt;

use jiff::Timestamp;
pub use multibeam_compare::show::words::format_times;
use multibeam_text::count;
use multibeam_text::{join_with_and, plural};

use crate::digest::{Change, Digest, TestClassification, TestDigest, Verdict};
use crate::gate_report::GateReport;
use crate::series::Status;

/// A time in UTC: `2026-12-24 02:00`.
pub fn format_date_time(nanos: i64) -> String {
    let time = Timestamp::from_nanosecond(i128::from(nanos)).unwrap_or_default();
    time.strftime("%Y-%m-%d %H:%M").to_string()
}

/// The verdict as a sentence without a period, based only on the digest: the summary of each target's newest runs.
pub fn verdict(digest: &Digest) -> String {
    let failing = digest.tests(TestClassification::Failing);
    let mut tests: Vec<&str> = failing.map(|(_, entry)| entry.test.as_str()).collect();
    tests.sort_unstable();
    tests.dedup();
    match (digest.verdict, tests.len()) {
        (Verdict::Failed, 1) => "1 test has started failing consistently".to_owned(),
        (Verdict::Failed, tests) => format!("{tests} tests have started failing consistently"),
        (Verdict::Passed, _) => "no test has started failing consistently".to_owned(),
        (Verdict::Unknown, _) => {
            let explanation = digest.verdict_targets().find_map(|target| {
                let reason = target.unclear.as_ref()?;
                Some(format!("{}: {reason}", target.name))
            });
            let explanation = explanation.unwrap_or_else(|| "there are no results".to_owned());
            format!("the newest runs are inconclusive ({explanation})")
        }
    }
}

impl GateReport {
    /// The gate's verdict as a sentence without a period. Unlike [`verdict`], it includes what fails only a strict
    /// gate: tests that have always failed, and specs that stopped running.
    pub fn verdict_sentence(&self) -> String {
        if self.is_strict() && self.digest.verdict == Verdict::Passed {
            return "no test fails consistently or has stopped running, except for known ones"
                .to_owned();
        }
        if let Some(first) = self.blockers.first().filter(|first| first.verdict == Verdict::Unknown)
        {
            return format!(
                "the newest runs are inconclusive ({}: {})",
                first.target, first.message
            );
        }
        let old_failure_count =
            BTreeSet::from_iter(self.old_failures().into_iter().map(|(_, test)| &test.test)).len();
        let stopped_specs =
            self.coverage_losses().flat_map(|group| &group.specs).map(|spec| &spec.spec);
        let stopped_specs = BTreeSet::from_iter(stopped_specs).len();
        let includes_digest_verdict = old_failure_count + stopped_specs == 0
            || self.digest.tests(TestClassification::Failing).next().is_some();
        let has = |number| plural(number, "has", "have");
        let parts = [
            includes_digest_verdict.then(|| verdict(&self.digest)),
            (old_failure_count > 0).then(|| {
                format!(
                    "{} {} failed since the first run",
                    count(old_failure_count, "test"),
                    has(old_failure_count)
                )
            }),
            (stopped_specs > 0).then(|| {
                format!("{} {} stopped running", count(stopped_specs, "spec"), has(stopped_specs))
            }),
        ];
        join_with_and(&Vec::from_iter(parts.into_iter().flatten()))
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
            format!("failed {} of {} times", digest.failures, digest.results)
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

//! Distinguishes consistent failures from flakes, using only a test's result history: [`counted_results`] selects the
//! results that count, and [`classify_history`] classifies them.

use serde::Serialize;

use crate::outcome::Outcome;

/// The thresholds for classifying tests and targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TrendThresholds {
    /// How many consecutive failures make a failure consistent.
    pub failures: usize,
    /// How many consecutive passes show that a consistent failure is fixed.
    pub passes: usize,
    /// How many of the newest runs decide the status of a target.
    pub recent: usize,
    /// After how many hours without a new run a target is stale.
    pub stale_hours: u32,
}

impl Default for TrendThresholds {
    fn default() -> Self {
        Self { failures: 3, passes: 1, recent: 10, stale_hours: 8 * 24 }
    }
}

/// A test result that counts towards a trend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CountedResult {
    /// It passed.
    Passed,
    /// It passed after failed attempts. This counts toward neither a streak of failures nor a streak of passes.
    Retried,
    /// It failed.
    Failed,
}

/// The status of a test in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TestObservation {
    /// It has this result.
    Result(CountedResult),
    /// It was skipped or interrupted.
    Skipped,
    /// The run does not list the test.
    Absent,
    /// The run says nothing about the test: the run is unreadable, or it is incomplete and does not list the test.
    Unknown,
}

/// The classification of a test's history. Results are identified by their index, oldest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trend {
    /// It fails consistently.
    Steady {
        /// The first failure.
        first: usize,
        /// How often it has failed since then.
        failures: usize,
    },
    /// It is newly failing, but not yet often enough to be consistent.
    New {
        /// The number of consecutive failures.
        failures: usize,
    },
    /// It fails now and then.
    Flaky,
    /// It passes after a consistent failure.
    Fixed {
        /// The first pass.
        first: usize,
    },
    /// It passes.
    Passing,
}

/// A trend, and how often the test is flaky.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrendAssessment {
    /// The trend.
    pub trend: Trend,
    /// How often it failed or needed retries, excluding consistent failures.
    pub flakes: usize,
    /// How many results it has, excluding consistent failures.
    pub results: usize,
}

impl From<Option<&Outcome>> for TestObservation {
    fn from(outcome: Option<&Outcome>) -> Self {
        match outcome {
            Some(Outcome::Passed) => Self::Result(CountedResult::Passed),
            Some(Outcome::Flaked) => Self::Result(CountedResult::Retried),
            Some(Outcome::Failed { .. }) => Self::Result(CountedResult::Failed),
            Some(Outcome::Skipped(_) | Outcome::Interrupted) => Self::Skipped,
            None => Self::Absent,
        }
    }
}

/// The results that count, each with the index of its run. `runs` has, oldest first, the test's status in each run, and
/// the number of tests that passed in that run.
///
/// An absent test normally was not selected, and has no result. But some tools list a test only when it fails. That is
/// assumed if the test never appears except as failed, and is absent from a later full-size run. Its absence from any
/// full-size run then counts as a pass. A run is full-size if it has at least 90% as many passed tests as the smallest
/// run in which the test failed.
pub fn counted_results(runs: &[(TestObservation, usize)]) -> Vec<(usize, CountedResult)> {
    let failed = TestObservation::Result(CountedResult::Failed);
    let only_fails = runs.iter().all(|(observation, _)| {
        [failed, TestObservation::Absent, TestObservation::Unknown].contains(observation)
    });
    let first_failure = if only_fails {
        runs.iter().position(|(observation, _)| *observation == failed)
    } else {
        None
    };
    let usual_size = first_failure
        .and_then(|_| runs.iter().filter(|run| run.0 == failed).map(|run| run.1).min());
    let is_absent_from_full_run = |(observation, size): &(TestObservation, usize)| {
        *observation == TestObservation::Absent
            && usual_size.is_some_and(|usual_size| size * 10 >= usual_size * 9)
    };
    let is_listed_only_on_failure = first_failure
        .is_some_and(|first_failure| runs[first_failure..].iter().any(is_absent_from_full_run));
    let result = |(at, run): (usize, &(TestObservation, usize))| match run.0 {
        TestObservation::Result(result) => Some((at, result)),
        _ => (is_listed_only_on_failure && is_absent_from_full_run(run))
            .then_some((at, CountedResult::Passed)),
    };
    runs.iter().enumerate().filter_map(result).collect()
}

/// Classifies a test from its results, oldest first. `first_recent` is the index of the first result that counts as
/// recent.
pub fn classify_history(
    history: &[CountedResult],
    first_recent: usize,
    thresholds: &TrendThresholds,
) -> TrendAssessment {
    let outages = outages(history, thresholds);
    let is_outside_outages =
        |at: usize| outages.iter().all(|outage| at < outage.first || at >= outage.end);
    let outside_outages = || history.iter().enumerate().filter(|(at, _)| is_outside_outages(*at));
    let flaky = || outside_outages().filter(|(_, result)| **result != CountedResult::Passed);
    let flakes = flaky().count();
    let results = outside_outages().count();
    let trailing_failures =
        history.iter().rev().take_while(|result| **result == CountedResult::Failed).count();
    let trend = match outages.last() {
        Some(&Outage { first, end }) if end == history.len() => Trend::Steady {
            first,
            failures: history[first..]
                .iter()
                .filter(|result| **result == CountedResult::Failed)
                .count(),
        },
        None if trailing_failures > 0 && flakes == trailing_failures => {
            Trend::New { failures: trailing_failures }
        }
        _ if trailing_failures > 0 || flaky().any(|(at, _)| at >= first_recent) => Trend::Flaky,
        Some(outage) if outage.end >= first_recent => Trend::Fixed { first: outage.end },
        _ => Trend::Passing,
    };
    TrendAssessment { trend, flakes, results }
}

/// A period of consistent failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Outage {
    /// The index of its first failure.
    first: usize,
    /// The index of the first of the passes that ended it, or the number of results if it is ongoing.
    end: usize,
}

/// All periods of consistent failure in `history`, which is ordered oldest first.
fn outages(history: &[CountedResult], thresholds: &TrendThresholds) -> Vec<Outage> {
    let mut periods: Vec<Outage> = Vec::new();
    let mut failures = 0;
    let mut passes = 0;
    let mut is_ongoing = false;
    for (at, result) in history.iter().enumerate() {
        (failures, passes) = match result {
            CountedResult::Passed => (0, passes + 1),
            CountedResult::Retried => (0, 0),
            CountedResult::Failed => (failures + 1, 0),
        };
        if !is_ongoing && failures >= thresholds.failures.max(1) {
            is_ongoing = true;
            periods.push(Outage { first: at + 1 - failures, end: history.len() });
        } else if is_ongoing && passes >= thresholds.passes.max(1) {
            is_ongoing = false;
            if let Some(outage) = periods.last_mut() {
                outage.end = at + 1 - passes;
            }
        }
    }
    periods
}

/// Whether so many of a run's results are failures that they point to the cluster rather than the tests: more than half
/// of at least ten.
pub fn is_broken(failures: usize, results: usize) -> bool {
    results >= 10 && failures > results / 2
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn marks(letters: &str) -> Vec<CountedResult> {
        let mark = |letter| match letter {
            'P' => CountedResult::Passed,
            'R' => CountedResult::Retried,
            _ => CountedResult::Failed,
        };
        letters.chars().map(mark).collect()
    }

    fn outage_ranges(letters: &str, failures: usize, passes: usize) -> Vec<(usize, usize)> {
        let rules = TrendThresholds { failures, passes, ..TrendThresholds::default() };
        outages(&marks(letters), &rules).iter().map(|outage| (outage.first, outage.end)).collect()
    }

    #[test]
    fn an_outage_starts_after_consecutive_failures_and_ends_after_consecutive_passes() {
        for (letters, failures, passes, expected) in [
            ("", 3, 1, &[][..]),
            ("PFFPFF", 3, 1, &[]),
            ("PFFF", 3, 1, &[(1, 4)]),
            ("PFFFP", 3, 1, &[(1, 4)]),
            ("FFFPFFPFFF", 3, 1, &[(0, 3), (7, 10)]),
            // One pass does not end the outage, so the later failures belong to it.
            ("FFFPFPP", 3, 2, &[(0, 5)]),
            ("FFFPFP", 3, 2, &[(0, 6)]),
            // A retry counts neither as a failure nor as a pass.
            ("FFRF", 3, 1, &[]),
            ("FFFRF", 3, 1, &[(0, 5)]),
            ("FFFPRP", 3, 2, &[(0, 6)]),
            ("PF", 1, 1, &[(1, 2)]),
            ("PF", 0, 0, &[(1, 2)]),
        ] {
            assert_eq!(
                outage_ranges(letters, failures, passes),
                expected,
                "{letters} {failures} {passes}"
            );
        }
    }

    #[test]
    fn absence_is_a_pass_only_for_tests_that_are_listed_only_on_failure() {
        // `-` is absent from a run of the usual size, `.` from a small one.
        let counted = |letters: &str| {
            let observation = letters.chars().map(|letter| match letter {
                '-' => (TestObservation::Absent, 100),
                '.' => (TestObservation::Absent, 3),
                'S' => (TestObservation::Skipped, 100),
                other => (TestObservation::Result(marks(&other.to_string())[0]), 100),
            });
            Vec::from_iter(
                super::counted_results(&Vec::from_iter(observation))
                    .into_iter()
                    .map(|(_, mark)| mark),
            )
        };
        for (letters, expected) in
            [("-F-F", "PFPF"), ("--F", "F"), ("F.F", "FF"), ("PF-F", "PFF"), ("SF-F", "FF")]
        {
            assert_eq!(counted(letters), marks(expected), "{letters}");
        }
    }

    /// A naive reference implementation: there are enough consecutive failures, not followed by enough consecutive
    /// passes.
    fn has_ongoing_outage(marks: &[CountedResult], failures: usize, passes: usize) -> bool {
        let all_are = |part: &[CountedResult], expected| part.iter().all(|mark| *mark == expected);
        (0..=marks.len().saturating_sub(failures)).any(|from| {
            let (row, after) = marks[from..].split_at(failures.min(marks.len() - from));
            row.len() == failures
                && all_are(row, CountedResult::Failed)
                && !after.windows(passes).any(|part| all_are(part, CountedResult::Passed))
        })
    }

    proptest! {
        #[test]
        fn outages_match_the_reference_implementation(
            letters in "[PPFFR]{0,24}", failures in 1usize..5, passes in 1usize..4
        ) {
            let actual = outage_ranges(&letters, failures, passes);
            let open = actual.last().is_some_and(|(_, end)| *end == letters.len());
            prop_assert_eq!(open, has_ongoing_outage(&marks(&letters), failures, passes));
            for (first, end) in actual {
                prop_assert!(first + failures <= end);
                prop_assert!(letters[first..].starts_with(&"F".repeat(failures)));
            }
        }
    }
}

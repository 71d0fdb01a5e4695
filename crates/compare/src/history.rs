//! Classifies a spec's failures against earlier runs as new, consistent, flaky, or fixed.

use multibeam_reader::trend::{
    CountedResult, TestObservation, Trend, TrendThresholds, classify_history, counted_results,
};
use serde::Serialize;

/// How the outcome of a spec in a target compares with its outcomes in earlier runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename = "Steadiness", rename_all = "camelCase", tag = "kind")]
pub enum FailureTrend {
    /// The spec fails intermittently, or passed only on retry.
    Flaky {
        /// How often it failed, including this run.
        failed: usize,
        /// How many results there are.
        results: usize,
        /// How often it passed only on retry.
        retried: usize,
    },
    /// The spec is newly failing, but not yet often enough to count as consistent.
    New {
        /// In how many earlier runs it passed.
        passed: usize,
    },
    /// The spec fails consistently, but used to pass.
    Since {
        /// The first run in which it failed.
        run: String,
        /// In how many runs it failed, including this one.
        failed: usize,
    },
    /// The spec has failed consistently since its first result.
    Steady {
        /// In how many runs it failed, including this one.
        failed: usize,
    },
    /// The spec fails, and no earlier run has a result.
    Unknown,
    /// The spec is fixed: it passes after failing consistently.
    Mended {
        /// In how many earlier runs it failed.
        failed: usize,
    },
}

/// The result of a spec in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SpecRunResult<'a> {
    /// The run's id.
    pub(crate) run: &'a str,
    pub(crate) outcome: TestObservation,
    /// How many specs passed in the run.
    pub(crate) passed: usize,
}

/// Classifies a spec's results in a target by the same rules as `multibeam grid`. `runs` is sorted oldest first, and
/// ends with the current run. Returns `None` if the spec simply passes.
pub(crate) fn classify_trend(runs: &[SpecRunResult<'_>]) -> Option<FailureTrend> {
    let outcomes: Vec<_> = runs.iter().map(|run| (run.outcome, run.passed)).collect();
    let (run_indices, history): (Vec<usize>, Vec<CountedResult>) =
        counted_results(&outcomes).into_iter().unzip();
    let count = |expected| history.iter().filter(|result| **result == expected).count();
    let failed = count(CountedResult::Failed);
    let thresholds = TrendThresholds::default();
    let first_recent = run_indices.partition_point(|index| index + thresholds.recent < runs.len());
    Some(match classify_history(&history, first_recent, &thresholds).trend {
        Trend::Passing => return None,
        Trend::Flaky => FailureTrend::Flaky {
            failed,
            results: history.len(),
            retried: count(CountedResult::Retried),
        },
        Trend::New { .. } if history.len() == 1 => FailureTrend::Unknown,
        Trend::New { failures } => FailureTrend::New { passed: history.len() - failures },
        Trend::Steady { first: 0, failures } => FailureTrend::Steady { failed: failures },
        Trend::Steady { first, failures } => {
            FailureTrend::Since { run: runs[run_indices[first]].run.to_owned(), failed: failures }
        }
        Trend::Fixed { .. } => FailureTrend::Mended { failed },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `P` passed, `F` failed, `R` passed after failed attempts.
    fn trend_of(results: &str) -> Option<FailureTrend> {
        let names: Vec<String> = (1..=results.len()).map(|n| format!("r{n}")).collect();
        let results = names.iter().zip(results.chars()).map(|(run, letter)| SpecRunResult {
            run,
            outcome: match letter {
                'P' => TestObservation::Result(CountedResult::Passed),
                'R' => TestObservation::Result(CountedResult::Retried),
                'F' => TestObservation::Result(CountedResult::Failed),
                _ => TestObservation::Absent,
            },
            passed: 5,
        });
        classify_trend(&results.collect::<Vec<_>>())
    }

    #[test]
    fn three_failures_in_a_row_are_consistent() {
        assert_eq!(trend_of(""), None);
        assert_eq!(trend_of("PPP"), None);
        assert_eq!(trend_of("F"), Some(FailureTrend::Unknown));
        assert_eq!(trend_of("PPF"), Some(FailureTrend::New { passed: 2 }));
        assert_eq!(trend_of("FFF"), Some(FailureTrend::Steady { failed: 3 }));
        let since = FailureTrend::Since { run: "r4".to_owned(), failed: 3 };
        assert_eq!(trend_of("PFPFFF"), Some(since));
        assert_eq!(trend_of("PPFF"), Some(FailureTrend::New { passed: 2 }));
        assert_eq!(trend_of("FFFP"), Some(FailureTrend::Mended { failed: 3 }));
        let flaky =
            |failed, results, retried| Some(FailureTrend::Flaky { failed, results, retried });
        assert_eq!(trend_of("PFPF"), flaky(2, 4, 0));
        assert_eq!(trend_of("PFP"), flaky(1, 3, 0));
        assert_eq!(trend_of("F-F-F"), flaky(3, 5, 0));
        assert_eq!(trend_of("R"), flaky(0, 1, 1));
        assert_eq!(trend_of("RF"), flaky(1, 2, 1));
    }
}

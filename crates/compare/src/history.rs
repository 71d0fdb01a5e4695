//! Compares failures with earlier runs: they can be new, steady, or flaky.

use multibeam_reader::trend::{Mark, Rules, Seen, Trend, judge, marks};
use serde::Serialize;

/// How the outcome of a spec in a target compares with its outcomes in earlier runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase", tag = "kind")]
pub enum Steadiness {
    /// It fails now and then, or passed only after failed attempts.
    Flaky {
        /// How often it failed, including this run.
        failed: usize,
        /// How many results there are.
        results: usize,
        /// How often it passed only after failed attempts.
        retried: usize,
    },
    /// It fails, and has not before, but not often enough to be consistent.
    New {
        /// In how many earlier runs it passed.
        passed: usize,
    },
    /// It fails consistently, but has not always.
    Since {
        /// The first run in which it failed.
        run: String,
        /// In how many runs it failed, including this one.
        failed: usize,
    },
    /// It fails consistently since the first run.
    Steady {
        /// In how many runs it failed, including this one.
        failed: usize,
    },
    /// It fails, and no earlier run has a result.
    Unknown,
    /// It passes after a steady failure.
    Mended {
        /// In how many earlier runs it failed.
        failed: usize,
    },
}

/// A spec in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Past<'a> {
    /// The run.
    pub(crate) run: &'a str,
    /// What it says about the spec.
    pub(crate) seen: Seen,
    /// How many specs passed in it.
    pub(crate) passed: usize,
}

impl Steadiness {
    /// Whether the spec is flaky, so that its outcome says little about the target.
    #[must_use]
    pub fn is_flaky(&self) -> bool {
        matches!(self, Self::Flaky { .. })
    }
}

/// Judges a spec in a target as a grid does: the oldest run comes first, and the current one last. Returns `None` if
/// it just passes.
pub(crate) fn steadiness(runs: &[Past<'_>]) -> Option<Steadiness> {
    let seen = Vec::from_iter(runs.iter().map(|run| (run.seen, run.passed)));
    let (places, marks): (Vec<usize>, Vec<Mark>) = marks(&seen).into_iter().unzip();
    let count = |wanted| marks.iter().filter(|mark| **mark == wanted).count();
    let (failed, rules) = (count(Mark::Failed), Rules::default());
    let recent = places.partition_point(|at| at + rules.recent < runs.len());
    Some(match judge(&marks, recent, &rules).trend {
        Trend::Passing => return None,
        Trend::Flaky => {
            Steadiness::Flaky { failed, results: marks.len(), retried: count(Mark::Retried) }
        }
        Trend::New { .. } if marks.len() == 1 => Steadiness::Unknown,
        Trend::New { failures } => Steadiness::New { passed: marks.len() - failures },
        Trend::Steady { first: 0, failures } => Steadiness::Steady { failed: failures },
        Trend::Steady { first, failures } => {
            Steadiness::Since { run: runs[places[first]].run.to_owned(), failed: failures }
        }
        Trend::Fixed { .. } => Steadiness::Mended { failed },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `P` passed, `F` failed, `R` passed after failed attempts.
    fn of(results: &str) -> Option<Steadiness> {
        let names: Vec<String> = (1..=results.len()).map(|n| format!("r{n}")).collect();
        let results = names.iter().zip(results.chars()).map(|(run, letter)| Past {
            run,
            seen: match letter {
                'P' => Seen::Result(Mark::Passed),
                'R' => Seen::Result(Mark::Retried),
                'F' => Seen::Result(Mark::Failed),
                _ => Seen::Absent,
            },
            passed: 5,
        });
        steadiness(&results.collect::<Vec<_>>())
    }

    #[test]
    fn three_failures_in_a_row_are_steady() {
        assert_eq!(of(""), None);
        assert_eq!(of("PPP"), None);
        assert_eq!(of("F"), Some(Steadiness::Unknown));
        assert_eq!(of("PPF"), Some(Steadiness::New { passed: 2 }));
        assert_eq!(of("FFF"), Some(Steadiness::Steady { failed: 3 }));
        let since = Steadiness::Since { run: "r4".to_owned(), failed: 3 };
        assert_eq!(of("PFPFFF"), Some(since));
        assert_eq!(of("PPFF"), Some(Steadiness::New { passed: 2 }));
        assert_eq!(of("FFFP"), Some(Steadiness::Mended { failed: 3 }));
        let flaky = |failed, results, retried| Some(Steadiness::Flaky { failed, results, retried });
        assert_eq!(of("PFPF"), flaky(2, 4, 0));
        assert_eq!(of("PFP"), flaky(1, 3, 0));
        assert_eq!(of("F-F-F"), flaky(3, 5, 0));
        assert_eq!(of("R"), flaky(0, 1, 1));
        assert_eq!(of("RF"), flaky(1, 2, 1));
    }
}

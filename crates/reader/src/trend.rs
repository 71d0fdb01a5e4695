//! Tells steady failures from flakes, by the results of a test alone: [`marks`] picks the results that count,
//! and [`judge`] says what they mean.

use serde::Serialize;

use crate::outcome::Outcome;

/// The numbers that decide what is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Rules {
    /// After how many failures in a row a failure is steady.
    pub failures: usize,
    /// After how many passes in a row it is fixed.
    pub passes: usize,
    /// How many of the newest runs decide the status of a target.
    pub recent: usize,
    /// After how many hours without a new run a target is stale.
    pub stale_hours: u32,
}

impl Default for Rules {
    fn default() -> Self {
        Self { failures: 3, passes: 1, recent: 10, stale_hours: 8 * 24 }
    }
}

/// A result that counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// It passed.
    Passed,
    /// It passed after failed attempts. This neither continues a failure nor ends it.
    Retried,
    /// It failed.
    Failed,
}

/// What a run says about a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seen {
    /// It has this result.
    Result(Mark),
    /// It was skipped or interrupted.
    Skipped,
    /// The run does not have it.
    Absent,
    /// The run says nothing: it is broken, or it is incomplete and lacks the test.
    Unknown,
}

/// What the results of a test say. Results are named by their index, the oldest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trend {
    /// It fails consistently.
    Steady {
        /// The first failure.
        first: usize,
        /// How often it has failed since then.
        failures: usize,
    },
    /// It fails, and has not before, but not often enough to be consistent.
    New {
        /// How often in a row.
        failures: usize,
    },
    /// It fails now and then.
    Flaky,
    /// It passes after a steady failure.
    Fixed {
        /// The first pass.
        first: usize,
    },
    /// It passes.
    Passing,
}

/// A trend, and how often the test is flaky.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Judgement {
    /// The trend.
    pub trend: Trend,
    /// How often it failed or needed further attempts, apart from steady failures.
    pub flakes: usize,
    /// How many results it has, apart from steady failures.
    pub results: usize,
}

impl From<Option<&Outcome>> for Seen {
    fn from(outcome: Option<&Outcome>) -> Self {
        match outcome {
            Some(Outcome::Passed) => Self::Result(Mark::Passed),
            Some(Outcome::Flaked) => Self::Result(Mark::Retried),
            Some(Outcome::Failed { .. }) => Self::Result(Mark::Failed),
            Some(Outcome::Skipped | Outcome::Interrupted) => Self::Skipped,
            None => Self::Absent,
        }
    }
}

/// The results that count, each with the index of its run. `runs` has what each run says about the test, and how many
/// tests passed in it. The oldest comes first.
///
/// Some tools list a test only when it fails. So if a test is never listed otherwise, and a later run of about the same
/// size lacks it, it has passed in all such runs. Any other test that a run lacks was not selected there.
#[must_use]
pub fn marks(runs: &[(Seen, usize)]) -> Vec<(usize, Mark)> {
    let failed = Seen::Result(Mark::Failed);
    let only_fails =
        runs.iter().all(|(seen, _)| [failed, Seen::Absent, Seen::Unknown].contains(seen));
    let first = runs.iter().position(|(seen, _)| *seen == failed).filter(|_| only_fails);
    let usual =
        first.and_then(|_| runs.iter().filter(|run| run.0 == failed).map(|run| run.1).min());
    let is_pass = |(seen, size): &(Seen, usize)| {
        *seen == Seen::Absent && usual.is_some_and(|usual| size * 10 >= usual * 9)
    };
    let hides_passes = first.is_some_and(|first| runs[first..].iter().any(is_pass));
    let mark = |(at, run): (usize, &(Seen, usize))| match run.0 {
        Seen::Result(mark) => Some((at, mark)),
        _ => (hides_passes && is_pass(run)).then_some((at, Mark::Passed)),
    };
    runs.iter().enumerate().filter_map(mark).collect()
}

/// Judges the results of a test, the oldest of which comes first. Those from index `recent` on are recent.
#[must_use]
pub fn judge(marks: &[Mark], recent: usize, rules: &Rules) -> Judgement {
    let outages = outages(marks, rules);
    let is_apart = |at: usize| outages.iter().all(|outage| at < outage.first || at >= outage.end);
    let apart = || marks.iter().enumerate().filter(|(at, _)| is_apart(*at));
    let flaky = || apart().filter(|(_, mark)| **mark != Mark::Passed);
    let (flakes, results) = (flaky().count(), apart().count());
    let last_failures = marks.iter().rev().take_while(|mark| **mark == Mark::Failed).count();
    let trend = match outages.last() {
        Some(&Outage { first, end }) if end == marks.len() => Trend::Steady {
            first,
            failures: marks[first..].iter().filter(|mark| **mark == Mark::Failed).count(),
        },
        None if last_failures > 0 && flakes == last_failures => {
            Trend::New { failures: last_failures }
        }
        _ if last_failures > 0 || flaky().any(|(at, _)| at >= recent) => Trend::Flaky,
        Some(outage) if outage.end >= recent => Trend::Fixed { first: outage.end },
        _ => Trend::Passing,
    };
    Judgement { trend, flakes, results }
}

/// A steady failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Outage {
    /// Its first failure.
    first: usize,
    /// The first of the passes that ended it; the number of results while it lasts.
    end: usize,
}

/// All steady failures in these results, the oldest of which comes first.
fn outages(marks: &[Mark], rules: &Rules) -> Vec<Outage> {
    let mut found: Vec<Outage> = Vec::new();
    let (mut failures, mut passes) = (0, 0);
    let mut lasts = false;
    for (at, mark) in marks.iter().enumerate() {
        (failures, passes) = match mark {
            Mark::Passed => (0, passes + 1),
            Mark::Retried => (0, 0),
            Mark::Failed => (failures + 1, 0),
        };
        if !lasts && failures >= rules.failures.max(1) {
            lasts = true;
            found.push(Outage { first: at + 1 - failures, end: marks.len() });
        } else if lasts && passes >= rules.passes.max(1) {
            lasts = false;
            if let Some(outage) = found.last_mut() {
                outage.end = at + 1 - passes;
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn marks(letters: &str) -> Vec<Mark> {
        let mark = |letter| match letter {
            'P' => Mark::Passed,
            'R' => Mark::Retried,
            _ => Mark::Failed,
        };
        letters.chars().map(mark).collect()
    }

    fn of(letters: &str, failures: usize, passes: usize) -> Vec<(usize, usize)> {
        let rules = Rules { failures, passes, ..Rules::default() };
        outages(&marks(letters), &rules).iter().map(|outage| (outage.first, outage.end)).collect()
    }

    #[test]
    fn a_failure_is_steady_after_some_in_a_row_until_passes_in_a_row() {
        for (letters, failures, passes, expected) in [
            ("", 3, 1, &[][..]),
            ("PFFPFF", 3, 1, &[]),
            ("PFFF", 3, 1, &[(1, 4)]),
            ("PFFFP", 3, 1, &[(1, 4)]),
            ("FFFPFFPFFF", 3, 1, &[(0, 3), (7, 10)]),
            // One pass does not mend it, and the failures after it belong to it.
            ("FFFPFPP", 3, 2, &[(0, 5)]),
            ("FFFPFP", 3, 2, &[(0, 6)]),
            // A retry says nothing.
            ("FFRF", 3, 1, &[]),
            ("FFFRF", 3, 1, &[(0, 5)]),
            ("FFFPRP", 3, 2, &[(0, 6)]),
            ("PF", 1, 1, &[(1, 2)]),
            ("PF", 0, 0, &[(1, 2)]),
        ] {
            assert_eq!(of(letters, failures, passes), expected, "{letters} {failures} {passes}");
        }
    }

    #[test]
    fn only_a_test_that_is_listed_only_when_it_fails_passes_where_it_is_absent() {
        // `-` is absent from a run of the usual size, `.` from a small one.
        let counted = |letters: &str| {
            let seen = letters.chars().map(|letter| match letter {
                '-' => (Seen::Absent, 100),
                '.' => (Seen::Absent, 3),
                'S' => (Seen::Skipped, 100),
                other => (Seen::Result(marks(&other.to_string())[0]), 100),
            });
            Vec::from_iter(super::marks(&Vec::from_iter(seen)).into_iter().map(|(_, mark)| mark))
        };
        for (letters, expected) in
            [("-F-F", "PFPF"), ("--F", "F"), ("F.F", "FF"), ("PF-F", "PFF"), ("SF-F", "FF")]
        {
            assert_eq!(counted(letters), marks(expected), "{letters}");
        }
    }

    /// Whether a failure is steady at the end, as one would say it: somewhere there are enough failures in a
    /// row, and nowhere after them enough passes in a row.
    fn lasts(marks: &[Mark], failures: usize, passes: usize) -> bool {
        let are = |part: &[Mark], wanted| part.iter().all(|mark| *mark == wanted);
        (0..=marks.len().saturating_sub(failures)).any(|from| {
            let (row, after) = marks[from..].split_at(failures.min(marks.len() - from));
            row.len() == failures
                && are(row, Mark::Failed)
                && !after.windows(passes).any(|part| are(part, Mark::Passed))
        })
    }

    proptest! {
        #[test]
        fn the_rule_is_the_one_that_people_say(
            letters in "[PPFFR]{0,24}", failures in 1usize..5, passes in 1usize..4
        ) {
            let found = of(&letters, failures, passes);
            let open = found.last().is_some_and(|(_, end)| *end == letters.len());
            prop_assert_eq!(open, lasts(&marks(&letters), failures, passes));
            for (first, end) in found {
                prop_assert!(first + failures <= end);
                prop_assert!(letters[first..].starts_with(&"F".repeat(failures)));
            }
        }
    }
}

//! Orders test runs chronologically.
//!
//! The start time in a run's files decides. A run without one is ordered among its target's runs by the number or date
//! in its name. The directory's modification time is the last resort, because copying changes it.

use crate::model::Run;
use std::collections::BTreeMap;

use multibeam_model::Timestamp;

use crate::layout::is_commit;
use crate::time;

/// The information that is used to order a run of a target.
#[derive(Clone, Copy, Debug)]
pub struct RunSortInput<'a> {
    /// The name of the target.
    pub target: &'a str,
    /// The name of the run.
    pub run: &'a str,
    /// The start time in its files.
    pub started: Option<Timestamp>,
    /// The modification time of its directory.
    pub written: Option<Timestamp>,
}

/// The time by which a run is sorted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunSortTime {
    /// When it started, or a time that puts it in the right order.
    pub time: Timestamp,
    /// Whether the order relies only on the directory's modification time.
    pub is_guess: bool,
}

/// Assigns a sort time to each run. A run without a start time gets an estimate, which is then adjusted to lie after
/// the lower-numbered runs of its target, and before the higher-numbered ones.
pub fn assign_sort_times(inputs: &[RunSortInput<'_>]) -> Vec<RunSortTime> {
    let initial_time = |input: &RunSortInput<'_>| {
        // Ignore a date in the name that is well after the modification time.
        let is_past = |at: &Timestamp| {
            input.written.is_none_or(|modified_at| at.0 - time::TIME_ZONE_TOLERANCE < modified_at.0)
        };
        let start_time = input.started.or_else(|| time::parse_from_name(input.run).filter(is_past));
        let is_guess = start_time.is_none() && numbers(input.run).is_empty();
        RunSortTime { time: start_time.or(input.written).unwrap_or(Timestamp(0)), is_guess }
    };
    let mut sort_times: Vec<RunSortTime> = inputs.iter().map(initial_time).collect();
    // Group the runs by target and by how many numbers their names contain, because a date cannot be compared with a
    // build number.
    let mut comparable_runs: BTreeMap<(&str, usize), Vec<_>> = BTreeMap::new();
    for (at, input) in inputs.iter().enumerate() {
        let numbers = numbers(input.run);
        if !numbers.is_empty() {
            let runs = comparable_runs.entry((input.target, numbers.len())).or_default();
            runs.push((numbers, sort_times[at].time.0, at));
        }
    }
    for mut runs in comparable_runs.into_values() {
        runs.sort();
        let mut latest_preceding = i64::MIN;
        let mut earliest_following = i64::MAX;
        for &(.., at) in &runs {
            if inputs[at].started.is_none() {
                sort_times[at].time.0 =
                    sort_times[at].time.0.max(latest_preceding.saturating_add(1));
            }
            latest_preceding = latest_preceding.max(sort_times[at].time.0);
        }
        for &(.., at) in runs.iter().rev() {
            if inputs[at].started.is_none() {
                sort_times[at].time.0 =
                    sort_times[at].time.0.min(earliest_following.saturating_sub(1));
            }
            earliest_following = earliest_following.min(sort_times[at].time.0);
        }
    }
    sort_times
}

/// The sort key of a run, oldest first: its time in nanoseconds, and then its name. Numbers in names are compared
/// numerically, so `run-9` sorts before `run-10`.
pub fn sort_key(time: i64, run: &str) -> impl Ord + '_ {
    (time, numbers(run), run)
}

/// The numbers in the name of a run, such as `night-9`, `build9`, or `2026-12-21`. The digits of a commit hash do not
/// count.
fn numbers(run: &str) -> Vec<u64> {
    let number = |word: &str| word.trim_start_matches(char::is_alphabetic).parse().ok();
    let words = run.split(|c: char| c == 'T' || !c.is_alphanumeric());
    let words = words.map(|word| if is_commit(word) { None } else { number(word) });
    words.skip_while(Option::is_none).map_while(|number| number).collect()
}

/// Gives the runs that lack a start time their [sort time](assign_sort_times).
pub fn assign_start_times(runs: &mut [Run]) {
    let inputs: Vec<_> = runs
        .iter()
        .map(|run| RunSortInput {
            target: "",
            run: &run.name,
            started: run.started,
            written: run.written,
        })
        .collect();
    let times = assign_sort_times(&inputs);
    runs.iter_mut().zip(times).for_each(|(run, assigned)| run.started = Some(assigned.time));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sorts runs, given as name, start time, and modification time, and returns their names.
    fn sorted(runs: &[(&'static str, Option<i64>, i64)]) -> Vec<&'static str> {
        let slots = Vec::from_iter(runs.iter().map(|(run, started, written)| RunSortInput {
            target: "t",
            run,
            started: started.map(Timestamp),
            written: Some(Timestamp(*written)),
        }));
        let mut all =
            Vec::from_iter(assign_sort_times(&slots).into_iter().zip(runs.iter().map(|run| run.0)));
        all.sort_by_key(|(placed, run)| sort_key(placed.time.0, run));
        all.into_iter().map(|(_, run)| run).collect()
    }

    #[test]
    fn start_times_take_precedence_over_names_and_modification_times() {
        assert_eq!(sorted(&[("1", Some(20), 0), ("2", Some(10), 0)]), ["2", "1"]);
        assert_eq!(sorted(&[("10", Some(5), 0), ("9", Some(5), 0)]), ["9", "10"]);
        assert_eq!(
            sorted(&[("b10", None, 1), ("b11", None, 2), ("b9", None, 3)]),
            ["b9", "b10", "b11"]
        );
        let mixed = [("1", None, 900), ("2", None, 800), ("3", Some(50), 0), ("4", None, 7)];
        assert_eq!(sorted(&mixed), ["1", "2", "3", "4"]);
        assert_eq!(sorted(&[("abcde12", None, 2), ("abcde34", None, 1)]), ["abcde34", "abcde12"]);
    }
}

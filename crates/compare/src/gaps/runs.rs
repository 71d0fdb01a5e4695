//! Compares the runs that the reader gives, and finds their gaps.

use std::collections::BTreeMap;

use multibeam_reader::roster::{Excuse, Roster, list_left_out_failures};
use multibeam_reader::trend::Rules;
use multibeam_reader::{Run, TargetRun, comparable, order};

use super::{Gaps, Night, Part, Timeline, joined};
use crate::compare::{CompareError, Comparison, compare};
use crate::input::{Outcome, Target};

/// Compares the targets of runs, of which the first `earlier` ones are only history. `only` limits the labels that
/// can explain something.
///
/// # Errors
/// As [`compare`].
pub fn compare_runs(
    mut all: Vec<Run>,
    earlier: usize,
    only: Option<&[String]>,
) -> Result<(Comparison, Gaps), CompareError> {
    let earlier = earlier.min(all.len());
    let rosters = Vec::from_iter(all.iter().map(|run| {
        let of = |target: &TargetRun| (target.roster.clone(), target.is_whole());
        Vec::from_iter(run.targets.iter().filter(|_| !run.is_rerun).map(of))
    }));
    list_left_out_failures(&mut all[..earlier]);
    let all = comparable(all);
    let comparison = compare(&all[earlier..], &all[..earlier], only)?;
    let mut runs = Vec::from_iter(all.iter().zip(&rosters).enumerate());
    runs.sort_by_key(|(_, (run, _))| order::key(run.started, &run.id));
    let mut timelines: BTreeMap<&str, (bool, Timeline<'_>)> = BTreeMap::new();
    for (at, (run, rosters)) in runs {
        for (target, (roster, is_whole)) in run.targets.iter().zip(rosters) {
            // The only target of another tool's results is named after them.
            let key = if target.name == run.id { "" } else { &target.name };
            let new = || (false, Timeline { target: "", nights: Vec::new() });
            let (is_compared, timeline) = timelines.entry(key).or_insert_with(new);
            *is_compared |= at >= earlier;
            timeline.target = &target.name;
            timeline.nights.push(night(&run.id, target, roster, *is_whole));
        }
    }
    let compared = timelines
        .into_values()
        .filter_map(|(is_compared, timeline)| is_compared.then_some(timeline));
    let gaps = Gaps::new(&Vec::from_iter(compared), &Rules::default(), &|_, _| Vec::new());
    Ok((comparison, gaps))
}

fn night<'a>(run: &'a str, target: &'a Target, roster: &'a Roster, is_whole: bool) -> Night<'a> {
    let is_left_out = |name: &String| {
        !roster.selected.contains(name)
            && (roster.filtered.contains(name) || roster.pending.contains(name))
    };
    let tests = target
        .specs
        .iter()
        .filter(|(name, _)| !target.suite_nodes.contains(*name) && !is_left_out(name));
    let selected = tests.map(|(name, outcome)| {
        let part = match outcome {
            Outcome::Passed | Outcome::Flaked => Part::Passed,
            Outcome::Failed { .. } if roster.selected.contains(name) => Part::Failed,
            Outcome::Failed { .. } => Part::FailedUnlisted,
            Outcome::Interrupted => Part::Excused(Excuse::Unknown),
            Outcome::Skipped => Part::Excused(roster.excuse(name)),
        };
        (name.as_str(), part)
    });
    Night {
        run,
        selected: selected.collect(),
        filtered: joined(&roster.filtered).into(),
        pending: joined(&roster.pending).into(),
        filters: &roster.filters,
        is_whole,
        recorded: None,
        blockers: BTreeMap::new(),
    }
}

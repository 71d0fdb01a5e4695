//! Compares the targets (configurations under test) of several runs, and finds their coverage gaps: specs that have
//! stopped running, or run in no target.

use std::collections::BTreeMap;

use multibeam_reader::roster::{NoResultCause, SpecRoster};
use multibeam_reader::trend::TrendThresholds;
use multibeam_reader::{
    Run, TargetRun, into_run_outcomes, mark_unselected_failures_skipped, order,
};

use super::{CoverageGaps, RunCoverage, SelectedOutcome, TargetTimeline, pack_names};
use crate::compare::{CompareError, Comparison, compare};
use multibeam_reader::outcomes::{Outcome, Target};

/// Compares the targets of `all_runs`. The first `earlier_count` runs serve only as history. `allowed_labels` restricts
/// the target labels that may be used to explain failures.
///
/// # Errors
/// As [`compare`].
pub fn compare_runs(
    mut all_runs: Vec<Run>,
    earlier_count: usize,
    allowed_labels: Option<&[String]>,
) -> Result<(Comparison, CoverageGaps), CompareError> {
    let earlier_count = earlier_count.min(all_runs.len());
    let rosters = Vec::from_iter(all_runs.iter().map(|run| {
        let roster_of = |target: &TargetRun| (target.roster.clone(), target.is_complete());
        Vec::from_iter(run.targets.iter().filter(|_| !run.is_rerun).map(roster_of))
    }));
    mark_unselected_failures_skipped(&mut all_runs[..earlier_count]);
    let all_runs = into_run_outcomes(all_runs);
    let comparison =
        compare(&all_runs[earlier_count..], &all_runs[..earlier_count], allowed_labels)?;
    let mut runs = Vec::from_iter(all_runs.iter().zip(&rosters).enumerate());
    runs.sort_by_key(|(_, (run, _))| order::sort_key(run.started, &run.id));
    let mut timelines: BTreeMap<&str, (bool, TargetTimeline<'_>)> = BTreeMap::new();
    for (index, (run, rosters)) in runs {
        for (target, (roster, is_complete)) in run.targets.iter().zip(rosters) {
            // Results from another tool may have a single target that is named after its run. The empty key puts all
            // such targets on one timeline.
            let key = if target.name == run.id { "" } else { &target.name };
            let empty_timeline = || (false, TargetTimeline { target: "", runs: Vec::new() });
            let (is_compared, timeline) = timelines.entry(key).or_insert_with(empty_timeline);
            *is_compared |= index >= earlier_count;
            timeline.target = &target.name;
            timeline.runs.push(run_coverage(&run.id, target, roster, *is_complete));
        }
    }
    let compared = timelines
        .into_values()
        .filter_map(|(is_compared, timeline)| is_compared.then_some(timeline));
    let gaps =
        CoverageGaps::new(&Vec::from_iter(compared), &TrendThresholds::default(), &|_, _| {
            Vec::new()
        });
    Ok((comparison, gaps))
}

/// Combines a target's outcomes with its roster: the list of all specs of the suite, including those that did not run.
fn run_coverage<'a>(
    run: &'a str,
    target: &'a Target,
    roster: &'a SpecRoster,
    is_complete: bool,
) -> RunCoverage<'a> {
    let is_left_out = |name: &String| {
        !roster.selected.contains(name)
            && (roster.filtered.contains(name) || roster.pending.contains(name))
    };
    let tests = target
        .specs
        .iter()
        .filter(|(name, _)| !target.suite_nodes.contains(*name) && !is_left_out(name));
    let selected = tests.map(|(name, outcome)| {
        let status = match outcome {
            Outcome::Passed | Outcome::Flaked => SelectedOutcome::Passed,
            Outcome::Failed { .. } if roster.selected.contains(name) => SelectedOutcome::Failed,
            Outcome::Failed { .. } => SelectedOutcome::FailedOutsideRoster,
            Outcome::Interrupted => SelectedOutcome::NoResult(NoResultCause::Unknown),
            Outcome::Skipped => SelectedOutcome::NoResult(roster.no_result_cause(name)),
        };
        (name.as_str(), status)
    });
    RunCoverage {
        run,
        selected: selected.collect(),
        filtered: pack_names(&roster.filtered).into(),
        pending: pack_names(&roster.pending).into(),
        filters: &roster.filters,
        is_complete,
        metadata: None,
        blockers: BTreeMap::new(),
    }
}

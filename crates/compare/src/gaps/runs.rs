//! Compares the targets of several runs, and finds their coverage gaps: specs that have stopped running, or run in no
//! target.

use std::collections::BTreeMap;

use multibeam_reader::NoResultCause;
use multibeam_reader::trend::TrendThresholds;
use multibeam_reader::{Outcome, Run, TargetRun, TestRole, order};

use super::run_coverage::{RunCoverage, SelectedOutcome, pack_names};
use super::{CoverageGaps, TargetTimeline};
use crate::compare::{CompareError, Comparison, compare};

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
    order::assign_start_times(&mut all_runs);
    let comparison =
        compare(&all_runs[earlier_count..], &all_runs[..earlier_count], allowed_labels)?;
    let mut runs: Vec<_> = all_runs.iter().enumerate().filter(|(_, run)| !run.is_rerun).collect();
    runs.sort_by_key(|(_, run)| order::sort_key(run.started.unwrap_or_default().0, &run.id));
    let mut timelines: BTreeMap<&str, (bool, TargetTimeline<'_>)> = BTreeMap::new();
    for (index, run) in runs {
        for target in &run.targets {
            // Results from another tool may have a single target that is named after its run. The empty key puts all
            // such targets on one timeline.
            let key = if target.name == run.id { "" } else { &target.name };
            let empty_timeline = || (false, TargetTimeline { target: "", runs: Vec::new() });
            let (is_compared, timeline) = timelines.entry(key).or_insert_with(empty_timeline);
            *is_compared |= index >= earlier_count;
            timeline.target = &target.name;
            timeline.runs.push(run_coverage(&run.id, target));
        }
    }
    let compared: Vec<_> = timelines
        .into_values()
        .filter_map(|(is_compared, timeline)| is_compared.then_some(timeline))
        .collect();
    let gaps = CoverageGaps::new(&compared, &TrendThresholds::default(), &|_, _| Vec::new());
    Ok((comparison, gaps))
}

/// Which specs of a target ran. Of those with the same name, the worst outcome counts.
fn run_coverage<'a>(run: &'a str, target: &'a TargetRun) -> RunCoverage<'a> {
    let namesakes = target.tests.chunk_by(|a, b| a.name == b.name);
    let specs =
        namesakes.filter_map(|tests| tests.iter().max_by_key(|test| test.outcome.severity()));
    let selected = specs.filter(|test| test.role == TestRole::Test).map(|test| {
        let status = match &test.outcome {
            Outcome::Passed | Outcome::Flaked => SelectedOutcome::Passed,
            Outcome::Failed { .. } if test.is_listed => SelectedOutcome::Failed,
            Outcome::Failed { .. } => SelectedOutcome::FailedOutsideRoster,
            Outcome::Interrupted => SelectedOutcome::NoResult(NoResultCause::Unknown),
            Outcome::Skipped(cause) => SelectedOutcome::NoResult(cause.map(String::as_str)),
        };
        (test.name.as_str(), status)
    });
    RunCoverage {
        run,
        selected: selected.collect(),
        filtered: pack_names(&target.roster.filtered).into(),
        pending: pack_names(&target.roster.pending).into(),
        filters: &target.roster.filters,
        is_complete: target.is_complete(),
        report_count: target.report_count,
        metadata: None,
        blockers: BTreeMap::new(),
    }
}

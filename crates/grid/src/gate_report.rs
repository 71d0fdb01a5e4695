//! The complete report on a grid (the history of tests × runs): a summary of the newest runs, the specs that did not
//! run, and whether the CI gate passes.

mod verdict;

use crate::digest::RerunDigest;
use crate::results::Cell;
use crate::series::Series;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::gaps::{
    CoverageGaps, RunCoverage, SelectedOutcome, StoppedSpecGroup, TargetTimeline,
};
use multibeam_model::spec_text::matches_query;
use multibeam_reader::NoResultCause;

use crate::digest::{Digest, TargetDigest, TestClassification, TestDigest, changes_between_runs};
use crate::gate::GateBlocker;
use crate::grid::Grid;
use crate::history::{Histories, RunFileListing, build_target_histories};
use crate::notes::{KnownFailureNotes, TargetIdentity};
use crate::query::GridQuery;
use crate::renames::Renames;
use crate::results::{ColumnResults, ColumnStatus, Outcome, Results};

/// The findings of a grid, with a method for each output format.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct GateReport {
    /// The classification of the tests that ran, and the verdict.
    pub digest: Digest,
    /// The specs that did not run. Excludes stale targets, which have had no run for a long time.
    pub gaps: CoverageGaps,
    /// Why the gate does not pass. Failures come first.
    pub blockers: Vec<GateBlocker>,
    /// The targets that were removed from their run file.
    pub(crate) retired_targets: BTreeSet<String>,
}

impl GateReport {
    /// Builds the report for a grid. `results`, `query`, and `notes` (the known failures) must be the values that the
    /// grid was built from.
    pub fn new(
        grid: &Grid<'_>,
        results: &Results,
        query: &GridQuery,
        notes: &KnownFailureNotes,
    ) -> Self {
        let mut histories = build_target_histories(results, query);
        let is_unfiltered = query.targets.is_empty() && query.labels.is_empty();
        let mut inconclusive =
            if is_unfiltered { GateBlocker::find_never_run(&histories) } else { Vec::new() };
        histories.retain(|_, target| {
            target.runs.retain(|run| {
                run.column.end != ColumnStatus::Running
                    && query.series_name_for(&run.column).is_some()
            });
            !target.runs.is_empty()
        });
        let retired = histories
            .iter()
            .filter(|(_, target)| target.run_file_listing == RunFileListing::Retired);
        let retired: BTreeSet<_> = retired.map(|(name, _)| (*name).to_owned()).collect();
        inconclusive.extend(
            histories.values().filter_map(|target| GateBlocker::from_history(target, grid)),
        );
        let runs = histories.values().flat_map(|target| &target.runs);
        let has_several_names =
            runs.filter_map(|run| run.run_name.as_ref()).collect::<BTreeSet<_>>().len() > 1;
        let gaps = find_coverage_gaps(grid, results, histories, query, notes);
        let mut digest = Digest::from_grid(grid);
        for target in digest.targets.iter_mut().filter(|target| retired.contains(&target.name)) {
            target.unclear = Some("retired: the run file no longer has this target".to_owned());
        }
        for (series, target) in grid.series.iter().zip(&mut digest.targets) {
            target.rerun = newest_rerun(series, results, query);
        }
        // Changes are normally shown relative to the last run without failures. If specs stopped running but nothing
        // failed, that is the newest run itself, so use the last run that still ran those specs.
        let without_baseline = grid
            .series
            .iter()
            .zip(&mut digest.targets)
            .filter(|(_, target_digest)| target_digest.compared_with.is_none());
        for (series, target_digest) in without_baseline {
            let lost = gaps
                .stopped_specs_in(&series.name)
                .into_iter()
                .filter(|(group, _)| group.is_coverage_loss());
            let last_runs: BTreeSet<_> = lost.map(|(group, _)| &group.last_run).collect();
            let baseline =
                series.runs.iter().position(|header| last_runs.contains(&header.column.run));
            if let Some((baseline, newest)) = baseline.zip(series.newest_finished_index()) {
                target_digest.compared_with = Some(series.runs[baseline].column.run.clone());
                target_digest.changes = changes_between_runs(series, baseline, newest);
            }
        }
        Self { digest, gaps, blockers: Vec::new(), retired_targets: retired }
            .decide_verdict(inconclusive, has_several_names)
    }

    /// The lines that would accept all failures of the gate as known.
    pub fn known_lines(&self) -> Vec<&str> {
        let lines = self.blockers.iter().flat_map(|blocker| &blocker.known);
        let lines: BTreeSet<_> = lines.map(String::as_str).collect();
        lines.into_iter().collect()
    }

    /// The status of a target, in a word.
    pub fn target_status_label(&self, target: &TargetDigest) -> String {
        if self.retired_targets.contains(&target.name) {
            "retired".to_owned()
        } else {
            target.status.to_string()
        }
    }

    /// The specs that have stopped running and fail the gate.
    pub(crate) fn coverage_losses(&self) -> impl Iterator<Item = &StoppedSpecGroup> {
        self.gaps.stopped.iter().filter(|group| group.is_coverage_loss())
    }

    /// The tests that have failed since the oldest available run. A test that no longer runs counts as stopped instead.
    pub(crate) fn old_failures(&self) -> Vec<(&TargetDigest, &TestDigest)> {
        let mut stopped = BTreeMap::new();
        let old = self.digest.tests(TestClassification::Old).filter(|(target, test)| {
            let names = || {
                self.gaps
                    .stopped_specs_in(&target.name)
                    .into_iter()
                    .map(|(_, name)| name)
                    .collect::<BTreeSet<_>>()
            };
            !stopped.entry(&target.name).or_insert_with(names).contains(test.test.as_str())
        });
        old.collect()
    }

    /// How many specs that have stopped running in a target fail the gate.
    pub fn lost_spec_count(&self, target: &str) -> usize {
        self.gaps
            .stopped_specs_in(target)
            .iter()
            .filter(|(group, _)| group.is_coverage_loss())
            .count()
    }
}

/// Finds the specs that stopped running or never run. Each target is checked separately, even if the grid merges
/// targets by label, so a spec is reported even if another target still runs it.
fn find_coverage_gaps(
    grid: &Grid<'_>,
    results: &Results,
    mut targets: Histories<'_>,
    query: &GridQuery,
    notes: &KnownFailureNotes,
) -> CoverageGaps {
    targets.retain(|_, target| {
        target.run_file_listing != RunFileListing::Retired
            && !target.runs[0].column.is_stale(&grid.rules, grid.now)
    });
    let newest: Vec<_> = targets.values().map(|target| target.runs[0]).collect();
    let timelines = targets.iter().map(|(target, history)| TargetTimeline {
        target,
        runs: history
            .runs
            .iter()
            .rev()
            .map(|run| run_coverage(run, &history.renames, results))
            .collect(),
    });
    let find_notes = |index: usize, names: &[&str]| -> Vec<Option<String>> {
        let identity = TargetIdentity {
            target: &newest[index].column.target,
            labels: &newest[index].column.labels,
        };
        let test_notes =
            notes.notes_per_test(&names.iter().copied().collect(), &identity).into_iter();
        test_notes.map(|(note, _)| note.map(|note| note.reason.clone())).collect()
    };
    let timelines: Vec<_> = timelines.collect();
    let mut gaps = CoverageGaps::new(&timelines, &grid.rules, &find_notes);
    if let Some(text) = &query.text {
        gaps.retain(|name| matches_query(text, name));
    }
    gaps
}

/// Converts a stored run into the input for gap detection: which specs ran, and why the others did not.
fn run_coverage<'a>(
    run: &'a ColumnResults,
    renames: &Renames,
    results: &'a Results,
) -> RunCoverage<'a> {
    let name = |text| results.text(renames.newest_name(text));
    // Of specs with the same name, the worst result counts.
    let namesakes = run.cells.chunk_by(|a, b| a.test == b.test);
    let cells = namesakes.filter_map(|cells| cells.iter().max_by_key(|cell| cell.result()));
    let selected = cells.filter(|cell| !cell.is_suite_node).map(|cell| {
        let outcome = match &cell.outcome {
            Outcome::Passed | Outcome::Retried(_) => SelectedOutcome::Passed,
            Outcome::Failed(..) if cell.is_in_full_listing => SelectedOutcome::Failed,
            Outcome::Failed(..) => SelectedOutcome::FailedOutsideRoster,
            Outcome::Skipped(cause) => {
                SelectedOutcome::NoResult(cause.map(|text| results.text(*text)))
            }
            Outcome::Interrupted => SelectedOutcome::NoResult(NoResultCause::Unknown),
        };
        (name(cell.test), outcome)
    });
    let mut selected: Vec<_> = selected.collect();
    // Only a renamed spec is out of place.
    if !selected.is_sorted_by(|a, b| a.0 < b.0) {
        selected = BTreeMap::from_iter(selected).into_iter().collect();
    }
    RunCoverage {
        run: &run.column.run,
        selected,
        metadata: run.metadata.as_ref(),
        blockers: run
            .cells
            .iter()
            .filter_map(|cell| Some((name(cell.test), name(cell.blocker?))))
            .collect(),
        filtered: results.text(run.filtered).into(),
        pending: results.text(run.pending).into(),
        filters: &run.filters,
        report_count: run.report_count,
        is_complete: run.is_complete && !matches!(run.column.end, ColumnStatus::Incomplete(_)),
    }
}

/// The last finished rerun of a series' newest run, or of a rerun of that.
fn newest_rerun(series: &Series<'_>, results: &Results, query: &GridQuery) -> Option<RerunDigest> {
    let rerun_of = |run: &str| {
        let reruns = results.columns.iter().filter(|ColumnResults { column, rerun_of, .. }| {
            rerun_of.as_deref() == Some(run)
                && column.end != ColumnStatus::Running
                && query.series_name_for(column).as_ref() == Some(&series.name)
        });
        reruns.max_by_key(|rerun| rerun.column.started)
    };
    let first = rerun_of(&series.runs[series.newest_finished_index()?].column.run);
    let chain = std::iter::successors(first, |rerun| rerun_of(&rerun.column.run));
    let ColumnResults { column, cells, .. } = chain.take(results.len()).last()?;
    let has_passed = |cell: &&Cell| {
        !cell.is_suite_node && matches!(cell.outcome, Outcome::Passed | Outcome::Retried(_))
    };
    Some(RerunDigest {
        run: column.run.clone(),
        passed: cells.iter().filter(has_passed).count(),
        failed: cells.iter().filter(|cell| matches!(cell.outcome, Outcome::Failed(_))).count(),
        incomplete: matches!(column.end, ColumnStatus::Incomplete(_)),
    })
}

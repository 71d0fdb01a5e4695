//! Builds each target's run history from recorded metadata. Drops duplicate and superseded results, and detects
//! *retired* targets: those that were removed from the run file, the YAML that configures a run.
//!
//! A *column* holds the results of one target in one run. A *job* is one invocation of Multibeam, and `multibeam merge`
//! combines the results of several jobs into one run.

use multibeam_text::version::ClusterVersion;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::Timestamp;
use multibeam_reader::recorded::{MatrixScope, TargetRunMetadata};

use crate::notes::KnownFailureNotes;
use crate::query::GridQuery;
use crate::renames::{self, Renames};
use crate::results::{Column, ColumnResults, ColumnStatus, Results};

/// The histories of the selected targets, by target name.
pub(crate) type Histories<'a> = BTreeMap<&'a str, TargetRunHistory<'a>>;

/// The runs of a target.
pub(crate) struct TargetRunHistory<'a> {
    /// Sorted newest first.
    pub(crate) runs: Vec<&'a ColumnResults>,
    pub(crate) run_file_listing: RunFileListing,
    /// Whether it is named after the version of its cluster, which has been upgraded since.
    pub(crate) is_upgraded: bool,
    pub(crate) renames: Renames,
}

/// Whether the newest version of a target's run file still lists the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunFileListing {
    /// No later run used the same run file, so there is no newer version to check.
    Unknown,
    /// A later run of other targets still lists the target.
    Listed,
    /// The target was removed from the run file.
    Retired,
}

impl<'a> TargetRunHistory<'a> {
    /// The newest run that has ended.
    pub(crate) fn newest_finished_run(&self) -> Option<&'a ColumnResults> {
        self.runs.iter().copied().find(|run| run.column.end != ColumnStatus::Running)
    }
}

pub(crate) fn build_target_histories<'a>(results: &'a Results, query: &GridQuery) -> Histories<'a> {
    let job_times = JobTimes::new(results);
    let all_runs = deduplicated_columns(results, &job_times);
    let mut targets: BTreeMap<&str, Vec<&ColumnResults>> = BTreeMap::new();
    for run in all_runs.iter().filter(|run| query.matches(&run.column)) {
        targets.entry(&run.column.target).or_default().push(run);
    }
    let histories = targets.into_iter().map(|(name, runs)| {
        let listing =
            run_file_listing(runs[0], &all_runs, &job_times).unwrap_or(RunFileListing::Unknown);
        (
            name,
            TargetRunHistory {
                renames: renames::detect_renames(&runs, results),
                run_file_listing: listing,
                is_upgraded: is_upgraded(&runs[0].column, &all_runs),
                runs,
            },
        )
    });
    histories.collect()
}

/// The earliest recorded time of each job. Runs are ordered by these times, so that merging old jobs again does not
/// make their results look new.
struct JobTimes<'a>(BTreeMap<&'a String, Timestamp>);

impl<'a> JobTimes<'a> {
    fn new(results: &'a Results) -> Self {
        let mut all_runs: Vec<_> =
            results.history().filter_map(|run| run.metadata.as_ref()).collect();
        all_runs.sort_by_key(|run| Reverse(run.created));
        Self(
            all_runs
                .into_iter()
                .flat_map(|run| run.jobs.iter().map(|job| (job, run.created)))
                .collect(),
        )
    }

    /// The key that sorts runs oldest first: the time of the run's newest job, and then the time of the run itself.
    fn sort_key(&self, run: &TargetRunMetadata) -> (Timestamp, Timestamp) {
        (
            run.all_jobs
                .iter()
                .filter_map(|job| self.0.get(job).copied())
                .max()
                .unwrap_or(run.created),
            run.created,
        )
    }
}

/// All columns, newest first, without duplicates. A run that was found in several places is kept once. If a job appears
/// both by itself and in a later merge, only the merged column is kept.
fn deduplicated_columns<'a>(
    results: &'a Results,
    job_times: &JobTimes<'_>,
) -> Vec<&'a ColumnResults> {
    let mut all_runs: Vec<_> = results.history().collect();
    // Among copies of a run, prefer the complete one. Another copy may have been made before the run was resumed.
    all_runs.sort_by_key(|run| {
        Reverse(
            run.metadata.as_ref().map(|metadata| (job_times.sort_key(metadata), run.is_complete)),
        )
    });
    let mut seen_runs = BTreeSet::new();
    let mut counted_jobs = BTreeSet::new();
    let mut merged_jobs: BTreeMap<&str, BTreeSet<&String>> = BTreeMap::new();
    all_runs.retain(|&ColumnResults { column, metadata, .. }| {
        let target = column.target.as_str();
        let is_first =
            seen_runs.insert((&column.run, target, column.started.div_euclid(1_000_000_000)));
        let Some(TargetRunMetadata { jobs, all_jobs, scope, .. }) = metadata else {
            return is_first && !counted_jobs.contains(&(target, &column.run));
        };
        let is_replaced = if jobs.is_empty() {
            merged_jobs.get(target).is_some_and(|later| {
                all_jobs.is_empty() || all_jobs.iter().any(|job| later.contains(job))
            })
        } else {
            jobs.iter().any(|job| counted_jobs.contains(&(target, job)))
        };
        counted_jobs.extend(jobs.iter().map(|job| (target, job)));
        if *scope == MatrixScope::Merged {
            merged_jobs.entry(target).or_default().extend(all_jobs);
        }
        is_first && !is_replaced
    });
    all_runs.sort_by_cached_key(|run| Reverse(run.column.sort_key()));
    all_runs
}

/// Whether a later run has another patch of the release after which a target is named, or is the first with a newer
/// release. `newest` is the target's newest column.
fn is_upgraded(newest: &Column, all_runs: &[&ColumnResults]) -> bool {
    let release = |column: &Column| ClusterVersion::parse(&column.target).api_release();
    let Some(own) = release(newest) else { return false };
    let (later, earlier): (Vec<&Column>, Vec<_>) =
        all_runs.iter().map(|run| &run.column).partition(|column| column.started > newest.started);
    let known: BTreeSet<_> = earlier.into_iter().filter_map(release).collect();
    later
        .into_iter()
        .filter_map(release)
        .any(|next| next == own || next > own && !known.contains(&next))
}

/// Checks whether the latest use of a target's run file, after the target's `newest` run, still lists the target.
/// `None` if there is no such later use.
fn run_file_listing(
    newest: &ColumnResults,
    all_runs: &[&ColumnResults],
    job_times: &JobTimes<'_>,
) -> Option<RunFileListing> {
    let metadata = newest.metadata.as_ref()?;
    let old_file = metadata.run_file.as_ref()?;
    let newest_key = job_times.sort_key(metadata);
    let later = all_runs.iter().filter_map(|run| {
        let other = run.metadata.as_ref().filter(|other| job_times.sort_key(other) > newest_key)?;
        let new_file = other.run_file.as_ref().filter(|new_file| {
            (&new_file.name, &new_file.file) == (&old_file.name, &old_file.file)
        })?;
        // The same file name is not enough: CI jobs may each generate a run file of that name, with different targets.
        // Require a target in common.
        (!new_file.targets.is_disjoint(&old_file.targets))
            .then_some((job_times.sort_key(other), new_file))
    });
    let (_, file) = later.max_by_key(|(order, _)| *order)?;
    Some(if file.targets.contains(&newest.column.target) {
        RunFileListing::Listed
    } else {
        RunFileListing::Retired
    })
}

impl Results {
    /// For each target, the known failures of its newest run or merge.
    pub fn recorded_known_failures(&self) -> KnownFailureNotes {
        let newest: BTreeMap<_, _> = deduplicated_columns(self, &JobTimes::new(self))
            .into_iter()
            .rev()
            .map(|run| (&run.column.target, run.metadata.as_ref()))
            .collect();
        let mut notes = KnownFailureNotes::default();
        for (target, metadata) in newest {
            let text = metadata.and_then(|metadata| metadata.known_failures_text.as_deref());
            // The run already validated its known-failures file. If the recorded copy is corrupt, no failure counts as
            // known.
            notes.add_for_target(
                target,
                KnownFailureNotes::read(text.unwrap_or_default(), i64::MAX).unwrap_or_default(),
            );
        }
        notes
    }
}

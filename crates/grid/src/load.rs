//! Loads runs from disk into the test history, with one column per target and run. Cached results are reused for
//! unchanged files.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use multibeam_model::Timestamp;
use multibeam_reader::order::{self, RunSortInput};
use multibeam_reader::{
    IncompleteReason, ReadError, Run, RunLocation, RunLocationKind, Warning, recorded,
};

use crate::archived;
use crate::results::{CellOutcome, ColumnCopier, ColumnResults, ColumnStatus, Results};
use crate::stored::{FileFingerprint, ResultsCache};

/// Directories whose timestamps are closer than this were copied together, so their order is meaningless.
const COPY_WINDOW_NANOS: u64 = 60_000_000_000;

/// The output of [`load`].
#[derive(Debug)]
#[non_exhaustive]
pub struct LoadedResults {
    /// The results.
    pub results: Results,
    /// Warnings about input that was ignored or not understood.
    pub warnings: Vec<Warning>,
}

/// Reads all runs in these directories or files. Runs whose files are unchanged come from `cache`. `save_cache` is
/// called with the updated cache only if there is something new to store.
///
/// # Errors
/// If a path has no results, or the only run cannot be read. If there are several runs, an unreadable one is kept, and
/// marked as incomplete.
pub fn load(
    paths: &[PathBuf],
    cache: &ResultsCache,
    now: Timestamp,
    save_cache: impl FnOnce(&ResultsCache),
) -> Result<LoadedResults, ReadError> {
    let mut locations = Vec::new();
    let mut warnings = Vec::new();
    for path in paths {
        let discovered = multibeam_reader::find_with_unfinished(path)?;
        locations.extend(discovered.places);
        warnings.extend(discovered.warnings);
    }
    locations.sort();
    locations.dedup_by(|a, b| a.files == b.files && a.path == b.path);
    let mut copier = ColumnCopier::new(&cache.results);
    let mut updated = ResultsCache::default();
    let mut is_cache_current = true;
    // For each column without a start time, the timestamp of its directory.
    let mut undated = BTreeMap::new();
    for location in &locations {
        let key = format!("{}\0{}\0{}", location.path.display(), location.run, location.target);
        let first_column = updated.results.len();
        // Changes can be detected only if every file has a fingerprint.
        let mut fingerprints: Option<Vec<FileFingerprint>> =
            location.files.iter().map(|file| fingerprint(file)).collect();
        let has_time =
            match fingerprints.as_ref().and_then(|fingerprints| cache.find(&key, fingerprints)) {
                Some(columns) => {
                    copier.copy(columns, &mut updated.results);
                    !cache.undated.contains(&key)
                }
                None => {
                    let runs = read_runs(location, locations.len() == 1, now)?;
                    let has_time = runs.iter().all(|run| run.started.is_some());
                    let warning_count = warnings.len();
                    // Do not cache an unfinished Multibeam run: it may die or be resumed without its result files
                    // changing.
                    let targets = || runs.iter().flat_map(|run| &run.targets);
                    let may_change = targets().any(|target| target.recorded.is_some())
                        && targets().all(|target| {
                            matches!(
                                ColumnStatus::from(&target.end),
                                ColumnStatus::Running | ColumnStatus::Incomplete(_)
                            )
                        });
                    for run in runs {
                        warnings
                            .extend(updated.results.add_run(run, &location.path.to_string_lossy()));
                    }
                    // A run with warnings is not cached, so that they are reported every time.
                    if warnings.len() != warning_count || may_change {
                        fingerprints = None;
                    }
                    is_cache_current &= fingerprints.is_none();
                    has_time
                }
            };
        if let Some(fingerprints) = fingerprints {
            updated.add(&key, fingerprints, first_column, now.0);
        }
        if !has_time {
            let modified = location.modified_at(now);
            undated.extend((first_column..updated.results.len()).map(|column| (column, modified)));
            updated.undated.insert(key);
        }
    }
    if !is_cache_current {
        save_cache(&updated);
    }
    if !undated.is_empty() {
        warnings.extend(assign_start_times(&mut updated.results.columns, &undated));
    }
    Ok(LoadedResults { results: updated.results, warnings })
}

fn read_runs(
    location: &RunLocation,
    is_only_run: bool,
    now: Timestamp,
) -> Result<Vec<Run>, ReadError> {
    let read = match archived::read_archived_runs(location, now) {
        Ok(Some(runs)) => return Ok(runs),
        Ok(None) => recorded::read_with_metadata(location, now),
        Err(error) => Err(error),
    };
    Ok(vec![match read {
        Ok(run)
            if is_only_run
                && !matches!(location.kind, RunLocationKind::Own | RunLocationKind::Build) =>
        {
            run.require_readable()?
        }
        Err(error) if !is_only_run => location.placeholder_for_unreadable(error, now),
        read => read?,
    }])
}

fn fingerprint(file: &Path) -> Option<FileFingerprint> {
    let metadata = fs::symlink_metadata(file).ok()?;
    let nanos = |seconds: i64, subsec_nanos: i64| {
        seconds.saturating_mul(1_000_000_000).saturating_add(subsec_nanos)
    };
    Some(FileFingerprint {
        path: file.to_string_lossy().into_owned(),
        identity: (metadata.dev(), metadata.ino()),
        bytes: metadata.len(),
        modified: nanos(metadata.mtime(), metadata.mtime_nsec()),
        changed: nanos(metadata.ctime(), metadata.ctime_nsec()),
    })
}

/// Assigns start times to undated columns, and warns about targets whose run order is a guess. If the two newest runs
/// of such a target cannot be told apart, and any run has a problem, the newest is marked as incomplete.
fn assign_start_times(
    columns: &mut [ColumnResults],
    undated: &BTreeMap<usize, Option<Timestamp>>,
) -> Vec<Warning> {
    let sort_inputs: Vec<_> = columns
        .iter()
        .enumerate()
        .map(|(index, ColumnResults { column, .. })| RunSortInput {
            target: &column.target,
            run: &column.run,
            started: (!undated.contains_key(&index)).then_some(Timestamp(column.started)),
            written: undated.get(&index).copied().flatten(),
        })
        .collect();
    let times = order::assign_sort_times(&sort_inputs);
    let mut targets: BTreeMap<String, Vec<(bool, &mut ColumnResults)>> = BTreeMap::new();
    for (entry, assigned) in columns.iter_mut().zip(times) {
        entry.column.started = assigned.time.0;
        targets.entry(entry.column.target.clone()).or_default().push((assigned.is_guess, entry));
    }
    targets.retain(|_, runs| runs.len() > 1 && runs.iter().any(|(is_guess, _)| *is_guess));
    for runs in targets.values_mut() {
        runs.sort_by(|a, b| a.1.column.sort_key().cmp(&b.1.column.sort_key()));
        let has_problem = |entry: &ColumnResults| {
            matches!(entry.column.end, ColumnStatus::Incomplete(_))
                || entry.cells.iter().any(|cell| cell.result() == CellOutcome::Failed)
        };
        let order_matters = runs.iter().any(|(_, run)| has_problem(run));
        if let [.., (a, previous), (b, newest)] = runs.as_mut_slice()
            && (*a || *b)
            && order_matters
            && newest.column.started.abs_diff(previous.column.started) < COPY_WINDOW_NANOS
            && !matches!(newest.column.end, ColumnStatus::Incomplete(_))
        {
            newest.column.end =
                ColumnStatus::Incomplete(IncompleteReason::UnknownOrder.to_string());
        }
    }
    targets.into_keys().map(|target| Warning::Order { target }).collect()
}

impl From<&multibeam_reader::TargetRunStatus> for ColumnStatus {
    /// `Untold` means that nothing failed, but the result files report no overall status.
    fn from(end: &multibeam_reader::TargetRunStatus) -> Self {
        use multibeam_reader::TargetRunStatus as ReaderEnd;
        match end {
            ReaderEnd::Running => Self::Running,
            ReaderEnd::Passed => Self::Passed,
            ReaderEnd::NoFailure => Self::Untold,
            ReaderEnd::Failed => Self::Failed,
            ReaderEnd::Incomplete(reason) => Self::Incomplete(reason.to_string()),
        }
    }
}

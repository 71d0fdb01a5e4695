//! Finds and reads Multibeam's own runs in a results directory.
//!
//! A run's directory has its plan (`expected.json`), its summary (`run.json`), hidden state files, and a subdirectory
//! for each target.

mod opened;
mod stored;
mod summary;
mod triage;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use multibeam_ginkgo::report::SpecSummary;
use multibeam_model::timeline::Timeline;
use multibeam_run_dir::{Activity, Phase, is_liveness_observable, observe_phase, was_executed_in};
use multibeam_run_format::expected::{
    EXPECTED_JSON, EXPECTED_JSON_FORMAT, ExpectedResults, MatrixScope,
};
use multibeam_run_format::layout::{JUNIT, REPORT_JSON, RUN_JSON, RunDirectory, TIMELINE};
use multibeam_run_format::plugins::PLUGINS;
use multibeam_run_format::summary::RunState;
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_text::decode;
use serde_json::value::RawValue;

use crate::collect::SpecObserver;

pub use opened::{OwnRun, summarize_without_results};
pub use summary::{TargetReport, assemble};
pub use triage::read_triage;

use crate::cases::FileResults;
use crate::checksums::{Checksums, checksums_list_run_json, is_essential_file, read_verified_json};
pub use crate::context::read_contexts;
pub use crate::error::NoResultsReason;
use crate::error::{FileError, ReadError};
use crate::files::read_file_with_limit;
use crate::formats::{ginkgo, junit};
use crate::limits::{MAX_EARLIER_REPORT_BYTES, MAX_EARLIER_RUNS, MAX_SUMMARY_BYTES};
use crate::model::{Run, TargetRun};

/// The files of a run of Multibeam, for those who write or examine them. To tell about a run, open an [`OwnRun`].
#[derive(Clone, Debug)]
pub struct RunResults {
    /// Where the files are.
    pub directory: PathBuf,
    /// Its summary.
    pub summary: RunJson,
}

/// Whether a directory holds the results of a run.
pub fn has_run_json(directory: &Path) -> bool {
    directory.join(RUN_JSON).is_file()
}

/// Whether `path` exists, and is neither a Multibeam run directory nor the id of a run in `results`.
pub fn is_from_other_tool(results: &Path, path: &Path) -> bool {
    path.exists() && !has_run_json(path) && !has_run_json(&results.join(path))
}

/// Whether a path names a file that marks its directory as a run.
pub(crate) fn is_run_marker_file(path: &str) -> bool {
    [RUN_JSON, EXPECTED_JSON].iter().any(|name| Path::new(path).ends_with(name))
}

/// Whether a directory is a run, with or without results, judging only by its plan and summary and not by its hidden
/// state files.
pub fn has_run_files(directory: &Path) -> bool {
    // Other tools also write an `expected.json`, so a damaged one counts only if the directory is named like a run id.
    let name = RunDirectory::at(directory).name();
    let is_id = || name.split('-').map(str::len).eq([8, 6, 4]);
    let is_inaccessible =
        || fs::read_dir(directory).is_err_and(|error| error.kind() == ErrorKind::PermissionDenied);
    has_results(directory)
        || is_id() && is_inaccessible()
        || read_expected_results(directory).map_or_else(|_| is_id(), |record| record.is_some())
}

/// Whether a run has written its `run.json`: the file exists, or the run's checksums list it.
pub(crate) fn has_results(directory: &Path) -> bool {
    has_run_json(directory) || checksums_list_run_json(directory)
}

/// Reads a run's `expected.json`, the record of its planned targets, if it has one.
///
/// # Errors
/// When the record is damaged, or has another format.
pub fn read_expected_results(run_dir: &Path) -> Result<Option<ExpectedResults>, ReadError> {
    match read_verified_json::<ExpectedResults>(run_dir, EXPECTED_JSON)? {
        Some(ExpectedResults { format, .. }) if format != EXPECTED_JSON_FORMAT => {
            let error = FileError::Format { expected: EXPECTED_JSON_FORMAT, found: format };
            Err(ReadError::file(&run_dir.join(EXPECTED_JSON), error))
        }
        expected => Ok(expected),
    }
}

/// Why a run has no results. `None` if it has results, or may still produce them.
pub fn no_results_reason(run: &RunDirectory) -> Option<NoResultsReason> {
    let expected =
        (!has_results(run.path())).then(|| read_expected_results(run.path()))?.ok()??;
    let reason = match expected.not_started_reason {
        Some(reason) => reason,
        None if expected.scope == MatrixScope::Merged => "the merge has failed".to_owned(),
        None if was_executed_in(run) && !has_died_starting(run) => return None,
        None if is_liveness_observable(run) => "its process has exited".to_owned(),
        None => return Some(NoResultsReason::Unknown),
    };
    Some(NoResultsReason::NotStarted(reason))
}

/// The state of a run, from the lifecycle phase in its hidden files. Falls back to its `run.json` if those files are
/// missing, copied, or owned by another user.
pub fn determine_run_state(run: &RunDirectory, summary: Option<&RunJson>) -> RunState {
    let phase = observe_phase(run);
    if matches!(no_results_reason(run), Some(NoResultsReason::NotStarted(_))) {
        return RunState::NotStarted;
    }
    if !is_liveness_observable(run) {
        return summary.map_or(RunState::Unknown, RunState::from_run_json);
    }
    match phase {
        Phase::Active(Activity::Starting | Activity::Resuming) => RunState::Starting,
        Phase::Active(Activity::Running) => RunState::Running,
        Phase::Active(Activity::Finishing(_)) => RunState::Finishing,
        Phase::Prepared | Phase::Stopped => RunState::Stopped,
        Phase::Died(_) => RunState::Died,
        Phase::Ended if summary.is_none_or(|run| run.cancelled_by.is_none()) => RunState::Ended,
        Phase::Ended | Phase::Cancelled { .. } => RunState::Cancelled,
    }
}

fn has_died_starting(run: &RunDirectory) -> bool {
    observe_phase(run) == Phase::Died(Activity::Starting)
}

/// Whether `run` looks like the directory of a run, which may not have written its files yet.
fn exists(run: &RunDirectory) -> bool {
    run.internal_dir().is_dir() || has_run_files(run.path())
}

/// All runs in a results directory, including those that did not start, oldest first. (Ids start with the time.)
pub fn all_run_directories(results: &Path) -> Vec<RunDirectory> {
    let entries = fs::read_dir(results).into_iter().flatten().flatten();
    let mut names: Vec<_> =
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    // A run that died during start-up, before it recorded anything, has nothing to show or resume.
    let is_shown = |run: &RunDirectory| {
        has_run_files(run.path()) || run.internal_dir().is_dir() && !has_died_starting(run)
    };
    names.iter().map(|name| RunDirectory::new(results, name)).filter(is_shown).collect()
}

/// All runs in a results directory, the oldest first, except those that did not start.
pub fn runs_in(results: &Path) -> Vec<RunDirectory> {
    let mut runs = all_run_directories(results);
    runs.retain(|run| !matches!(no_results_reason(run), Some(NoResultsReason::NotStarted(_))));
    runs
}

/// Finds a run by its id, an id prefix, or the path of its results. Defaults to the newest run.
///
/// # Errors
/// If there is no such run, or the prefix is ambiguous.
pub fn find_run_by_id_or_path(
    results: &Path,
    run: Option<&str>,
) -> Result<RunDirectory, ReadError> {
    if let Some(exact) = run.map(|run| RunDirectory::new(results, run)).filter(exists) {
        return Ok(exact);
    }
    let mut runs = runs_in(results);
    if let Some(prefix) = run {
        runs.retain(|run| !prefix.is_empty() && run.name().starts_with(prefix));
        if runs.len() > 1 {
            let runs = runs.iter().map(RunDirectory::name).collect();
            return Err(ReadError::SeveralRuns { start: prefix.to_owned(), runs });
        }
    }
    let path = run.filter(|run| run.contains('/')).and_then(|run| fs::canonicalize(run).ok());
    runs.pop()
        .or(path.filter(|path| has_run_json(path)).map(|path| RunDirectory::at(&path)))
        .ok_or_else(|| ReadError::NoRun {
            results: results.to_owned(),
            run: run.map(str::to_owned),
        })
}

/// The timeline in the directory of a run; an empty one if there is none that can be read.
pub fn read_timeline(directory: &Path, run: &str) -> Timeline {
    let bytes =
        read_file_with_limit(&directory.join(TIMELINE), MAX_SUMMARY_BYTES).unwrap_or_default();
    let parsed = serde_json::from_slice::<Timeline>(&bytes).ok();
    // The file may be left over from another run, because `multibeam results --to` can write into a directory that
    // already has results.
    parsed.filter(|parsed| parsed.run == run).unwrap_or_default()
}

/// Guesses the targets of a run without a summary: the targets of sibling runs for which it has a directory.
pub(crate) fn guess_targets(run: &Path) -> Vec<TargetRun> {
    let others = run.parent().map(runs_in).unwrap_or_default();
    let targets = others
        .iter()
        // A damaged sibling only makes the guess poorer. The run is incomplete in any case.
        .filter_map(|other| RunResults::in_directory(other.path().to_owned()).ok())
        .flat_map(|other| other.summary.targets);
    let targets = targets.filter(|target| run.join(&target.dir).is_dir()).map(|target| {
        (target.dir, TargetRun { name: target.name, labels: target.labels, ..TargetRun::default() })
    });
    let by_dir: BTreeMap<_, _> = targets.collect();
    by_dir.into_values().collect()
}

impl RunResults {
    /// Opens a run: `run` is a directory with a run.json, or an id in `results`. Without it, the newest run is used.
    ///
    /// # Errors
    /// When there is none, or its summary cannot be read.
    pub fn open(results: &Path, run: Option<&str>) -> Result<Self, ReadError> {
        match run.map(Path::new).filter(|path| has_run_json(path)) {
            Some(path) => Self::in_directory(path.to_owned()),
            None => Self::in_directory(find_run_by_id_or_path(results, run)?.path().to_owned()),
        }
    }

    /// Opens the run in a directory. An editor may have saved its summary with a byte order mark, or in UTF-16.
    ///
    /// # Errors
    /// If the directory has no run, or its summary cannot be read.
    pub fn in_directory(directory: PathBuf) -> Result<Self, ReadError> {
        let path = directory.join(RUN_JSON);
        // A run writes its summary first and its checksums second. Reading in the opposite order avoids comparing an
        // old summary with new checksums.
        let checksums = Checksums::read(&directory)?;
        let bytes = read_file_with_limit(&path, MAX_SUMMARY_BYTES).map_err(|error| {
            let run = RunDirectory::at(&directory);
            match (error, no_results_reason(&run)) {
                (_, Some(why)) => ReadError::NoResults { run: run.name(), why },
                (ReadError::Io { path, source }, None) => ReadError::NoSummary { path, source },
                (other, None) => other,
            }
        })?;
        let text = decode(&bytes);
        let json = text.as_deref().map_or(&bytes[..], str::as_bytes);
        let summary = RunJson::read(json).map_err(|error| ReadError::file(&path, error))?;
        checksums.compare(RUN_JSON, json)?;
        Ok(Self { directory, summary })
    }

    /// The run in a directory, unless it has not written a `run.json`.
    ///
    /// # Errors
    /// If that file is damaged, cannot be read, or is missing although the run's checksums list it.
    pub fn find(directory: &Path) -> Result<Option<Self>, ReadError> {
        // A directory that cannot be searched may have results.
        let is_absent = fs::metadata(directory.join(RUN_JSON)).is_err_and(|error| {
            matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
        });
        if is_absent && !checksums_list_run_json(directory) {
            Ok(None)
        } else {
            Self::in_directory(directory.to_owned()).map(Some)
        }
    }

    /// The state of the run.
    pub fn state(&self) -> RunState {
        determine_run_state(&RunDirectory::at(&self.directory), Some(&self.summary))
    }

    /// Opens one of a target's result files, and returns it with its length. A target has no such files if the run
    /// never got as far as listing its specs.
    ///
    /// # Errors
    /// When it cannot be opened, or does not match its checksum.
    pub fn open_target_file(
        &self,
        target: &TargetJson,
        name: &str,
    ) -> Result<(File, u64), ReadError> {
        let path = self.directory.join(&target.dir).join(name);
        let file = File::open(&path).map_err(ReadError::io(&path))?;
        let bytes = file.metadata().map_err(ReadError::io(&path))?.len();
        self.verify_checksums(|listed| listed.split_once('/') == Some((&target.dir, name)))?;
        Ok((file, bytes))
    }

    /// Verifies the checksums of the selected files.
    ///
    /// # Errors
    /// Names the first file that is damaged.
    pub fn verify_checksums(&self, is_selected: impl Fn(&str) -> bool) -> Result<(), ReadError> {
        Checksums::read(&self.directory)?.check(is_selected)
    }

    fn verify_plugin_checksums(&self, target: &TargetJson) -> Result<(), ReadError> {
        self.verify_checksums(|name| {
            Path::new(name).starts_with(&target.dir) && is_essential_file(name)
        })
    }

    /// Reads the tests of all targets.
    pub fn read(&self) -> Run {
        self.read_with(&self.directory, None)
    }

    /// Like [`Self::read`], with the evidence of the run directory `evidence`. `observer` also receives the raw JSON of
    /// each spec.
    pub fn read_with(&self, evidence: &Path, mut observer: Option<SpecObserver<'_>>) -> Run {
        let reports = self.summary.targets.iter().map(|target| {
            let report = self.report(target, &mut |spec, raw| {
                observer.iter_mut().for_each(|observer| observer(&target.dir, spec, raw));
            })?;
            self.verify_plugin_checksums(target).map(|()| TargetReport(report))
        });
        assemble(&self.summary, reports, &self.directory, evidence)
    }

    /// Reads a target's report, or its JUnit file if only that was kept.
    fn report(
        &self,
        target: &TargetJson,
        observer: &mut dyn FnMut(&SpecSummary, &RawValue),
    ) -> Result<FileResults, ReadError> {
        let directory = self.directory.join(&target.dir);
        let mut content = FileResults::default();
        let missing = match self.open_target_file(target, REPORT_JSON) {
            Ok((file, _)) => {
                let result = ginkgo::read(file, &target.sessions, &mut content, observer);
                return result
                    .map(|()| content)
                    .map_err(|error| ReadError::file(&directory.join(REPORT_JSON), error));
            }
            Err(error) if matches!(&error, ReadError::Io { source, .. } if source.kind() == ErrorKind::NotFound) => {
                error
            }
            Err(error) => return Err(error),
        };
        let path = directory.join(JUNIT);
        if path.exists() {
            let (file, _) = self.open_target_file(target, JUNIT)?;
            junit::read(file, &path, &mut content)
                .map_err(|error| ReadError::file(&path, error))?;
        }
        let has_files = target.suite.is_some() && target.verdict.is_some();
        if content.case_count_and_bytes.0 == 0 && has_files { Err(missing) } else { Ok(content) }
    }

    /// Reads the newest earlier runs in `results` that share a target with this run, up to `MAX_EARLIER_RUNS` and
    /// `MAX_EARLIER_REPORT_BYTES`. Reruns are excluded.
    pub fn read_earlier_runs(&self, results: &Path) -> Vec<Run> {
        let is_shared = |target: &&TargetJson| {
            self.summary.targets.iter().any(|current| current.name == target.name)
        };
        let before = runs_in(results).into_iter().rev().filter(|run| run.name() < self.summary.run);
        let others = before
            // What lies before a run that cannot be read says nothing about when a failure began.
            .map_while(|run| Self::find(run.path()).ok())
            .flatten()
            .filter(|run| !run.summary.is_rerun_or_repeat());
        let runs_with_report_bytes = others.map(|other| {
            let reports = other.summary.targets.iter().filter(is_shared).filter_map(|target| {
                other.directory.join(&target.dir).join(REPORT_JSON).metadata().ok()
            });
            let has_plugins =
                |target: &TargetJson| other.directory.join(&target.dir).join(PLUGINS).is_dir();
            let has_plugin_results =
                other.summary.targets.iter().filter(is_shared).any(has_plugins);
            (reports.map(|report| report.len()).sum::<u64>() + u64::from(has_plugin_results), other)
        });
        let mut bytes = 0;
        let within_budget =
            runs_with_report_bytes.filter(|(size, _)| *size > 0).take_while(|(size, _)| {
                bytes += size;
                bytes <= MAX_EARLIER_REPORT_BYTES
            });
        // Somebody who has run one spec is waiting, and each report has all the specs of its suite.
        std::thread::scope(|scope| {
            let readers: Vec<_> = within_budget
                .take(MAX_EARLIER_RUNS)
                .map(|(_, other)| scope.spawn(move || other.read().without_text()))
                .collect();
            readers
                .into_iter()
                .map(|reader| {
                    reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
                })
                .collect()
        })
    }
}

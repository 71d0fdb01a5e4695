//! Reads the test results of one run from a directory, an archive, or a file.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use multibeam_conformance::input::InputError;
use multibeam_ginkgo::render::MemorySource;
use multibeam_model::Timestamp;
use multibeam_run_format::layout::E2E_LOG;
use sha2::{Digest as _, Sha256};

use crate::cases::{FileResults, merge_tests};
use crate::cause;
use crate::collect::{ResultCollector, SpecObserver};
use crate::end::{IncompleteReason, TargetRunStatus};
use crate::error::{ReadError, Warning};
use crate::files::{self, modification_time};
use crate::formats::ginkgo;
use crate::layout::{self, name_without_extension};
use crate::model::{Run, TargetRun};
use crate::own::{self, RunResults};
use crate::time::TIME_ZONE_TOLERANCE;
use crate::unpack::UnpackedRuns;

/// Where the results of a run are.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct RunLocation {
    /// The canonical path.
    pub path: PathBuf,
    /// The layout of the results.
    pub kind: RunLocationKind,
    /// The name of the run, unless its files have one.
    pub run: String,
    /// The name of the target. Ignored if the files name a target, or contain several.
    pub target: String,
    /// The files that may have results. The run needs to be read again only if one of them changes.
    pub files: Vec<PathBuf>,
}

/// The layout of the results at a [`RunLocation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum RunLocationKind {
    /// One of Multibeam's own runs.
    Own,
    /// A Prow build, or the output of `multibeam export`.
    Build,
    /// An unpacked archive of Sonobuoy.
    Plugins,
    /// Directories with the results of one target.
    Files,
    /// An archive, or a single file.
    File,
}

/// Reads one run from a directory, an archive, or a file. Each directory with results is a target, together with
/// generic subdirectories such as `artifacts`. A Prow build is one target. A path that has nothing but one run of
/// Multibeam gives that run. Times far after `now` are ignored.
///
/// # Errors
/// If the path has no results, or cannot be read at all. Errors in individual files are returned in [`Run::errors`]
/// instead.
pub fn read(path: &Path, now: Timestamp) -> Result<Run, ReadError> {
    read_with_observer(path, now, None)
}

/// Reads one run like [`read`]. `observer` also receives the raw JSON of each spec in a Ginkgo report.
///
/// # Errors
/// As [`read`].
pub fn read_with_observer(
    path: &Path,
    now: Timestamp,
    observer: Option<SpecObserver<'_>>,
) -> Result<Run, ReadError> {
    let unpacked = UnpackedRuns::around_own_run(path)?;
    let own = unpacked.as_ref().map_or(path, |unpacked| &unpacked.locations[0].path);
    if own::has_results(own) {
        let results = RunResults::in_directory(own.to_owned())?;
        return Ok(sanitize_times(results.read_with(own, observer), path, now));
    }
    let canonical = fs::canonicalize(path).map_err(ReadError::io(path))?;
    let mut collector = ResultCollector::new(path, observer);
    let mut warnings = Vec::new();
    if canonical.is_dir() {
        let listing = files::list_directory(path, 0, &mut warnings)?;
        collector.read_files(&files::result_files_under(listing, &mut warnings)?);
    } else {
        collector.read_root_file()?;
    }
    let mut run = collector.finish(layout::infer_names(&canonical, &canonical).run, None, false)?;
    run.warnings.extend(warnings);
    Ok(sanitize_times(run, path, now))
}

/// Reads a Ginkgo report in memory as a run with one target. Both get `name`.
///
/// # Errors
/// If the report of a spec is invalid, or a limit is exceeded.
pub fn read_from_memory(name: &str, report: &MemorySource) -> Result<Run, ReadError> {
    let mut content = FileResults::default();
    ginkgo::read_memory(report, &mut content)
        .map_err(|error| ReadError::file(Path::new(name), error))?;
    let tests = merge_tests(content.take_tests(), Vec::new());
    let name = name.to_owned();
    let FileResults { suites, roster, started, reported_status, .. } = content;
    let mut target =
        TargetRun { name: name.clone(), tests, suites, roster, started, ..TargetRun::default() };
    target.end = target.status_with(reported_status);
    cause::diagnose(&mut target);
    Ok(Run { id: name.clone(), name, started, targets: vec![target], ..Run::default() })
}

/// Discards start times in the future, which would make the run the newest forever, and sets the modification time.
pub(crate) fn sanitize_times(mut run: Run, path: &Path, now: Timestamp) -> Run {
    let is_future = |time: &Option<Timestamp>| {
        time.is_some_and(|time| time.0.saturating_sub(TIME_ZONE_TOLERANCE) > now.0)
    };
    if is_future(&run.started) || run.targets.iter().any(|target| is_future(&target.started)) {
        run.started = None;
        run.targets.iter_mut().for_each(|target| target.started = None);
        run.warnings.push(Warning::Future { path: path.to_owned() });
    }
    run.written = modification_time(path).map(|time| Timestamp(time.0.min(now.0)));
    run
}

impl RunLocation {
    /// The location of the Multibeam run in this directory.
    pub fn of_own_run(path: PathBuf) -> Self {
        Self {
            path,
            kind: RunLocationKind::Own,
            run: String::new(),
            target: String::new(),
            files: Vec::new(),
        }
    }

    /// Reads the run. Times far after `now` are ignored.
    ///
    /// # Errors
    /// As [`read`].
    pub fn read(&self, now: Timestamp) -> Result<Run, ReadError> {
        if self.kind == RunLocationKind::Own {
            return read(&self.path, now);
        }
        let mut collector = ResultCollector::new(&self.path, None);
        match self.kind {
            RunLocationKind::File => collector.read_root_file()?,
            RunLocationKind::Files => collector.treat_as_one_target().read_files(&self.files),
            _ => collector.read_files(&self.files),
        }
        let may_be_running = self.kind != RunLocationKind::File;
        let run = collector.finish(self.run.clone(), Some(&self.target), may_be_running)?;
        Ok(Run { written: self.modified_at(now), ..sanitize_times(run, &self.path, now) })
    }

    /// Builds a run without tests to stand in for a location that cannot be read, so that the previous run is not
    /// mistaken for the newest. Its targets are marked as incomplete. It has no target if the location is an archive
    /// that seems unrelated to tests: one that has no usable results, is not empty, and is not named like a run.
    pub fn placeholder_for_unreadable(&self, error: ReadError, now: Timestamp) -> Run {
        // `InputError::Entry` means an entry such as a symbolic link, which is typical of archives that are not test
        // results.
        let is_unrelated = matches!(
            error,
            ReadError::NoTests { .. } | ReadError::Archive(InputError::Entry { .. })
        );
        let file_stem = name_without_extension(&self.path);
        let is_run = layout::is_run_name(&file_stem)
            || layout::promises_results(&file_stem)
            || crate::files::is_empty_file(&self.path);
        let mut targets = match self.kind {
            RunLocationKind::Own => own::guess_targets(&self.path),
            _ => Vec::new(),
        };
        if targets.is_empty() && !(self.kind == RunLocationKind::File && is_unrelated && !is_run) {
            targets.push(TargetRun { name: self.target.clone(), ..TargetRun::default() });
        }
        targets.iter_mut().for_each(|target| {
            target.end = TargetRunStatus::Incomplete(IncompleteReason::Unreadable)
        });
        let id = self.path.display().to_string();
        let name = self.run.clone();
        Run {
            id,
            name,
            written: self.modified_at(now),
            targets,
            errors: vec![error],
            ..Run::default()
        }
    }

    /// The modification time, capped at `now`. A run that only has a log so far uses the log's time, so it counts as
    /// active while the log grows.
    pub fn modified_at(&self, now: Timestamp) -> Option<Timestamp> {
        let has_only_logs = self.files.iter().all(|file| file.ends_with(E2E_LOG));
        let log = if has_only_logs { self.files.first() } else { None };
        modification_time(log.unwrap_or(&self.path)).map(|time| Timestamp(time.0.min(now.0)))
    }

    /// The SHA-256, in hex, of the contents of the result files except `e2e.log` and the archives among them.
    /// Copies of a run have the same digest.
    ///
    /// # Errors
    /// When a file cannot be read.
    pub fn digest(&self) -> Result<String, ReadError> {
        let mut digest = Sha256::new();
        let is_enclosed =
            |file: &PathBuf| *file != self.path && layout::is_archive_name(&file.to_string_lossy());
        for path in self.files.iter().filter(|file| !file.ends_with(E2E_LOG) && !is_enclosed(file))
        {
            File::open(path)
                .and_then(|file| multibeam_files::add_to_digest(&mut digest, file))
                .map_err(ReadError::io(path))?;
        }
        Ok(hex::encode(digest.finalize()))
    }
}

//! Reads the test results in one place: a directory, an archive, or a file.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};

use multibeam_conformance::input::InputError;
use multibeam_model::Timestamp;
use multibeam_results::layout::LOG;
use sha2::{Digest as _, Sha256};

use crate::collect::{ResultCollector, SpecObserver};
use crate::end::{End, Reason};
use crate::error::{ReadError, Warning};
use crate::files::{self, modification_time};
use crate::layout::{self, name_without_extension};
use crate::model::{Run, TargetRun};
use crate::own::{self, RunResults};
use crate::time::TIME_ZONE_TOLERANCE;

/// Where the results of a run are.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct RunLocation {
    /// Its real path.
    pub path: PathBuf,
    /// What it is.
    pub kind: RunLocationKind,
    /// The name of the run, unless its files have one.
    pub run: String,
    /// The name of the target, unless its files have one, or there are several.
    pub target: String,
    /// The files that may have results. The place needs to be read again only if one of them changes.
    pub files: Vec<PathBuf>,
}

/// What a [`RunLocation`] is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum RunLocationKind {
    /// A run of Multibeam.
    Own,
    /// A build of Prow, or what `multibeam export` has written.
    Build,
    /// An unpacked archive of Sonobuoy.
    Plugins,
    /// Directories with the results of one target.
    Files,
    /// An archive, or a single file.
    File,
}

/// Reads one run: a directory, an archive, or a file. Each directory with results is a target, together with folders
/// such as `artifacts` below it. A build of Prow is one target. Times that are far after `now` are not believed.
///
/// # Errors
/// When it has no results, or cannot be read at all. [`Run::errors`] has single files that cannot be read.
pub fn read(path: &Path, now: Timestamp) -> Result<Run, ReadError> {
    read_observed(path, now, None)
}

/// Like [`read`]. The observer gets each spec in the JSON reports of another tool's run, as it is in the file.
///
/// # Errors
/// As [`read`].
pub fn read_observed(
    path: &Path,
    now: Timestamp,
    observer: Option<SpecObserver<'_>>,
) -> Result<Run, ReadError> {
    if own::has_results(path) {
        return Ok(sanitize_times(RunResults::in_directory(path.to_owned())?.read(), path, now));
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

/// The run without times that are in the future. Such a run would be the newest one for good.
fn sanitize_times(mut run: Run, path: &Path, now: Timestamp) -> Run {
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
    /// Reads the run in this place. Times that are far after `now` are not believed.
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
        Ok(Run { written: self.written(now), ..sanitize_times(run, &self.path, now) })
    }

    /// What stands for a place that cannot be read: a run without tests, so that nobody takes the run before it for the
    /// newest. An archive of other things has no target, unless it is named like a run, or empty.
    #[must_use]
    pub fn unreadable(&self, error: ReadError, now: Timestamp) -> Run {
        // Such archives often have links, for which they are refused.
        let is_unrelated = matches!(
            error,
            ReadError::NoTests { .. } | ReadError::Archive(InputError::Entry { .. })
        );
        let file_stem = name_without_extension(&self.path);
        let is_run = layout::is_run_name(&file_stem)
            || file_stem.contains("sonobuoy")
            || crate::files::is_empty_file(&self.path);
        let mut targets = match self.kind {
            RunLocationKind::Own => own::guess_targets(&self.path),
            _ => Vec::new(),
        };
        if targets.is_empty() && !(self.kind == RunLocationKind::File && is_unrelated && !is_run) {
            targets.push(TargetRun { name: self.target.clone(), ..TargetRun::default() });
        }
        targets.iter_mut().for_each(|target| target.end = End::Incomplete(Reason::Unreadable));
        let (id, name) = (self.path.display().to_string(), self.run.clone());
        Run { id, name, written: self.written(now), targets, errors: vec![error], ..Run::default() }
    }

    /// When the place was changed, but not after `now`. A run that has only a log yet lives as long as that grows.
    #[must_use]
    pub fn written(&self, now: Timestamp) -> Option<Timestamp> {
        let log = self.files.first().filter(|_| self.files.iter().all(|file| file.ends_with(LOG)));
        modification_time(log.unwrap_or(&self.path)).map(|time| Timestamp(time.0.min(now.0)))
    }

    /// The SHA-256 of the place's results in hex, which is the same for every copy of them.
    ///
    /// # Errors
    /// When a file cannot be read.
    pub fn digest(&self) -> Result<String, ReadError> {
        let mut digest = Sha256::new();
        for path in self.files.iter().filter(|file| !file.ends_with(LOG)) {
            let mut add = || -> io::Result<()> {
                let mut content = BufReader::new(File::open(path)?);
                while let bytes @ [_, ..] = content.fill_buf()? {
                    digest.update(bytes);
                    let read = bytes.len();
                    content.consume(read);
                }
                Ok(())
            };
            add().map_err(ReadError::io(path))?;
        }
        Ok(hex::encode(digest.finalize()))
    }
}

//! Reads the test results in one place: a directory, an archive, or a file.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};

use multibeam_conformance::input::InputError;
use multibeam_model::Timestamp;
use multibeam_results::layout::LOG;
use sha2::{Digest as _, Sha256};

use crate::collect::{Collector, SpecObserver};
use crate::end::{End, Reason};
use crate::error::{ReadError, Warning};
use crate::files::{self, changed};
use crate::layout::{self, stem};
use crate::model::{Run, TargetRun};
use crate::own::{self, RunResults};
use crate::time::AHEAD;

/// Where the results of a run are.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Place {
    /// Its real path.
    pub path: PathBuf,
    /// What it is.
    pub kind: PlaceKind,
    /// The name of the run, unless its files have one.
    pub run: String,
    /// The name of the target, unless its files have one, or there are several.
    pub target: String,
    /// The files that may have results. The place needs to be read again only if one of them changes.
    pub files: Vec<PathBuf>,
}

/// What a [`Place`] is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum PlaceKind {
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
        return Ok(believed(RunResults::in_directory(path.to_owned())?.read(), path, now));
    }
    let real = fs::canonicalize(path).map_err(ReadError::io(path))?;
    let mut collector = Collector::new(path, observer);
    let mut warnings = Vec::new();
    if real.is_dir() {
        let listing = files::list(path, 0, &mut warnings)?;
        collector.files(&files::below(listing, &mut warnings)?);
    } else {
        collector.named_file()?;
    }
    let mut run = collector.finish(layout::names(&real, &real).run, None, false)?;
    run.warnings.extend(warnings);
    Ok(believed(run, path, now))
}

/// The run without times that are in the future. Such a run would be the newest one for good.
fn believed(mut run: Run, path: &Path, now: Timestamp) -> Run {
    let is_future =
        |time: &Option<Timestamp>| time.is_some_and(|time| time.0.saturating_sub(AHEAD) > now.0);
    if is_future(&run.started) || run.targets.iter().any(|target| is_future(&target.started)) {
        run.started = None;
        run.targets.iter_mut().for_each(|target| target.started = None);
        run.warnings.push(Warning::Future { path: path.to_owned() });
    }
    run.written = changed(path).map(|time| Timestamp(time.0.min(now.0)));
    run
}

impl Place {
    /// Reads the run in this place. Times that are far after `now` are not believed.
    ///
    /// # Errors
    /// As [`read`].
    pub fn read(&self, now: Timestamp) -> Result<Run, ReadError> {
        if self.kind == PlaceKind::Own {
            return read(&self.path, now);
        }
        let mut collector = Collector::new(&self.path, None);
        match self.kind {
            PlaceKind::File => collector.named_file()?,
            PlaceKind::Files => collector.one_target().files(&self.files),
            _ => collector.files(&self.files),
        }
        let may_go_on = self.kind != PlaceKind::File;
        let run = collector.finish(self.run.clone(), Some(&self.target), may_go_on)?;
        Ok(Run { written: self.written(now), ..believed(run, &self.path, now) })
    }

    /// What stands for a place that cannot be read: a run without tests, so that nobody takes the run before it for the
    /// newest. An archive of other things has no target, unless it is named like a run, or empty.
    #[must_use]
    pub fn unreadable(&self, error: ReadError, now: Timestamp) -> Run {
        // Such archives often have links, for which they are refused.
        let is_other = matches!(
            error,
            ReadError::NoTests { .. } | ReadError::Archive(InputError::Entry { .. })
        );
        let own = stem(&self.path);
        let is_run =
            layout::is_run(&own) || own.contains("sonobuoy") || crate::files::is_empty(&self.path);
        let mut targets = match self.kind {
            PlaceKind::Own => own::usual_targets(&self.path),
            _ => Vec::new(),
        };
        if targets.is_empty() && !(self.kind == PlaceKind::File && is_other && !is_run) {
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
        changed(log.unwrap_or(&self.path)).map(|time| Timestamp(time.0.min(now.0)))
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

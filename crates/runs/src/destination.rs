//! The directory that the user names for a copy of a run's files. It becomes that run's own directory, so none of those
//! files may be there yet, unless they are an earlier copy that can be made again.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use multibeam_coordinator::files::folder::SUITE_FILES_DIRECTORY;
use multibeam_evidence::record::EVIDENCE_DIR;
use multibeam_files::{OutputDir, OutputError, sha256, walk};
use multibeam_reader::checksums::{CHECKSUMS_FILE, Checksums};
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::RunJson;
use multibeam_run_format::context::CONTEXT_JSON;
use multibeam_run_format::layout::{HTML_REPORT, RunDirectory, TARGET_FILES};
use multibeam_run_format::plugins::PLUGINS;
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::files::{
    private_temp_dir, read_error, read_limited, write_error, write_file,
};
use multibeam_support::notice::Notices;
use tempfile::TempDir;

use crate::access::RunAccess;
use crate::checksums::CHECKSUMMED_FILES;
use crate::find::read_summary;
use crate::write::{ResultsWriter, lock_output_dir};

/// Has the id of a run while that is being copied, so that a copy that was interrupted can be repeated.
const CLAIM_FILE: &str = ".multibeam-copying";

const MAX_CLAIM_BYTES: usize = 4096;

/// The files of a run that have no checksum, because they are written anew from the others.
const UNCHECKED_FILES: [&str; 2] = [HTML_REPORT, CHECKSUMS_FILE];

/// What the directory of a target has besides [`TARGET_FILES`].
const TARGET_ENTRIES: [&str; 4] = [CONTEXT_JSON, SUITE_FILES_DIRECTORY, PLUGINS, EVIDENCE_DIR];

pub(super) struct Destination<'a> {
    directory: RunDirectory,
    notices: &'a Notices,
    /// The run whose copy is in the directory, and a new copy of it. That shows which files are not the last of their
    /// kind: a source may have lost some, although it still lists the run.
    spare: Option<(String, TempDir)>,
}

impl<'a> Destination<'a> {
    /// A directory for the run at `access`. No run may be locked yet, because this reads another.
    pub(crate) async fn new(
        path: &Path,
        access: &RunAccess,
        writer: ResultsWriter<'a>,
    ) -> Result<Self, Error> {
        if path.exists() && !path.is_dir() {
            return Err(OutputError::Foreign(path.to_owned()).into());
        }
        let mut this =
            Self { directory: RunDirectory::at(path), notices: writer.notices, spare: None };
        let Some(earlier) = read_summary(&this.directory)? else { return Ok(this) };
        let (run, original) = match access {
            RunAccess::Service(client) => (client.run.clone(), earlier.run.clone()),
            RunAccess::Starting(run)
            | RunAccess::Running(run, _)
            | RunAccess::Finishing(run, _)
            | RunAccess::Idle(run) => (
                // The copy is made from the ledger, so it can replace a damaged summary.
                read_summary(run).ok().flatten().map_or_else(|| run.name(), |summary| summary.run),
                run.results().join(&earlier.run).to_string_lossy().into_owned(),
            ),
        };
        if run == earlier.run {
            return Ok(this);
        }
        let is_its_own = this.directory.ledger().exists()
            || path.canonicalize().is_ok_and(|path| path.ends_with(&earlier.run));
        if is_its_own || earlier.ended.is_none() {
            return Err(this.taken_by(&earlier));
        }
        let spare = private_temp_dir(&std::env::temp_dir())?;
        let quiet = ResultsWriter { notices: &Notices::new(|_| {}), ..writer };
        let copy = Box::pin(quiet.write_results(Some(&original), Some(spare.path())));
        let step = format!("checking that run {} can be copied again", earlier.run);
        let copied = writer.notices.with_progress(&step, copy).await;
        copied.map_err(|error| {
            this.taken_by(&earlier).hint(format!("they cannot be copied again: {error}"))
        })?;
        this.spare = Some((earlier.run, spare));
        Ok(this)
    }

    /// Creates and locks the directory for the files of `run`.
    pub(crate) async fn lock(&self, run: &RunJson) -> Result<RunDirOwner, Error> {
        let lock = lock_output_dir(self.directory.path(), self.notices).await?;
        let claim = || read_limited(&self.claim(), MAX_CLAIM_BYTES);
        match read_summary(&self.directory)? {
            Some(earlier) if earlier.run == run.run => return Ok(lock),
            Some(earlier) => self.remove_copy(&earlier, run)?,
            None if claim().is_ok_and(|id| id == run.run.as_bytes()) => {}
            None => self.ensure_free(run, &[])?,
        }
        write_file(&self.claim(), run.run.as_bytes())?;
        Ok(lock)
    }

    /// Ends a copy that is complete. From now on, its summary says whose files these are.
    pub(crate) fn finish(&self) {
        let _ = fs::remove_file(self.claim());
    }

    fn claim(&self) -> PathBuf {
        self.directory.path().join(CLAIM_FILE)
    }

    fn taken_by(&self, run: &RunJson) -> Error {
        OutputError::OtherRun(self.directory.path().to_owned(), run.run.clone()).into()
    }

    /// Fails if anything but `leaving` has a name that `run` needs.
    fn ensure_free(&self, run: &RunJson, leaving: &[PathBuf]) -> Result<(), OutputError> {
        let mut needed = names_of(run).filter(|name| !leaving.contains(name));
        needed.try_for_each(|name| OutputDir::for_run(self.directory.path(), &run.run).check(name))
    }

    /// Makes room for `run`, if nothing is lost by it. Otherwise nothing is deleted.
    fn remove_copy(&self, earlier: &RunJson, run: &RunJson) -> Result<(), Error> {
        let Some((_, spare)) = self.spare.as_ref().filter(|(id, _)| *id == earlier.run) else {
            return Err(self.taken_by(earlier));
        };
        let target_dirs =
            || earlier.targets.iter().map(|target| self.directory.path().join(&target.dir));
        if let Some(link) = target_dirs().find(|dir| dir.is_symlink()) {
            return Err(OutputError::Foreign(link).into());
        }
        let names: Vec<_> = names_of(earlier).collect();
        self.ensure_free(run, &names)?;
        for path in replaceable_entries(self.directory.path(), &names, spare.path())? {
            let removed =
                if path.is_dir() { fs::remove_dir(&path) } else { fs::remove_file(&path) };
            removed.map_err(|error| write_error(&path, error))?;
        }
        // Those in which the user has files stay.
        target_dirs().for_each(|dir| drop(fs::remove_dir(dir)));
        Ok(())
    }
}

/// All that is at or below `names` in `copy`, each directory after its content. Fails unless `spare` has each file too,
/// and it is unchanged. The checksums show that for files that another release has written.
fn replaceable_entries(
    copy: &Path,
    names: &[PathBuf],
    spare: &Path,
) -> Result<Vec<PathBuf>, Error> {
    let checksums = Checksums::read(copy)?;
    let digest = |path: &Path| {
        File::open(path)
            .and_then(sha256)
            .map_err(|error| read_error(ErrorKind::Environment, path, error))
    };
    let roots = names.iter().map(|name| copy.join(name));
    let mut paths = Vec::new();
    for root in roots.filter(|root| root.symlink_metadata().is_ok()) {
        for entry in walk(&root).min_depth(0).follow_root_links(false).contents_first(true) {
            let entry =
                entry.map_err(|error| read_error(ErrorKind::Environment, &root, error.into()))?;
            let kind = entry.file_type();
            let path = entry.into_path();
            let name = path.strip_prefix(copy).unwrap_or(&path);
            let twin = spare.join(name);
            let name = name.to_string_lossy();
            if !(kind.is_dir() || kind.is_file() && twin.is_file()) {
                return Err(OutputError::OnlyCopy(path).into());
            } else if kind.is_file() && !UNCHECKED_FILES.contains(&&*name) {
                let sum = digest(&path)?;
                if checksums.files.get(&*name) != Some(&sum) && digest(&twin)? != sum {
                    return Err(OutputError::Changed(path).into());
                }
            }
            paths.push(path);
        }
    }
    Ok(paths)
}

/// The files and directories that a copy of `run` can have.
fn names_of(run: &RunJson) -> impl Iterator<Item = PathBuf> {
    let of_targets = run.targets.iter().flat_map(|target| {
        TARGET_FILES.iter().chain(&TARGET_ENTRIES).map(|name| Path::new(&target.dir).join(name))
    });
    of_targets.chain(CHECKSUMMED_FILES.iter().chain(&UNCHECKED_FILES).map(PathBuf::from))
}

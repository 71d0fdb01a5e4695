//! Creates and removes the directories of local runs, and records their phases.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use multibeam_reader::own;
use multibeam_run_dir::{Phase, RunDirOwner};
use multibeam_run_format::expected::EXPECTED_JSON;
use multibeam_run_format::layout::RunDirectory;
use multibeam_support::error::{Error, ErrorKind};
use nix::errno::Errno;
use nix::unistd::geteuid;
use serde::{Deserialize, Serialize};

use crate::disk::FILE_SYSTEM_HINT;
use crate::expected_results;

/// The permissions of a run's hidden `.multibeam` directory, which holds the run's database and the output of suite
/// processes.
const PRIVATE_MODE: u32 = 0o700;

/// Tells a run's directory from every copy of it. No archive or copy can set the time at which an inode was created or
/// has changed, and nobody can predict that time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectoryIdentity {
    inode: u64,
    /// Since 1970. On a file system without creation times, this is the last change, which includes a `chmod`.
    created: Duration,
}

impl DirectoryIdentity {
    /// The identity of a directory, from a file that is written only once. `None` unless that belongs to this user.
    pub fn of(directory: &RunDirectory) -> Option<Self> {
        let file = fs::symlink_metadata(directory.name_file_path()).ok()?;
        let created = match file.created() {
            Ok(time) => time.duration_since(UNIX_EPOCH).ok()?,
            Err(_) => Duration::new(file.ctime().try_into().ok()?, file.ctime_nsec() as u32),
        };
        (file.uid() == geteuid().as_raw()).then_some(Self { inode: file.ino(), created })
    }
}

/// Picks the directory for a new run. A run id is a timestamp in seconds plus a random suffix, and the greatest id
/// counts as the newest run. So this generates ids until one sorts after all existing ids from the same second.
pub fn for_new_run(results_dir: &Path) -> RunDirectory {
    let entries = fs::read_dir(results_dir).into_iter().flatten().flatten();
    let existing_ids: Vec<_> =
        entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    loop {
        let id = multibeam_coordinator::new_run_id();
        let (timestamp, _) = id.rsplit_once('-').unwrap_or_default();
        if !existing_ids.iter().any(|other| other.starts_with(timestamp) && *other >= id) {
            return RunDirectory::new(results_dir, &id);
        }
        std::thread::sleep(std::time::Duration::from_millis(1));
    }
}

/// Creates the directory of a new run, named after its id. `name` is saved for run lists.
///
/// # Errors
/// When the directory cannot be created. Nothing is left behind.
pub fn create(results_dir: &Path, name: &str) -> Result<RunDirOwner, Error> {
    let directory = for_new_run(results_dir);
    let created = RunDirOwner::create(&directory)
        .and_then(|dir_lock| fs::write(directory.name_file_path(), name).map(|()| dir_lock));
    created.map_err(|error| {
        remove(&directory);
        if lacks_locks(&error) {
            return no_file_locks_error(results_dir).caused_by(error);
        }
        let message = format!("cannot create a directory in {}", results_dir.display());
        Error::new(ErrorKind::from_create_dir_error(&error), message).caused_by(error)
    })
}

/// The error for a results directory in which nothing can be locked.
pub fn no_file_locks_error(results_dir: &Path) -> Error {
    Error::environment(format!("the file system of {} has no file locks", results_dir.display()))
        .hint(FILE_SYSTEM_HINT)
}

fn lacks_locks(error: &std::io::Error) -> bool {
    error.kind() == std::io::ErrorKind::Unsupported
        || error.raw_os_error() == Some(Errno::ENOLCK as i32)
}

/// Stores a run's next phase on disk. A write error is only logged, because a run on a full disk must still clean up. A
/// run whose final phase could not be stored is later reported as `died`.
pub fn enter_phase(dir_lock: &RunDirOwner, phase: Phase) {
    if let Err(error) = dir_lock.enter_phase(phase) {
        tracing::warn!(%error, "cannot store the phase of the run");
    }
}

/// The results directory of the specs that run again after a run.
pub fn retries_dir(directory: &RunDirectory) -> PathBuf {
    directory.internal_dir().join("confirm")
}

/// Adds the reason why a run did not start to its record of expected targets, and deletes its other files. Without such
/// a record, deletes the directory.
pub fn record_failed_start(dir_lock: &RunDirOwner, error: &Error) {
    let Ok(Some(record)) = own::read_expected_results(dir_lock.path()) else {
        return remove(dir_lock.directory());
    };
    // If the disk is full, keep the existing files, which still show that the run has no results.
    if expected_results::write_record(
        dir_lock,
        Some(expected_results::with_start_failure(record, error)),
    )
    .is_ok()
    {
        let entries = fs::read_dir(dir_lock.path()).into_iter().flatten().flatten();
        for path in entries.map(|entry| entry.path()).filter(|path| !path.ends_with(EXPECTED_JSON))
        {
            let _ = fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path));
        }
    }
}

/// Removes the directory of a run that did not start.
pub fn remove(directory: &RunDirectory) {
    if let Err(error) = fs::remove_dir_all(directory.path()) {
        tracing::warn!(%error, "cannot remove the directory of a run that did not start");
    }
}

/// Makes the hidden directory private, for runs that an earlier version created.
pub(crate) fn make_hidden_dir_private(directory: &RunDirectory) {
    let mode = fs::symlink_metadata(directory.internal_dir()).ok().filter(fs::Metadata::is_dir);
    if let Some(mode) = mode.map(|meta| meta.permissions().mode()).filter(|mode| mode & 0o077 != 0)
    {
        // The directory may be read-only, or belong to another user.
        let _ = fs::set_permissions(
            directory.internal_dir(),
            Permissions::from_mode(mode & PRIVATE_MODE),
        );
    }
}

//! `multibeam aggregator backup` and `restore` for a running group, and the files of all backups.

use std::fs::{File, TryLockError};
use std::io;
use std::path::Path;

use multibeam_files::AtomicFile;
use multibeam_rt::identity::Role;
use multibeam_services::group::no_leader_error;
use multibeam_text::{count, format_byte_size};

use super::members::group_at;
use crate::args::GroupLocation;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::print_line;

pub(super) async fn save(location: &GroupLocation, file: &Path) -> Result<Exit, CliError> {
    let group = group_at(location, Role::Aggregator).await?;
    let notices = stderr_notices();
    let saved = write_file(file, async |out| Ok(group.back_up(out, &notices).await?)).await?;
    let runs = count(saved.runs as usize, "run");
    let size = format_byte_size(saved.bytes);
    print_line(format_args!("{runs}, {size}, written to {}", file.display()))?;
    if saved.is_stale {
        let hint = "the backup is what one member has, and may lack the newest results";
        return Err(no_leader_error().hint(hint).into());
    }
    Ok(Exit::SUCCESS)
}

pub(super) async fn restore(location: &GroupLocation, file: &Path) -> Result<Exit, CliError> {
    let group = group_at(location, Role::Aggregator).await?;
    let notices = stderr_notices();
    let ledger = group.restore(&mut open_file(file)?, &notices).await?;
    print_line(format_args!("{} restored", count(ledger.runs as usize, "run")))?;
    for run in ledger.unfinished {
        print_line(format_args!("{run} had not ended, and is cancelled"))?;
    }
    Ok(Exit::SUCCESS)
}

/// Creates the file of a backup. It gets its name only when it is complete.
pub(super) async fn write_file<T>(
    path: &Path,
    fill: impl AsyncFnOnce(&mut File) -> Result<T, CliError>,
) -> Result<T, CliError> {
    let write_error =
        |error| CliError::environment(format!("cannot write {}: {error}", path.display()));
    if path.symlink_metadata().is_ok() {
        return Err(write_error(io::Error::other("the file exists")));
    }
    let partial = path.with_added_extension("partial");
    // Without a lock, that file was left by a command that was killed.
    if File::open(&partial)
        .is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
    {
        return Err(write_error(io::Error::other("another backup is writing it")));
    }
    // Only the owner may read the backup, because it contains the suites' arguments and environment variables.
    let mut pending =
        AtomicFile::new(path, partial).mode(0o600).synced().begin().map_err(write_error)?;
    // Some file systems have no locks.
    let _ = pending.file.try_lock();
    let result = fill(&mut pending.file).await?;
    pending.commit().map_err(write_error)?;
    Ok(result)
}

pub(super) fn open_file(path: &Path) -> Result<File, CliError> {
    File::open(path)
        .map_err(|error| CliError::input(format!("cannot read {}: {error}", path.display())))
}

//! Programs take turns to write the files of a run. Otherwise `multibeam results` could replace the final files with
//! those that it had fetched a moment before the end.

use std::fs::{self, File, TryLockError};
use std::path::Path;
use std::time::Duration;

use super::fetch::summary;
use super::find::{Found, find, look};
use crate::support::error::Error;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// How long a run waits for its turn. A command that is suspended must not keep it from its end.
const RUN_WAITS: Duration = Duration::from_secs(60);

/// How often to look whether the other program is done.
const POLL: Duration = Duration::from_millis(50);

/// The right to write into the directory of a run, until this is dropped.
#[derive(Debug)]
#[must_use]
pub struct Turn {
    _lock: Option<File>,
}

impl Turn {
    /// Waits until no other program writes into a directory. One that is missing, or cannot be locked, is not waited for.
    async fn wait(directory: &Path, notices: &Notices) -> Self {
        let lock = File::open(directory).ok();
        let is_taken = || {
            lock.as_ref().is_some_and(|it| matches!(it.try_lock(), Err(TryLockError::WouldBlock)))
        };
        if is_taken() {
            notices.info(format_args!(
                "waiting while another program writes into {}",
                directory.display()
            ));
            while is_taken() {
                tokio::time::sleep(POLL).await;
            }
        }
        Self { _lock: lock }
    }

    /// Waits as the program of the run does: for a limited time, or until it is `interrupted`. Then it goes on without.
    pub(crate) async fn of_run(
        directory: &Path,
        interrupted: impl Future<Output = ()>,
        notices: &Notices,
    ) -> Option<Self> {
        tokio::select! {
            biased;
            turn = Self::wait(directory, notices) => return Some(turn),
            _ = tokio::time::timeout(RUN_WAITS, interrupted) => {}
        }
        notices.warn("the other program may replace files of this run (hint: when it has ended, `multibeam results` writes them again)");
        None
    }
}

/// Finds a run as [`look`] does, for a command that writes its files, to its own directory unless `to` names another.
/// A program on this machine that serves the run goes on doing so during the turn.
///
/// # Errors
/// As [`look`].
pub async fn look_in_turn(
    location: &Location,
    run: Option<&str>,
    to: Option<&Path>,
    notices: &Notices,
) -> Result<(Found, Turn), Error> {
    if location.endpoint.is_none() {
        let directory = find(location.results(), run)?;
        let turn = Turn::wait(directory.path(), notices).await;
        // A newer run may have begun meanwhile.
        let name = directory.name();
        return Ok((look(location, run.or(Some(&name)), notices).await?, turn));
    }
    let found = look(location, run, notices).await?;
    let own = found.directory(location.results());
    let directory = to.unwrap_or(own.path());
    // Writing the files shows why there is no such run, or why the directory cannot be made.
    if let Found::Served(served) = &found
        && summary(&served.results, &served.run).await.is_ok()
    {
        let _ = fs::create_dir_all(directory);
    }
    let turn = Turn::wait(directory, notices).await;
    Ok((found, turn))
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_command_waits_until_its_turn_and_a_run_only_for_a_while() {
        let directory = tempfile::tempdir().unwrap();
        let (path, notices) = (directory.path(), &Notices::default());
        let first = Turn::wait(path, notices).await;
        assert!(Turn::of_run(path, pending(), notices).await.is_none());
        let interrupted = Turn::of_run(path, async {}, notices);
        assert!(tokio::time::timeout(POLL, interrupted).await.unwrap().is_none());
        assert!(tokio::time::timeout(2 * RUN_WAITS, Turn::wait(path, notices)).await.is_err());
        drop(first);
        drop(Turn::wait(path, notices).await);
        assert!(Turn::of_run(&path.join("missing"), pending(), notices).await.is_some());
    }
}

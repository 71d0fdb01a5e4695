//! Controls the process of a run that was started by a release before 0.6, and so has no control service.

use multibeam_results::layout::RunDirectory;
use multibeam_rt::uds;
use multibeam_state::RunDirOwner;
use multibeam_state::compat::{has_stored_phase, plugins_socket};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::results::runs::access::{RunAccess, unreachable_error};
use crate::results::runs::find::find_run_directory;
use crate::services::run_directory::retries_dir;
use crate::services::served::RunClient;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// Sends SIGTERM to the process that listens on the socket of the run, of its plugins, or of its retries.
pub(crate) async fn stop(run: &RunDirectory) -> Result<(), Error> {
    let retry_socket =
        find_run_directory(&retries_dir(run), None).ok().map(|retries| retries.socket());
    for socket in [run.socket(), plugins_socket(run)].into_iter().chain(retry_socket) {
        if let Ok(Some(pid)) = uds::listener_pid(&socket).await {
            return kill(Pid::from_raw(pid), Signal::SIGTERM).or_fail(ErrorKind::Environment);
        }
    }
    Err(unreachable_error(run))
}

/// Returns the run's coordinator. A run from before 0.6 can be cancelled only through its coordinator.
pub(crate) fn coordinator_for_cancel(access: RunAccess) -> Result<Box<RunClient>, Error> {
    let RunAccess::Running(_, client) = access else {
        return Err(
            Error::input("the run cannot be cancelled now").hint("`multibeam stop` ends it")
        );
    };
    Ok(client)
}

/// Lets a command write to the run's directory without the lock, because the old process cannot be asked to write.
pub(crate) fn unlocked_owner(run: &RunDirectory) -> Result<RunDirOwner, Error> {
    if has_stored_phase(run) {
        Err(unreachable_error(run))
    } else {
        Ok(RunDirOwner::unlocked(run.path()))
    }
}

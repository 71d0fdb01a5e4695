//! Stopping a run that another program on this machine runs.

use multibeam_rt::uds::{self, SocketError};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::find::{Found, find, look};
use crate::addons::plugins;
use crate::services::directory::tries;
use crate::services::limits::Limit;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::location::Location;
use crate::support::notice::Notices;

/// Asks the program of a run to stop it, like Ctrl-C in its terminal. Gives the id of the run.
///
/// # Errors
/// When the run is not under way, belongs to a coordinator service, or its program cannot be reached.
pub async fn stop(at: &Location, run: Option<&str>, notices: &Notices) -> Result<String, Error> {
    let over = || Error::input("the run is not under way");
    let (run, socket) = match look(at, run, notices).await? {
        Found::Served(served) if served.is_service() => return Err(Limit::Stop.refusal()),
        Found::Served(served) => {
            (served.run.clone(), find(at.results(), Some(&served.run))?.socket())
        }
        Found::Left(left) if plugins::are_running(&left).await => {
            (left.name(), plugins::socket(&left))
        }
        Found::Left(left) => (left.name(), find(&tries(&left), None).map_err(|_| over())?.socket()),
    };
    // Its program may be ending just now.
    let program = match uds::process_at(&socket).await {
        Err(SocketError::NotServed { .. }) => return Err(over()),
        program => program.or_fail(ErrorKind::Environment)?,
    };
    let program =
        program.ok_or_else(|| Error::environment("its program cannot be seen from here"))?;
    match kill(Pid::from_raw(program), Signal::SIGTERM) {
        Err(Errno::ESRCH) => Err(over()),
        sent => sent.or_fail(ErrorKind::Environment).map(|()| run),
    }
}

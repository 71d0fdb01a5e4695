//! The process of a run that a release before 0.6 has started. It has no control service.

use multibeam_results::layout::RunDirectory;
use multibeam_rt::uds;
use multibeam_state::Owner;
use multibeam_state::compat::{has_stored_phase, plugins_socket};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::results::runs::access::{RunAccess, out_of_reach};
use crate::results::runs::find::find;
use crate::services::directory::tries;
use crate::services::served::Served;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// Sends SIGTERM to whoever listens on one of its three sockets.
pub(crate) async fn stop(run: &RunDirectory) -> Result<(), Error> {
    let of_tries = find(&tries(run), None).ok().map(|tries| tries.socket());
    for socket in [run.socket(), plugins_socket(run)].into_iter().chain(of_tries) {
        if let Ok(Some(pid)) = uds::process_at(&socket).await {
            return kill(Pid::from_raw(pid), Signal::SIGTERM).or_fail(ErrorKind::Environment);
        }
    }
    Err(out_of_reach(run))
}

/// Its coordinator, which alone takes a cancel.
pub(crate) fn coordinator(access: RunAccess) -> Result<Box<Served>, Error> {
    let RunAccess::Running(_, served) = access else {
        return Err(
            Error::input("the run cannot be cancelled now").hint("`multibeam stop` ends it")
        );
    };
    Ok(served)
}

/// Lets a command write beside it, since it cannot be asked to write.
pub(crate) fn beside(run: &RunDirectory) -> Result<Owner, Error> {
    if has_stored_phase(run) { Err(out_of_reach(run)) } else { Ok(Owner::unlocked(run.path())) }
}

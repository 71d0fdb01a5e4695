//! Stopping and cancelling a run that another process runs.

use multibeam_proto::control::{CancelRequest, Empty};
use multibeam_results::layout::RunDirectory;

use super::access::{RunAccess, require_this_host};
use super::compat::old_process;
use super::process::call;
use crate::services::limits::Limit;
use crate::support::error::Error;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// Asks the program of a run to stop it, like Ctrl-C in its terminal. Gives the id of the run.
///
/// # Errors
/// When the run is not running, belongs to a coordinator service, or its program cannot be reached.
pub async fn stop(at: &Location, run: Option<&str>, notices: &Notices) -> Result<String, Error> {
    let stop = |access| async move {
        match access {
            RunAccess::Service(_) => Err(Limit::Stop.refusal()),
            RunAccess::Starting(run)
            | RunAccess::Running(run, _)
            | RunAccess::Finishing(run, _) => {
                if !call(&run, |mut process| async move { process.stop(Empty {}).await }).await? {
                    old_process::stop(&run).await?;
                }
                Ok(run.name())
            }
            RunAccess::Idle(run) => Err(not_under_way(&run)),
        }
    };
    RunAccess::find(at, run, notices).await?.visit(notices, stop).await
}

/// The answer to a cancel.
#[doc(hidden)]
#[derive(Debug)]
pub struct Cancelled {
    /// The id of the run.
    pub run: String,
    /// Whether it had ended before.
    pub has_ended: bool,
}

/// Cancels a run for good, in the name of `by`. `force` kills running specs.
///
/// # Errors
/// When the run is not running, or cannot be reached.
#[doc(hidden)]
pub async fn cancel(
    access: RunAccess,
    by: &str,
    force: bool,
    notices: &Notices,
) -> Result<Cancelled, Error> {
    let cancel = |access: RunAccess| async move {
        let mut served = match &access {
            RunAccess::Service(served) => served.clone(),
            RunAccess::Starting(run)
            | RunAccess::Running(run, _)
            | RunAccess::Finishing(run, _) => {
                let request = CancelRequest { by: by.to_owned(), force };
                if call(run, |mut process| async move { process.cancel(request).await }).await? {
                    return Ok(Cancelled { run: run.name(), has_ended: false });
                }
                old_process::coordinator(access)?
            }
            RunAccess::Idle(run) => return Err(not_under_way(run)),
        };
        let has_ended = served.cancel_as(by.to_owned(), force).await?.has_ended;
        Ok(Cancelled { run: served.run, has_ended })
    };
    access.visit(notices, cancel).await
}

fn not_under_way(run: &RunDirectory) -> Error {
    if let Err(elsewhere) = require_this_host(run) {
        return elsewhere;
    }
    Error::input("the run is not running")
        .hint("a stopped run locks no cluster, so it needs no cancel; `multibeam status` shows whether it can be resumed")
}

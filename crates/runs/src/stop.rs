//! Stops or cancels a run that is executing in another process. A stopped run can be resumed; a cancel is permanent.

use multibeam_proto::control::{CancelRequest, Empty};
use multibeam_run_format::layout::RunDirectory;
use multibeam_support::error::Error;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;

use crate::access::{RunAccess, ensure_no_other_host_writes};
use crate::control_socket::call_control_service;
use crate::grpc::limitations::ServiceLimitation;

/// Asks a run's process to stop, like Ctrl-C in its terminal. Returns the run id.
///
/// # Errors
/// When the run is not running, belongs to a coordinator service, or its process cannot be reached.
pub async fn stop(
    location: &Location,
    run: Option<&str>,
    notices: &Notices,
) -> Result<String, Error> {
    let stop = |access| async move {
        match access {
            RunAccess::Service(_) => Err(ServiceLimitation::Stop.into_error()),
            RunAccess::Starting(run)
            | RunAccess::Running(run, _)
            | RunAccess::Finishing(run, _) => {
                call_control_service(&run, async |mut client| client.stop(Empty {}).await).await?;
                Ok(run.name())
            }
            RunAccess::Idle(run) => Err(not_running_error(&run)),
        }
    };
    RunAccess::find(location, run, notices).await?.retry_on_phase_change(notices, stop).await
}

/// The result of a cancel request.
#[derive(Debug)]
pub struct CancelOutcome {
    /// The id of the run.
    pub run: String,
    /// Whether the run had already ended.
    pub has_ended: bool,
}

/// Cancels a run permanently, on behalf of `requester`. `force` kills running specs.
///
/// # Errors
/// When the run is not running, or cannot be reached.
pub async fn cancel_run(
    access: RunAccess,
    requester: &str,
    force: bool,
    notices: &Notices,
) -> Result<CancelOutcome, Error> {
    let cancel = |access: RunAccess| async move {
        match access {
            RunAccess::Service(mut client) => {
                let has_ended = client.cancel_as(requester.to_owned(), force).await?.has_ended;
                Ok(CancelOutcome { run: client.run, has_ended })
            }
            RunAccess::Starting(run)
            | RunAccess::Running(run, _)
            | RunAccess::Finishing(run, _) => {
                let request = CancelRequest { by: requester.to_owned(), force };
                call_control_service(&run, async |mut client| client.cancel(request).await).await?;
                Ok(CancelOutcome { run: run.name(), has_ended: false })
            }
            RunAccess::Idle(run) => Err(not_running_error(&run)),
        }
    };
    access.retry_on_phase_change(notices, cancel).await
}

fn not_running_error(run: &RunDirectory) -> Error {
    if let Err(other_host_error) = ensure_no_other_host_writes(run) {
        return other_host_error;
    }
    Error::input("the run is not running")
        .hint("a stopped run locks no cluster, so it needs no cancel; `multibeam status` shows whether it can be resumed")
}

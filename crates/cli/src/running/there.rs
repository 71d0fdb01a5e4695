//! A run on a coordinator service.

use std::path::Path;
use std::time::Duration;

use multibeam_proto::STANDBY;
use multibeam_proto::coordinator::v1::SubmitRequest;
use tonic::Status;

use super::end::{show, unwritten};
use super::follow::{CtrlC, follow};
use crate::args::RunLocation;
use crate::audit::collect::collect;
use crate::audit::spool::Spool;
use crate::error::{CliError, Exit};
use crate::results::fetch::fetch_all;
use crate::results::paste::RunAt;
use crate::results::timeline;
use crate::services::connect::find_active;
use crate::services::served::Served;
use crate::terminal::say;
use crate::view::Look;

/// If a coordinator takes longer to start a run, the user is told why.
const SHORT_WAIT: Duration = Duration::from_secs(2);

/// Follows a run at `location` to its end, and writes its files to `results` on this host.
///
/// # Errors
/// When it cannot be followed, or its results cannot be written.
pub(super) async fn follow_there(
    served: &Served,
    location: &RunLocation,
    results: &Path,
    look: Look,
) -> Result<Exit, CliError> {
    let directory = results.join(&served.run);
    let spool = Spool::start(&directory).await?;
    let status = follow(served, look, CtrlC::Cancels).await?;
    timeline::fetch(served, &directory).await;
    let written = fetch_all(&served.results, &served.run, &directory).await;
    let summary = written.map_err(|error| unwritten(&error, &served.run))?;
    spool.close(status.verdict.is_some()).await;
    collect(&directory);
    show(&status, &summary, &directory, RunAt::There(location), look)
}

/// Submits a new run, or one to resume.
///
/// # Errors
/// When the coordinator refuses it.
pub(super) async fn submit(served: &mut Served, request: SubmitRequest) -> Result<(), CliError> {
    loop {
        match submit_once(served, request.clone()).await {
            // It was active a moment ago. A standby has done nothing with the request.
            Err(status) if status.metadata().contains_key(STANDBY) => {
                find_active(&served.endpoints, 1).await?;
            }
            submitted => {
                served.run = submitted?;
                return Ok(());
            }
        }
    }
}

async fn submit_once(served: &mut Served, request: SubmitRequest) -> Result<String, Status> {
    let why = match request.resume_run {
        Some(_) => {
            "waiting for the coordinator: if it cannot reach a worker that the run had, it has to wait until the worker's lease has expired"
        }
        None => "waiting for the coordinator: it has to store the run at its aggregators first",
    };
    let submitted = served.coordinator.submit(request);
    tokio::pin!(submitted);
    let submitted = match tokio::time::timeout(SHORT_WAIT, &mut submitted).await {
        Ok(submitted) => submitted,
        Err(_) => {
            say(why);
            submitted.await
        }
    };
    Ok(submitted?.into_inner().run)
}

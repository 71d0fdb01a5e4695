//! `multibeam cancel`

use multibeam_runner::runs::access::RunAccess;
use multibeam_runner::runs::stop::{Cancelled, cancel};
use multibeam_runner::services::served::user_name;

use crate::args::CancelArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::say;

/// Cancels a run that is in progress.
pub(super) async fn run(args: CancelArgs) -> Result<Exit, CliError> {
    let access = RunAccess::find(&(&args.location).into(), args.run.as_deref(), &notices()).await?;
    let Cancelled { run, has_ended } = cancel(access, &user_name(), args.force, &notices()).await?;
    if has_ended {
        say(format_args!("run {run} has already ended"));
    } else {
        say(format_args!("cancelling {run}"));
    }
    Ok(Exit::SUCCESS)
}

//! `multibeam cancel`: cancels a run permanently.

use multibeam_runs::access::RunAccess;
use multibeam_runs::grpc::served::user_name;
use multibeam_runs::stop::{CancelOutcome, cancel_run};

use crate::args::CancelArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::print_message;

/// Cancels a run that is in progress.
pub(super) async fn run(args: CancelArgs) -> Result<Exit, CliError> {
    let access =
        RunAccess::find(&(&args.location).into(), args.run.as_deref(), &stderr_notices()).await?;
    let CancelOutcome { run, has_ended } =
        cancel_run(access, &user_name(), args.force, &stderr_notices()).await?;
    if has_ended {
        print_message(format_args!("run {run} has already ended"));
    } else {
        print_message(format_args!("cancelling {run}"));
    }
    Ok(Exit::SUCCESS)
}

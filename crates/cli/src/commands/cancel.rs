//! `multibeam cancel`

use multibeam_runner::plugins::are_running;
use multibeam_runner::runs::find::{Found, look};

use crate::args::CancelArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::say;

/// Cancels a run that is under way.
pub(super) async fn run(args: CancelArgs) -> Result<Exit, CliError> {
    let mut served = match look(&(&args.location).into(), args.run.as_deref(), &notices()).await? {
        Found::Served(served) => served,
        Found::Left(left) if are_running(&left).await => {
            return Err(CliError::input("only the plugins of the run are under way")
                .hint("`multibeam stop` ends them, and removes their pods"));
        }
        Found::Left(_) => return Err(CliError::input("the run is not under way")),
    };
    if served.cancel(args.force).await?.has_ended {
        say(format_args!("run {} has already ended", served.run));
    } else {
        say(format_args!("cancelling {}", served.run));
    }
    Ok(Exit::SUCCESS)
}

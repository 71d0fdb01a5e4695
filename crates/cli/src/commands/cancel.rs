//! `multibeam cancel`

use multibeam_runner::plugins::are_running;
use multibeam_runner::runs::find::{Asked, ask};
use multibeam_runner::services::served::Served;

use crate::args::CancelArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::say;

/// Cancels a run that is under way.
pub(super) async fn run(args: CancelArgs) -> Result<Exit, CliError> {
    let cancel =
        async |served: &mut Served| served.cancel(args.force).await.map_err(CliError::from);
    match ask(&(&args.location).into(), args.run.as_deref(), &notices(), cancel).await? {
        Asked::Served(served, answer) if answer.has_ended => {
            say(format_args!("run {} has already ended", served.run));
        }
        Asked::Served(served, _) => say(format_args!("cancelling {}", served.run)),
        Asked::Left(left) if are_running(&left).await => {
            return Err(CliError::input("only the plugins of the run are under way")
                .hint("`multibeam stop` ends them, and removes their pods"));
        }
        Asked::Left(_) => return Err(CliError::input("the run is not under way")),
    }
    Ok(Exit::SUCCESS)
}

//! `multibeam stop`

use multibeam_runner::runs::paste::{RunAt, command};
use multibeam_runner::runs::stop::stop;

use crate::args::StopArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::say;

/// Stops a run that is in progress, like Ctrl-C in its terminal.
pub(super) async fn run(args: StopArgs) -> Result<Exit, CliError> {
    let run = stop(&(&args.location).into(), args.run.as_deref(), &notices()).await?;
    let resume = command(&["run", "--resume", &run], RunAt::Here(args.location.results()));
    say(format_args!("stopping {run}; resume with `{resume}`"));
    Ok(Exit::SUCCESS)
}

//! `multibeam stop`

use multibeam_results::layout::RunDirectory;
use multibeam_runner::runs::paste::{RunAt, command};
use multibeam_runner::runs::stop::stop;
use multibeam_state::{Activity, Phase, observe};

use crate::args::StopArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::say;

/// Stops a run that is in progress, like Ctrl-C in its terminal.
pub(super) async fn run(args: StopArgs) -> Result<Exit, CliError> {
    let run = stop(&(&args.location).into(), args.run.as_deref(), &notices()).await?;
    let directory = RunDirectory::new(args.location.results(), &run);
    if let Phase::Active(Activity::Starting) | Phase::Died(Activity::Starting) = observe(&directory)
    {
        say(format_args!("stopping {run} before its first spec"));
        return Ok(Exit::SUCCESS);
    }
    let resume = command(&["run", "--resume", &run], RunAt::Here(args.location.results()));
    say(format_args!("stopping {run}; resume with `{resume}`"));
    Ok(Exit::SUCCESS)
}

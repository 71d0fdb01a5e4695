//! `multibeam stop`: stops a local run so that it can be resumed.

use multibeam_run_dir::{Activity, Phase, observe_phase};
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::paste::{RunAt, format_command};
use multibeam_runs::stop::stop;

use crate::args::StopArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::print_message;

/// Stops a run that is in progress, like Ctrl-C in its terminal.
pub(super) async fn run(args: StopArgs) -> Result<Exit, CliError> {
    let run = stop(&(&args.location).into(), args.run.as_deref(), &stderr_notices()).await?;
    let directory = RunDirectory::new(args.location.results_dir(), &run);
    if let Phase::Active(Activity::Starting) | Phase::Died(Activity::Starting) =
        observe_phase(&directory)
    {
        print_message(format_args!("stopping {run} before its first spec"));
        return Ok(Exit::SUCCESS);
    }
    let resume =
        format_command(&["run", "--resume", &run], RunAt::Here(args.location.results_dir()));
    print_message(format_args!("stopping {run}; resume with `{resume}`"));
    Ok(Exit::SUCCESS)
}

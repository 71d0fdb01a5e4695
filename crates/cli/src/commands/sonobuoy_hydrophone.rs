//! `multibeam sonobuoy` and `multibeam hydrophone`: drop-in replacements for those tools.

use multibeam_files::output::Stdout;
use multibeam_rt::drain::{ShutdownSignal, Signals};
use multibeam_switching::{Failure, Tool, run_command_line};

use crate::args::RawArgs;
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;

/// Runs a Sonobuoy or Hydrophone command line. The exit statuses are those of these tools.
pub(super) async fn run(tool: Tool, args: RawArgs) -> Result<Exit, CliError> {
    Ok(run_tool(tool, args).await.map_err(CliError::print_now).unwrap_or(Exit::FAILED))
}

async fn run_tool(tool: Tool, args: RawArgs) -> Result<Exit, CliError> {
    let args: Result<Vec<String>, _> = args.args.into_iter().map(|arg| arg.into_string()).collect();
    let args = args.map_err(|arg| CliError::input(format!("expected UTF-8, got {arg:?}")))?;
    let mut signals = Signals::new().or_exit_status(Exit::ENVIRONMENT)?;
    let version = env!("MULTIBEAM_VERSION");
    let notices = stderr_notices();
    let mut signal = None;
    let interrupt = async { signal = Some(signals.recv().await) };
    let result = run_command_line(tool, &args, version, &mut Stdout, &notices, interrupt).await;
    let Err(Failure { error, lacks_results }) = result else { return Ok(Exit::SUCCESS) };
    let _printed = error.map(|error| CliError::from(error).print_now());
    Ok(match signal {
        // What a shell reports for the real tools, which these signals kill.
        Some(ShutdownSignal::Interrupt) => Exit(130),
        Some(ShutdownSignal::Terminate) => Exit(143),
        None if lacks_results => Exit::INCOMPLETE,
        None => Exit::FAILED,
    })
}

//! `multibeam web`: serves the web UI.

use multibeam_services::signals;
use multibeam_web::{Source, serve_during};

use crate::args::WebArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::print_message;

/// Serves the web UI until a signal arrives.
pub(super) async fn run(args: WebArgs) -> Result<Exit, CliError> {
    let source = Source::at((&args.location).into(), stderr_notices()).await?;
    let mut signals = signals()?;
    let shutdown = async {
        print_message("press Ctrl-C to stop; runs continue");
        signals.recv().await;
        Ok(Exit::SUCCESS)
    };
    serve_during(args.listen, source, args.notes, shutdown).await
}

//! `multibeam web`: serves the web UI.

use multibeam_services::install_signal_handlers;
use multibeam_web::{WebDataSource, serve_during};

use crate::args::WebArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::print_message;

/// Serves the web UI until a signal arrives.
pub(super) async fn run(args: WebArgs) -> Result<Exit, CliError> {
    let source = WebDataSource::at((&args.location).into(), stderr_notices()).await?;
    let mut signals = install_signal_handlers()?;
    let shutdown = async {
        print_message("press Ctrl-C to stop; runs continue");
        signals.recv().await;
        Ok(Exit::SUCCESS)
    };
    serve_during(args.listen, source, args.notes, shutdown).await
}

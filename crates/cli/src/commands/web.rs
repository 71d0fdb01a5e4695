//! `multibeam web`

use multibeam_services::signals;
use multibeam_web::{Source, serve_during};

use crate::args::WebArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::say;

/// Serves the pages of runs until it is asked to stop.
pub(super) async fn run(args: WebArgs) -> Result<Exit, CliError> {
    let source = Source::at((&args.location).into(), notices()).await?;
    let mut signals = signals()?;
    let asked = async {
        say("press Ctrl-C to stop; runs continue");
        signals.asked().await;
        Ok(Exit::SUCCESS)
    };
    serve_during(args.listen, source, args.notes, asked).await
}

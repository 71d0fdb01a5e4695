//! The entry point of `multibeam sonobuoy` and `multibeam hydrophone`.

use std::io::Write;

use multibeam_support::error::Error;
use multibeam_support::files::read_text;
use multibeam_support::notice::Notices;

use crate::perform::{failed_specs, forget_ended_run, perform};
use crate::request::Tool;
use crate::translate::{hydrophone, scope_of_run, sonobuoy};

/// Translates a command line and executes it, as [`perform`](crate::perform()) does.
///
/// # Errors
/// When the command line is rejected or cannot be executed. A child command that has printed its own error gives
/// `Ok(false)` instead.
pub async fn run_command_line(
    tool: Tool,
    args: &[String],
    version: &str,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let translated = match tool {
        Tool::Sonobuoy => {
            let working_dir = std::env::current_dir().unwrap_or_default();
            sonobuoy(args, &working_dir, failed_specs, read_text).inspect_err(|_| {
                // The calling script may continue, and must not mistake the previous run's results for this run's.
                if let Some(scope) = scope_of_run(args) {
                    forget_ended_run(&scope, notices);
                }
            })
        }
        Tool::Hydrophone => hydrophone(args, &std::env::var("HOME").unwrap_or_default(), read_text),
    };
    perform(translated?, version, out, notices).await
}

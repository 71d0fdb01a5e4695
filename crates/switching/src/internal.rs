//! The entry point of `multibeam sonobuoy` and `multibeam hydrophone`. It may change in any release.

use std::io::Write;

use multibeam_runner::files::read_text;
use multibeam_runner::{Error, Notices};

use crate::perform::{failed_specs, forget_ended_run, perform_translation};
use crate::request::Tool;
use crate::translate::{scope_of_run, translate_hydrophone, translate_sonobuoy};

/// Translates a command line and carries it out, as [`perform`](crate::perform) does.
///
/// # Errors
/// When it is refused or cannot be carried out, unless a command that it has called has said why.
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
            translate_sonobuoy(args, &working_dir, failed_specs, read_text).inspect_err(|_| {
                // The script may go on, and must not take the results of the last run for those of this one.
                if let Some(scope) = scope_of_run(args) {
                    forget_ended_run(&scope, notices);
                }
            })
        }
        Tool::Hydrophone => {
            translate_hydrophone(args, &std::env::var("HOME").unwrap_or_default(), read_text)
        }
    };
    perform_translation(translated?, version, out, notices).await
}

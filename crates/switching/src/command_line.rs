//! The entry point of `multibeam sonobuoy` and `multibeam hydrophone`.

use std::io::Write;

use multibeam_support::error::Error;
use multibeam_support::files::read_text;
use multibeam_support::notice::Notices;

use crate::perform::{ThisHost, forget_ended_run, perform};
use crate::request::Tool;
use crate::translate::{hydrophone, sonobuoy};

/// A command has failed.
#[derive(Debug)]
pub struct Failure {
    /// Why; `None` if that has been printed.
    pub error: Option<Error>,
    /// Whether results were asked for, and there are none. Sonobuoy exits with 2 then, and otherwise with 1.
    pub lacks_results: bool,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self { error: Some(error), lacks_results: false }
    }
}

/// Translates a command line and executes it.
///
/// # Errors
/// When the command line is rejected or cannot be executed, or Hydrophone's tests fail.
pub async fn run_command_line(
    tool: Tool,
    args: &[String],
    version: &str,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<(), Failure> {
    let host = ThisHost::new(notices);
    let translated = match tool {
        Tool::Sonobuoy => sonobuoy(args, &host).await.map_err(|refusal| {
            // The calling script may continue, and must not mistake the previous run's results for this run's.
            refusal.run.inspect(|scope| forget_ended_run(scope, notices));
            refusal.error
        }),
        Tool::Hydrophone => hydrophone(args, &std::env::var("HOME").unwrap_or_default(), read_text),
    };
    match perform(translated?, version, out, notices).await? {
        true => Ok(()),
        false => Err(Failure { error: None, lacks_results: false }),
    }
}

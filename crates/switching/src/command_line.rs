//! The entry point of `multibeam sonobuoy` and `multibeam hydrophone`.

use std::io::Write;
use std::pin::pin;

use multibeam_support::error::Error;
use multibeam_support::files::read_text;
use multibeam_support::notice::Notices;

use crate::perform::{ThisHost, forget_ended_run, perform};
use crate::request::{Action, Request, Tool};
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

/// Translates a command line and executes it, until `interrupt` completes.
///
/// # Errors
/// When the command line is rejected, interrupted, or cannot be executed, or Hydrophone's tests fail.
pub async fn run_command_line(
    tool: Tool,
    args: &[String],
    version: &str,
    out: &mut dyn Write,
    notices: &Notices,
    interrupt: impl Future,
) -> Result<(), Failure> {
    // The host owns downloaded and generated files, which the request refers to.
    let host = ThisHost::new(notices);
    let mut interrupt = pin!(interrupt);
    let interrupted = Error::environment("interrupted");
    let request = tokio::select! {
        request = translate(tool, args, &host, notices) => request?,
        _ = &mut interrupt => return Err(interrupted.into()),
    };
    let interrupted = if matches!(
        request.action,
        Action::Run { .. } | Action::Wait(_) | Action::Logs { follow: true, .. }
    ) {
        let end = if tool == Tool::Sonobuoy { "sonobuoy delete" } else { "hydrophone --cleanup" };
        interrupted.hint(format!("a run that has started continues; `{end}` ends it"))
    } else {
        interrupted
    };
    tokio::select! {
        result = perform(request, version, out, notices) => {
            result?.then_some(()).ok_or(Failure { error: None, lacks_results: false })
        }
        _ = interrupt => Err(interrupted.into()),
    }
}

async fn translate(
    tool: Tool,
    args: &[String],
    host: &ThisHost,
    notices: &Notices,
) -> Result<Request, Error> {
    match tool {
        Tool::Sonobuoy => sonobuoy(args, host).await.map_err(|refusal| {
            // The calling script may continue, and must not mistake the previous run's results for this run's.
            if let Some(scope) = &refusal.run {
                forget_ended_run(scope, notices);
            }
            refusal.error
        }),
        Tool::Hydrophone => hydrophone(args, &std::env::var("HOME").unwrap_or_default(), read_text),
    }
}

//! The exit statuses ([`Exit`]) and errors ([`CliError`]) of commands.

use std::error::Error;
use std::process::ExitCode;
use std::{fmt, io};

use multibeam_conformance::input::InputError;
use multibeam_coverage::StoreError;
use multibeam_images::ImageError;
use multibeam_model::judgement::Judgement;
use multibeam_model::outcome::Verdict;
use multibeam_reader::ReadError;
use multibeam_run_format::ExportError;
use multibeam_runs::fetch::FetchError;
use multibeam_support::error::ErrorKind;
use multibeam_text::{format_error_chain, format_hint};
use tonic::Status;

use crate::terminal::{OutputError, diagnostic_styles, print_stderr, sanitize_lines};

/// An exit status of `multibeam`. `multibeam --help` lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exit(pub u8);

impl Exit {
    /// Success.
    pub const SUCCESS: Self = Self(0);
    /// Specs failed.
    pub const FAILED: Self = Self(1);
    /// The run is incomplete.
    pub(crate) const INCOMPLETE: Self = Self(2);
    /// The input is invalid; nothing was started.
    pub const INPUT: Self = Self(3);
    /// The environment failed: a disk, a network, or a cluster.
    pub const ENVIRONMENT: Self = Self(4);

    /// The status for a failure to create a directory. A file in the way counts as invalid input.
    pub(crate) fn from_create_dir_error(error: &io::Error) -> Self {
        ErrorKind::from_create_dir_error(error).into()
    }
}

impl From<ErrorKind> for Exit {
    fn from(kind: ErrorKind) -> Self {
        match kind {
            ErrorKind::Input => Self::INPUT,
            ErrorKind::Environment => Self::ENVIRONMENT,
            ErrorKind::Interrupted => Self::INCOMPLETE,
        }
    }
}

impl From<Verdict> for Exit {
    fn from(verdict: Verdict) -> Self {
        Self(verdict.exit_status())
    }
}

impl From<Judgement> for Exit {
    fn from(judgement: Judgement) -> Self {
        Self(judgement.exit_status())
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.0)
    }
}

/// Why a command failed.
#[derive(Debug)]
pub enum CliError {
    /// A single error with a message.
    Failed(Failure),
    /// Validation findings for a file that the user wrote, each rendered with its source line.
    Findings(String),
    /// One error, and others after it. The first one decides the exit status.
    Several(Box<Self>, Vec<Self>),
    /// A broken pipe on standard output, as after `| head`. No message is printed, and the exit status is 0.
    Unread,
    /// The error has already been printed.
    Printed(Exit),
}

/// An error message with its context, hints, and exit status.
#[derive(Debug)]
pub struct Failure {
    exit: Exit,
    /// Where the error happened, printed in a line before the error.
    context: Option<String>,
    /// The message, with its causes.
    message: String,
    /// Suggested fixes, each printed on a line after the error.
    hints: Vec<String>,
}

impl CliError {
    /// The input is invalid.
    pub(crate) fn input(message: impl Into<String>) -> Self {
        Self::new(Exit::INPUT, message)
    }

    /// A disk, a network, or a cluster failed.
    pub(crate) fn environment(message: impl Into<String>) -> Self {
        Self::new(Exit::ENVIRONMENT, message)
    }

    pub(crate) fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self::Failed(Failure { exit, context: None, message: message.into(), hints: Vec::new() })
    }

    /// An error and its causes.
    pub(crate) fn from_error(exit: Exit, error: &dyn Error) -> Self {
        let message = format_error_chain(error);
        // Strip a trailing newline, which would print as an empty line.
        Self::new(exit, message.strip_suffix('\n').unwrap_or(&message))
    }

    /// Adds a suggested fix.
    #[must_use]
    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Self {
        if let Self::Failed(failure) = &mut self {
            failure.hints.push(hint.into());
        }
        self
    }

    /// Adds where the error happened, such as `in results/junit_01.xml`.
    #[must_use]
    pub(crate) fn context(mut self, context: impl Into<String>) -> Self {
        if let Self::Failed(failure) = &mut self {
            failure.context = Some(context.into());
        }
        self
    }

    /// Adds an error that happened after this one.
    #[must_use]
    pub(crate) fn followed_by(self, later: Self) -> Self {
        match self {
            Self::Several(first, mut others) => {
                others.push(later);
                Self::Several(first, others)
            }
            first => Self::Several(Box::new(first), vec![later]),
        }
    }

    /// The exit status for this error.
    pub(crate) fn exit_status(&self) -> Exit {
        match self {
            Self::Failed(failure) => failure.exit,
            Self::Findings(_) => Exit::INPUT,
            Self::Several(first, _) => first.exit_status(),
            Self::Unread => Exit::SUCCESS,
            Self::Printed(exit) => *exit,
        }
    }

    /// Prints the error immediately, so that the user sees it before a slow clean-up. Returns [`CliError::Printed`],
    /// which keeps the exit status and prints nothing when the command ends.
    #[must_use]
    pub(crate) fn print_now(self) -> Self {
        print_stderr(&self);
        Self::Printed(self.exit_status())
    }
}

/// Formats the error for printing, with line breaks. Control characters are escaped, because the text may come from a
/// server, a suite, or an archive.
impl fmt::Display for CliError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Failed(failure) => f.write_str(&sanitize_lines(&failure.to_string())),
            Self::Findings(text) => f.write_str(text),
            Self::Several(first, others) => {
                write!(f, "{first}")?;
                others.iter().try_for_each(|other| write!(f, "{other}"))
            }
            Self::Unread | Self::Printed(_) => Ok(()),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { context, message, hints, .. } = self;
        if let Some(context) = context {
            writeln!(f, "{context}:")?;
        }
        writeln!(f, "error: {message}")?;
        hints.iter().try_for_each(|hint| writeln!(f, "  {}", format_hint(hint)))
    }
}

impl From<&multibeam_support::error::Error> for CliError {
    fn from(error: &multibeam_support::error::Error) -> Self {
        let exit = error.kind().into();
        let first = if error.is_announced() {
            Self::Printed(exit)
        } else if let Some(diagnostics) = error.findings() {
            Self::Findings(diagnostics.render(&diagnostic_styles()))
        } else {
            Self::Failed(Failure {
                exit,
                context: error.context().map(str::to_owned),
                message: error.message().to_owned(),
                hints: error.hints().to_vec(),
            })
        };
        error.later_errors().iter().map(Self::from).fold(first, Self::followed_by)
    }
}

/// Converts library errors through the runner's error type, which classifies them as input or environment errors.
macro_rules! from_library {
    ($($error:ty),*) => {$(
        impl From<$error> for CliError {
            fn from(error: $error) -> Self {
                Self::from(&multibeam_support::error::Error::from(error))
            }
        }
    )*};
}

from_library!(ExportError, FetchError, ImageError, InputError, ReadError, Status, StoreError);

impl From<multibeam_support::error::Error> for CliError {
    fn from(error: multibeam_support::error::Error) -> Self {
        Self::from(&error)
    }
}

impl From<OutputError> for CliError {
    fn from(error: OutputError) -> Self {
        match error.0.kind() {
            io::ErrorKind::BrokenPipe => Self::Unread,
            _ => Self::environment(error.to_string()),
        }
    }
}

/// Turns errors of other crates into a [`CliError`].
pub(crate) trait OrExitStatus<T> {
    /// Fails with this exit status, and with the error and its causes as text.
    fn or_exit_status(self, exit: Exit) -> Result<T, CliError>;
}

impl<T, E: Error> OrExitStatus<T> for Result<T, E> {
    fn or_exit_status(self, exit: Exit) -> Result<T, CliError> {
        self.map_err(|error| CliError::from_error(exit, &error))
    }
}

/// Combines the results of a task and of a step that always follows it, keeping both errors.
pub(crate) fn combine_results<T>(
    task_result: Result<T, CliError>,
    cleanup_result: Result<(), CliError>,
) -> Result<T, CliError> {
    match (task_result, cleanup_result) {
        (Err(first), Err(later)) => Err(first.followed_by(later)),
        (task_result, cleanup_result) => cleanup_result.and(task_result),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    enum WrappingError {
        #[error("cannot connect")]
        OmitsSource(#[source] io::Error),
        #[error("cannot connect: {0}")]
        IncludesSource(#[source] io::Error),
    }

    #[test]
    fn a_cleanup_error_does_not_hide_the_task_error() {
        let (input_error, disk_full_error) =
            (|| CliError::input("wrong"), || CliError::environment("full"));
        let error = combine_results::<()>(Err(input_error()), Err(disk_full_error())).unwrap_err();
        assert_eq!(
            (error.exit_status(), &*error.to_string()),
            (Exit::INPUT, "error: wrong\nerror: full\n")
        );
        assert_eq!(
            combine_results(Ok(1), Err(disk_full_error())).unwrap_err().exit_status(),
            Exit::ENVIRONMENT
        );
        assert_eq!(
            combine_results::<()>(Err(input_error()), Ok(())).unwrap_err().exit_status(),
            Exit::INPUT
        );
    }

    #[test]
    fn a_cause_is_printed_once() {
        let cause = || io::Error::other("no such host");
        for error in [WrappingError::OmitsSource(cause()), WrappingError::IncludesSource(cause())] {
            assert_eq!(format_error_chain(&error), "cannot connect: no such host");
            let printed = CliError::from_error(Exit::INPUT, &error).to_string();
            assert_eq!(printed, "error: cannot connect: no such host\n");
        }
    }

    #[test]
    fn an_error_has_context_message_and_hints() {
        let error = CliError::environment("no results").context("in run r").hint("wait");
        assert_eq!(error.to_string(), "in run r:\nerror: no results\n  (hint: wait)\n");
        assert_eq!(error.exit_status(), Exit::ENVIRONMENT);
    }

    #[test]
    fn untrusted_text_is_escaped_and_keeps_its_lines() {
        let untrusted_text = "it printed:\n\u{1b}[2J\tx";
        let error = io::Error::other(format!("{untrusted_text}\n"));
        for error in [
            CliError::from_error(Exit::INPUT, &error),
            CliError::input(untrusted_text),
            CliError::from(Status::internal(untrusted_text)),
        ] {
            assert_eq!(error.to_string(), "error: it printed:\n\\u{1b}[2J  x\n");
        }
    }

    #[test]
    fn a_closed_output_pipe_is_not_reported() {
        let closed_pipe = CliError::from(OutputError(io::ErrorKind::BrokenPipe.into()));
        assert_eq!(
            (closed_pipe.exit_status(), closed_pipe.to_string().as_str()),
            (Exit::SUCCESS, "")
        );
        let disk_full = CliError::from(OutputError(io::ErrorKind::StorageFull.into()));
        assert_eq!(disk_full.exit_status(), Exit::ENVIRONMENT);
        assert!(disk_full.to_string().starts_with("error: cannot write the output: "));
    }
}

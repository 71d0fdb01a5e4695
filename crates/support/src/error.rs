//! The error type, with messages and hints for the user.

use std::error::Error as StdError;
use std::panic::AssertUnwindSafe;
use std::{fmt, io};

use multibeam_conformance::input::InputError;
use multibeam_coverage::StoreError;
use multibeam_files::OutputError;
use multibeam_images::ImageError;
use multibeam_reader::ReadError;
use multibeam_rt::backoff::root_cause_message;
use multibeam_run_format::ExportError;
use multibeam_runfile::{Diagnostics, Severity, Styles};
use multibeam_text::{Hinted, HintedText, format_error_chain, sanitize_line, with_hints};
use tonic::{Code, Status};

/// An error for the user. It is displayed as one line with its causes, and [`Error::hints`] say what to do.
/// [`source`](StdError::source) returns the underlying error, for callers that need its type.
#[derive(Debug)]
pub struct Error(Box<Inner>);

/// The cause of an error: invalid input, the environment, or an interruption.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The input is wrong, and nothing was started.
    Input,
    /// A disk, a network, or a cluster failed.
    Environment,
    /// The run was stopped, or the caller stopped following it.
    Interrupted,
}

/// Errors and warnings about the user's files or flags.
#[derive(Debug)]
pub struct Findings {
    /// The findings that have no position in a file.
    pub unplaced: Vec<(Severity, String)>,
    /// The findings in a file, each with its line.
    pub in_file: Option<Diagnostics>,
}

#[derive(Debug)]
struct Inner {
    kind: ErrorKind,
    message: String,
    /// The source is never mutated, so it is unwind safe.
    source: Option<AssertUnwindSafe<Box<dyn StdError + Send + Sync>>>,
    context: Option<String>,
    hints: Vec<String>,
    findings: Option<Findings>,
    later_errors: Vec<Error>,
    is_announced: bool,
}

/// Turns errors of other crates into an [`Error`].
pub trait OrFail<T> {
    /// Converts the error to an [`Error`] of this kind, whose message is the text of the original error and its causes.
    ///
    /// # Errors
    /// When `self` is an error.
    fn or_fail(self, kind: ErrorKind) -> Result<T, Error>;
}

/// Like [`OrFail`], but keeps the original error as the source. `OrFail` cannot do that, because it also accepts error
/// types that are not `'static`.
pub trait OrFailWithSource<T> {
    /// Turns an error into an [`Error`] of this kind.
    fn or_fail(self, kind: ErrorKind) -> Result<T, Error>;
}

impl Error {
    /// An error of this kind.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self(Box::new(Inner {
            kind,
            message: message.into(),
            source: None,
            context: None,
            hints: Vec::new(),
            findings: None,
            later_errors: Vec::new(),
            is_announced: false,
        }))
    }

    /// An error for invalid input.
    pub fn input(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Input, message)
    }

    /// An error for a failure of a disk, a network, or a cluster.
    pub fn environment(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Environment, message)
    }

    /// An error with the text of a borrowed error and of its causes. It has no source.
    pub fn from_error_text(kind: ErrorKind, error: &dyn StdError) -> Self {
        let message = format_error_chain(error);
        Self::new(kind, message.strip_suffix('\n').unwrap_or(&message))
    }

    /// An error that has the text of `source` and of its causes, and keeps `source`.
    pub fn from_source(kind: ErrorKind, source: impl StdError + Send + Sync + 'static) -> Self {
        let mut error = Self::from_error_text(kind, &source);
        error.0.source = Some(AssertUnwindSafe(Box::new(source)));
        error
    }

    /// An error with this text and hint.
    pub fn from_text(kind: ErrorKind, text: HintedText) -> Self {
        let mut error = Self::new(kind, text.text);
        error.0.hints.extend(text.hint);
        error
    }

    /// Like [`Self::from_source`], but the hint of `source` becomes one of [`Self::hints`].
    pub fn from_hinted(kind: ErrorKind, source: impl Hinted + Send + Sync + 'static) -> Self {
        let mut error = Self::from_text(kind, HintedText::of(&source));
        error.0.source = Some(AssertUnwindSafe(Box::new(source)));
        error
    }

    /// Keeps `source`, and adds its text to the message after a colon.
    #[must_use]
    pub fn caused_by(mut self, source: impl StdError + Send + Sync + 'static) -> Self {
        self.0.message += &format!(": {source}");
        self.0.source = Some(AssertUnwindSafe(Box::new(source)));
        self
    }

    /// Adds advice for the user, after the earlier hints.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.0.hints.push(hint.into());
        self
    }

    /// Adds where the error happened, such as `in results/junit_01.xml`.
    #[must_use]
    pub fn with_context(mut self, context: impl Into<String>) -> Self {
        self.0.context = Some(context.into());
        self
    }

    /// Adds an error that happened after this one.
    #[must_use]
    pub fn followed_by(mut self, later: Self) -> Self {
        self.0.later_errors.push(later);
        self
    }

    /// Whether the error is due to invalid input, the environment, or an interruption.
    pub fn kind(&self) -> ErrorKind {
        self.0.kind
    }

    /// What went wrong, with its causes.
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// Where the error happened.
    pub fn context(&self) -> Option<&str> {
        self.0.context.as_deref()
    }

    /// Advice for the user, the most specific first.
    pub fn hints(&self) -> &[String] {
        &self.0.hints
    }

    /// The findings about the user's input, if they caused this error. The message includes them without colors.
    pub fn findings(&self) -> Option<&Findings> {
        self.0.findings.as_ref()
    }

    /// The errors that happened after this one.
    pub fn later_errors(&self) -> &[Self] {
        &self.0.later_errors
    }

    /// Whether the error was already sent as a [`Notice::Failure`](crate::notice::Notice::Failure), and need not be shown
    /// again.
    pub fn is_announced(&self) -> bool {
        self.0.is_announced
    }

    pub(crate) fn mark_announced(mut self) -> Self {
        self.0.is_announced = true;
        self
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(context) = self.context() {
            write!(f, "{context}: ")?;
        }
        f.write_str(&with_hints(self.message(), self.hints()))?;
        self.later_errors().iter().try_for_each(|later| write!(f, "; {later}"))
    }
}

impl StdError for Error {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        Some(&*self.0.source.as_ref()?.0)
    }
}

impl From<Findings> for Error {
    fn from(findings: Findings) -> Self {
        let mut error = Self::input(findings.render(&Styles::PLAIN).trim_end());
        error.0.findings = Some(findings);
        error
    }
}

/// An error from a service.
impl From<Status> for Error {
    fn from(status: Status) -> Self {
        Self::new(ErrorKind::from_grpc_code(status.code()), root_cause_message(&status))
    }
}

/// A missing file is wrong input; a failing disk is not.
impl From<InputError> for Error {
    fn from(error: InputError) -> Self {
        let is_input = match &error {
            InputError::Io { source, .. } => {
                matches!(source.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied)
            }
            _ => true,
        };
        Self::from_hinted(ErrorKind::input_if(is_input), error)
    }
}

/// Results that cannot be exported are wrong input, unless the disk failed.
impl From<ExportError> for Error {
    fn from(error: ExportError) -> Self {
        Self::from_hinted(ErrorKind::input_if(!matches!(error, ExportError::Io(_))), error)
    }
}

impl From<ReadError> for Error {
    fn from(error: ReadError) -> Self {
        match (error.hint(), error) {
            (_, ReadError::Archive(error)) => error.into(),
            (_, ReadError::Target { run, target, source }) => Self::from(*source)
                .with_context(format!("in the results of target {target} of run {run}")),
            (Some(hint), error) => Self::from_source(ErrorKind::Input, error).hint(hint),
            (None, error) => Self::from_source(ErrorKind::Input, error),
        }
    }
}

impl From<OutputError> for Error {
    fn from(error: OutputError) -> Self {
        match error {
            OutputError::Io(..) => Self::from_source(ErrorKind::Environment, error),
            OutputError::DamagedRecord(..) => Self::from_source(ErrorKind::Input, error).hint(
                "restore it, for example from git, or delete it; Multibeam then forgets which files are its own",
            ),
            OutputError::UnknownFormat(..) => Self::from_source(ErrorKind::Input, error)
                .hint("use the release of Multibeam that has written it"),
            OutputError::Foreign(_)
            | OutputError::Changed(_)
            | OutputError::OtherRun(..)
            | OutputError::OnlyCopy(_) => Self::from_source(ErrorKind::Input, error)
                .hint("move it away, or choose another place to write to"),
        }
    }
}

impl From<ImageError> for Error {
    fn from(error: ImageError) -> Self {
        Self::from_hinted(ErrorKind::input_if(error.is_input_error()), error)
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Self {
        Self::from_hinted(ErrorKind::input_if(error.is_user_error()), error)
    }
}

impl ErrorKind {
    /// [`Self::Input`] if `is_input`, or else [`Self::Environment`].
    pub fn input_if(is_input: bool) -> Self {
        if is_input { Self::Input } else { Self::Environment }
    }

    /// Classifies a failure to create a directory. If a file is in the way, the user gave the wrong path.
    pub fn from_create_dir_error(error: &io::Error) -> Self {
        use io::ErrorKind::{AlreadyExists, NotADirectory};
        Self::input_if(matches!(error.kind(), NotADirectory | AlreadyExists))
    }

    /// Classifies an error from a service. `PermissionDenied` counts as an input error, because it means that the user
    /// passed a certificate for the wrong role.
    pub fn from_grpc_code(code: Code) -> Self {
        use Code::{
            AlreadyExists, FailedPrecondition, InvalidArgument, NotFound, PermissionDenied,
        };
        Self::input_if(matches!(
            code,
            InvalidArgument | NotFound | FailedPrecondition | AlreadyExists | PermissionDenied
        ))
    }
}

impl Findings {
    /// Renders all findings as lines of text. Control characters in the findings are escaped, so the only terminal
    /// codes in the output come from `styles`.
    pub fn render(&self, styles: &Styles) -> String {
        let unplaced = self.unplaced.iter().map(|(severity, text)| {
            // The text may contain output of a suite.
            let lines: Vec<String> = text.lines().map(sanitize_line).collect();
            format!("{severity}: {}\n", lines.join("\n"))
        });
        unplaced.chain(self.in_file.iter().map(|diagnostics| diagnostics.render(styles))).collect()
    }
}

impl From<Diagnostics> for Findings {
    fn from(diagnostics: Diagnostics) -> Self {
        Self { unplaced: Vec::new(), in_file: Some(diagnostics) }
    }
}

impl<T, E: StdError> OrFail<T> for Result<T, E> {
    fn or_fail(self, kind: ErrorKind) -> Result<T, Error> {
        self.map_err(|error| Error::from_error_text(kind, &error))
    }
}

impl<T, E: StdError + Send + Sync + 'static> OrFailWithSource<T> for Result<T, E> {
    fn or_fail(self, kind: ErrorKind) -> Result<T, Error> {
        self.map_err(|error| Error::from_source(kind, error))
    }
}

/// Combines the results of some work and of its cleanup, without dropping either error.
///
/// # Errors
/// When either has failed. If both have, the second error follows the first.
pub fn combine_results<T>(work: Result<T, Error>, cleanup: Result<(), Error>) -> Result<T, Error> {
    match (work, cleanup) {
        (Err(first), Err(later)) => Err(first.followed_by(later)),
        (work, cleanup) => cleanup.and(work),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_keeps_its_type_and_is_displayed_once() {
        let error = Error::input("cannot read x").caused_by(io::Error::other("gone")).hint("look");
        assert!(error.source().unwrap().is::<io::Error>());
        assert_eq!(format_error_chain(&error), "cannot read x: gone (hint: look)");
    }

    #[test]
    fn a_hint_does_not_replace_another() {
        let error = Error::environment("no space").hint("free some").hint("then resume");
        assert_eq!(error.to_string(), "no space (hint: free some) (hint: then resume)");
    }
}

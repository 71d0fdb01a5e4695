//! Errors and warnings from reading test results.

use std::io;
use std::path::{Path, PathBuf};

use multibeam_conformance::input::InputError;
use multibeam_conformance::junit::JunitError;
use multibeam_ginkgo::report::ReportError;
use multibeam_run_format::run_json::RunJsonError;
use multibeam_text::Hinted;

/// The file with the checksums, in the format of `sha256sum --check`.
pub const CHECKSUMS_FILE: &str = "checksums.sha256";

/// Why results cannot be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages say what the fields are")]
pub enum ReadError {
    /// The system cannot read a file or directory.
    #[error("cannot read {}", path.display())]
    Io { path: PathBuf, source: io::Error },
    /// A file is damaged, or too large.
    #[error("{}", path.display())]
    File { path: PathBuf, source: FileError },
    /// An archive is damaged or refused.
    #[error(transparent)]
    Archive(#[from] InputError),
    /// A tree has no results.
    #[error("no results of runs in {}", path.display())]
    NoRuns { path: PathBuf },
    /// A run has no file with tests.
    #[error("expected a JUnit file, such as junit_01.xml, in {}", path.display())]
    NoTests { path: PathBuf },
    /// A results directory has no such run.
    #[error("no run {}in {}", run.as_ref().map_or_else(String::new, |run| format!("{run} ")), results.display())]
    NoRun { results: PathBuf, run: Option<String> },
    /// A run id prefix is ambiguous.
    #[error("several run ids start with {start}: {}", runs.join(", "))]
    SeveralRuns { start: String, runs: Vec<String> },
    /// A run's `run.json` cannot be opened, usually because the run has not written its result files yet.
    #[error("{}", path.display())]
    NoSummary { path: PathBuf, source: io::Error },
    /// A run has only its plan, `expected.json`, and no results.
    #[error("run {run} {why}")]
    NoResults { run: String, why: NoResultsReason },
    /// Something in an archive cannot be read.
    #[error("in {}", path.display())]
    InArchive { path: PathBuf, source: Box<Self> },
    /// The results of one target in a Multibeam run cannot be read.
    #[error("{run}/{target}")]
    Target { run: String, target: String, source: Box<Self> },
}

/// Why a run has only its `expected.json`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoResultsReason {
    /// The run failed to start, for this reason.
    #[error("did not start: {0}")]
    NotStarted(String),
    /// The run's state cannot be determined, because its state files in `.multibeam` are missing, copied, or owned by
    /// another user.
    #[error("has no results: it was killed, or is still running elsewhere")]
    Unknown,
}

/// Why a result file is invalid.
#[derive(Debug, thiserror::Error, Hinted)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages say what the fields are")]
pub enum FileError {
    /// Reading it failed.
    #[message("cannot be read")]
    Read(#[from] io::Error),
    /// It is not a JUnit file.
    #[error(transparent)]
    #[message("{_0}")]
    Junit(#[from] JunitError),
    /// It is not a JSON report of Ginkgo.
    #[error(transparent)]
    #[message("{_0}")]
    Report(#[from] ReportError),
    /// It is not a `run.json`.
    #[error(transparent)]
    #[message("{_0}")]
    Summary(#[from] RunJsonError),
    /// It is not a JSON object.
    #[error(transparent)]
    #[message("{_0}")]
    Json(#[from] serde_json::Error),
    /// It has another format version.
    #[message("expected format {expected}, found {found}")]
    Format { expected: u32, found: u32 },
    /// A line of `go test -json` is damaged.
    #[message("line {line}: expected an event of `go test -json`")]
    Event { line: u64 },
    /// It is not in Sonobuoy's own format of results.
    #[message("expected results in Sonobuoy's YAML: {_0}")]
    Yaml(String),
    /// It is not a `plugin.json` that this version can use.
    #[message("expected format 1, the name of its directory, and plain names of nodes")]
    Plugin,
    /// A plugin's results directory has none of the files that its definition requires.
    #[message("expected a file for the plugin's result-format and result-files")]
    NoResultFile,
    /// One of the [`limits`](crate::limits) is exceeded.
    #[message("expected at most {most} {what}")]
    Limit { most: u64, what: &'static str },
    /// The file does not match the checksum that was recorded when its run ended.
    #[message("it is damaged, by the checksums of its run")]
    #[hint("if you have changed it yourself, delete {CHECKSUMS_FILE}")]
    Checksum,
    /// The file is in its run's list of checksums, but no longer exists.
    #[message("it is missing")]
    #[hint("if you have removed it yourself, delete {CHECKSUMS_FILE}")]
    Missing,
}

/// A warning about input that was skipped or not understood.
#[derive(Debug, thiserror::Error, Hinted)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages say what the fields are")]
pub enum Warning {
    /// Some results cannot be read, while others can.
    #[error(transparent)]
    #[message("{_0}")]
    Unreadable(ReadError),
    /// A time is not understood.
    #[message("{}: the time {text:?} is not understood, and is ignored", path.display())]
    Time { path: PathBuf, text: String },
    /// A run's start time is later than tomorrow.
    #[message("{}: its time is in the future, and is ignored", path.display())]
    Future { path: PathBuf },
    /// A case has a status or an element whose meaning is not known.
    #[message("{}:{line}: {what} is not understood, so the test has no result", path.display())]
    Case { path: PathBuf, line: u64, what: String },
    /// A spec in a JSON report of Ginkgo has a state or a type whose meaning is not known.
    #[message("{}: the state or type of {name:?} is not understood", path.display())]
    Spec { path: PathBuf, name: String },
    /// The output of `go test -json` contains lines that are not events.
    #[message(
        "{}:{line}: lines that are not events of `go test -json` are left out",
        path.display()
    )]
    Lines { path: PathBuf, line: u64 },
    /// A file has results in an unsupported format, such as NUnit's.
    #[message("{} is left out: expected JUnit's <testsuite>, found {found}", path.display())]
    Format { path: PathBuf, found: String },
    /// A symbolic link was skipped, although its name suggests a run or results.
    #[message("{} is left out: links are not followed", path.display())]
    Link { path: PathBuf },
    /// A directory lies deeper than [`MAX_SEARCH_DEPTH`](crate::limits::MAX_SEARCH_DEPTH).
    #[message("{} is left out: it is nested too deeply", path.display())]
    Depth { path: PathBuf },
    /// A result file is next to run directories instead of inside one, so it belongs to no run.
    #[message("{} is left out: it belongs to none of the runs beside it", path.display())]
    Stray { path: PathBuf },
    /// A directory looks like a run or a target, but has no file with tests.
    #[message("{} has no results of tests", path.display())]
    Empty { path: PathBuf },
    /// The directories that were interpreted as targets may actually be runs.
    #[message("each of {targets} targets has a single run, such as {run:?}")]
    #[hint("expected TARGET/RUN or RUN/TARGET, with a number or date as RUN")]
    Layout { targets: usize, run: String },
    /// A target's runs can only be ordered by the modification times of their directories.
    #[message(
        "runs of {target} have no time in their files and no number in their names, so they are ordered by the \
         modification times of their directories"
    )]
    Order { target: String },
}

impl ReadError {
    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        |source| Self::Io { path: path.to_owned(), source }
    }

    pub(crate) fn file(path: &Path, source: impl Into<FileError>) -> Self {
        Self::File { path: path.to_owned(), source: source.into() }
    }

    /// A suggestion for fixing the error.
    pub fn hint(&self) -> Option<&'static str> {
        Some(match self {
            Self::File { source: FileError::Summary(error), .. } => error.hint(),
            Self::File { source: FileError::Format { .. }, .. } => {
                "is it from another version of multibeam?"
            }
            Self::NoSummary { .. } => "`multibeam results` writes the files of a run",
            Self::NoRuns { .. } | Self::NoTests { .. } => {
                "results are JUnit files, JSON reports of Ginkgo, or the output of `go test -json`"
            }
            Self::NoRun { .. } => {
                "by default, results are in `results` next to the run file; use --results for another directory"
            }
            _ => return None,
        })
    }
}

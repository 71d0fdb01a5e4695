//! Errors from listing a suite's specs.

use std::io;
use std::path::PathBuf;

use multibeam_ginkgo::argv::ArgvError;
use multibeam_ginkgo::catalog::CatalogError;
use multibeam_ginkgo::dryrun::DryRunError;
use multibeam_ginkgo::probe::ProbeError;
use multibeam_ginkgo::protocol::UnknownProtocol;
use multibeam_ginkgo::version::Version;
use multibeam_text::Hinted;
use thiserror::Error;

use crate::guard::wire::Exit;
use crate::suite::crash_output::replaced_transport_message;
use crate::suite::process::SpawnError;

/// Why a suite cannot be run.
#[derive(Debug, Error, Hinted)]
pub enum DiscoverError {
    /// There is no such file.
    #[message("expected a suite binary at {}, but there is none", suite.display())]
    #[hint("build one with `ginkgo build` or `go test -c`, or check the path")]
    NotFound {
        /// Path of the suite.
        suite: PathBuf,
    },
    /// The path is a directory or a device.
    #[message("expected a suite binary at {}, but that is not a file", suite.display())]
    #[hint("name the binary itself, such as DIR/e2e.test")]
    NotAFile {
        /// Path of the suite.
        suite: PathBuf,
    },
    /// The file is not executable.
    #[message("expected an executable suite binary at {}", suite.display())]
    #[hint("chmod +x {}", suite.display())]
    NotExecutable {
        /// Path of the suite.
        suite: PathBuf,
    },
    /// The file cannot be read.
    #[message("cannot read the suite binary {}", suite.display())]
    Unreadable {
        /// Path of the suite.
        suite: PathBuf,
        /// The OS error.
        #[source]
        source: io::Error,
    },
    /// The suite is built with Ginkgo 1.
    #[message(
        "expected a suite built with Ginkgo 2, but {} is built with Ginkgo 1",
        suite.display()
    )]
    #[hint("Kubernetes uses Ginkgo 2 from 1.25 on")]
    GinkgoV1 {
        /// Path of the suite.
        suite: PathBuf,
    },
    /// The suite's Ginkgo cannot list specs without running the reporting nodes.
    #[message(
        "expected a suite built with Ginkgo 2.15 or newer, but {suite} is built with Ginkgo {} or older, so listing \
         its specs would run its reporting nodes",
        format_args!("{}.{}", below.major, below.minor.saturating_sub(1)),
        suite = suite.display()
    )]
    #[hint("`go get github.com/onsi/ginkgo/v2@latest`")]
    GinkgoTooOld {
        /// Path of the suite.
        suite: PathBuf,
        /// A version that is newer than the suite's.
        below: Version,
    },
    /// Something else than its Ginkgo keeps the suite from listing its specs without running the reporting nodes.
    #[message(
        "listing the specs of {} would run its reporting nodes, such as ReportAfterSuite",
        suite.display()
    )]
    #[hint(
        "in a suite that sets Ginkgo's options in code, let those nodes return if MULTIBEAM_DISCOVERY is set"
    )]
    ReportingNodesWouldRun {
        /// Path of the suite.
        suite: PathBuf,
    },
    /// A spec's name or label has a secret. Names identify specs, so they cannot be redacted.
    #[message(
        "the name or a label of the spec at {location} has a secret of the suite's arguments or variables, which every \
         report would show"
    )]
    #[hint("keep it out of the name")]
    SecretInName {
        /// Where the spec is defined.
        location: String,
    },
    /// The binary runs, but is not a Ginkgo suite.
    #[message(
        "expected a Ginkgo 2 suite, but {} left no report of a dry run ({exit}){output}",
        suite.display()
    )]
    NotGinkgo {
        /// Path of the suite.
        suite: PathBuf,
        /// How the suite exited.
        exit: Exit,
        /// End of its output.
        output: Output,
    },
    /// The suite refuses its arguments, or fails while it builds its spec tree.
    #[message("the dry run of {} failed ({exit}){output}", suite.display())]
    DryRunFailed {
        /// Path of the suite.
        suite: PathBuf,
        /// How the suite exited.
        exit: Exit,
        /// End of its output.
        output: Output,
    },
    /// The report of the dry run is damaged.
    #[message("cannot read the dry run of {}: {}", suite.display(), source.message())]
    #[optional_hint(source.hint())]
    DryRunReport {
        /// Path of the suite.
        suite: PathBuf,
        /// The parse error.
        #[source]
        source: DryRunError,
    },
    /// The filters select nothing.
    #[message("no spec selected out of the {total} of {}", suite.display())]
    #[hint("check focus, skip, and label filter")]
    NothingSelected {
        /// Path of the suite.
        suite: PathBuf,
        /// Number of specs in it.
        total: usize,
    },
    /// The suite's source has an `FIt` or similar.
    #[message("{} has programmatic focus, so most of its specs would never run", suite.display())]
    #[hint(
        "remove FIt, FDescribe, and Focus from its source, or allow it for a run that is not certified"
    )]
    ProgrammaticFocus {
        /// Path of the suite.
        suite: PathBuf,
    },
    /// The probe failed: the start of the suite that lists its specs through Ginkgo's parallel protocol.
    #[message("the probe of {} failed ({exit}){output}: {}", suite.display(), source.message())]
    #[optional_hint(source.hint())]
    Probe {
        /// Path of the suite.
        suite: PathBuf,
        /// How the suite exited.
        exit: Exit,
        /// End of its output.
        output: Output,
        /// The cause.
        #[source]
        source: ProbeError,
    },
    /// The dry run and the listing through Ginkgo's parallel protocol contradict each other.
    #[message("the suite cannot be sharded: {}", _0.message())]
    #[optional_hint(_0.hint())]
    Catalog(#[from] CatalogError),
    /// One of the user's arguments cannot be used.
    #[message("the suite's arguments cannot be used: {}", _0.message())]
    #[optional_hint(_0.hint())]
    Arguments(#[from] ArgvError),
    /// The suite's Ginkgo is too new.
    #[message("cannot run {}: {}", suite.display(), source.message())]
    #[optional_hint(source.hint())]
    UnknownProtocol {
        /// Path of the suite.
        suite: PathBuf,
        /// What was not understood.
        #[source]
        source: UnknownProtocol,
    },
    /// The suite's messages never arrive.
    #[message("cannot run {}: its process {}", suite.display(), replaced_transport_message().text)]
    #[optional_hint(replaced_transport_message().hint)]
    ReplacedTransport {
        /// Path of the suite.
        suite: PathBuf,
    },
    /// The suite hangs.
    #[message("{} took longer than {seconds} s to {what} and was killed{output}", suite.display())]
    #[hint("this needs no cluster; look for code that waits outside of specs")]
    TimedOut {
        /// Path of the suite.
        suite: PathBuf,
        /// The action that timed out.
        what: &'static str,
        /// The limit.
        seconds: u64,
        /// End of its output.
        output: Output,
    },
    /// The process could not be started.
    #[message("cannot start the suite")]
    Spawn(#[from] SpawnError),
    /// The cache directory cannot be created.
    #[message("cannot create the cache directory {}: {cause}", directory.display())]
    #[hint("set XDG_CACHE_HOME to use another place")]
    Cache {
        /// The directory.
        directory: PathBuf,
        /// The OS error.
        cause: io::Error,
    },
    /// Another system error, with a file of the cache or with the loopback server.
    #[message("cannot {what}")]
    Io {
        /// The action that failed.
        what: String,
        /// The OS error.
        #[source]
        source: io::Error,
    },
}

impl DiscoverError {
    pub(super) fn io(action: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let action = action.into();
        |source| Self::Io { what: action, source }
    }
}

/// The relevant part of a suite's output, which is shown on separate lines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output(String);

impl Output {
    /// How many bytes from the end are shown.
    const MAX_SHOWN_BYTES: usize = 4096;

    /// Keeps the end of the output. If the suite rejected a flag, keeps only that error line instead, because pages of
    /// usage text follow it.
    pub(super) fn new(text: &str) -> Self {
        if let Some(line) =
            text.lines().find(|line| line.starts_with("flag provided but not defined"))
        {
            return Self(line.to_owned());
        }
        let text = text.trim();
        let start = text.ceil_char_boundary(text.len().saturating_sub(Self::MAX_SHOWN_BYTES));
        Self(text[start..].to_owned())
    }
}

impl std::fmt::Display for Output {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0.as_str() {
            "" => Ok(()),
            text => write!(f, "; its output ends with:\n{text}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Output;

    #[test]
    fn output_is_reduced_to_the_flag_error_or_its_tail() {
        assert_eq!(Output::new(" \n").to_string(), "");
        let usage =
            format!("flag provided but not defined: -x\nUsage:\n{}", "flags\n".repeat(9999));
        assert_eq!(Output::new(&usage).0, "flag provided but not defined: -x");
        let long = "\u{e9}".repeat(5000);
        assert_eq!(Output::new(&long).0.len(), Output::MAX_SHOWN_BYTES);
    }
}

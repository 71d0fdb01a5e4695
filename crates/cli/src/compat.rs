//! Functions and method names that are kept for code written against earlier releases.

use std::io;
use std::path::Path;

use multibeam_runner::ReportDir;

use crate::args::added_flags::AddedFlags;
use crate::args::{Cli, ReportDirArgs, RunLocation};
use crate::commands::dispatch;
use crate::error::{CliError, Exit};

/// Runs a command, and prints the error if it fails. [`run_from`](crate::run_from) also takes the newer flags, such as
/// `--repeat` and `--notes`.
#[must_use]
pub fn run(cli: Cli) -> Exit {
    run_with_added(cli, AddedFlags::default())
}

/// Like [`run`], but also takes the newer flags (`added`), as [`parse`](crate::args::parse) returns them.
#[must_use]
pub fn run_with_added(cli: Cli, added: AddedFlags) -> Exit {
    dispatch(cli, added).unwrap_or_else(|error| error.print_now().exit_status())
}

impl ReportDirArgs {
    /// The report directory that the flags ask for.
    #[must_use]
    pub fn wanted(&self) -> Option<ReportDir> {
        self.to_report_dir()
    }
}

impl RunLocation {
    /// The results directory.
    #[must_use]
    pub fn results(&self) -> &Path {
        self.results_dir()
    }
}

impl CliError {
    /// The exit status for this error.
    #[must_use]
    pub fn exit(&self) -> Exit {
        self.exit_status()
    }
}

impl Exit {
    /// The exit status for a failed gRPC call.
    #[must_use]
    pub fn of_answer(code: tonic::Code) -> Self {
        Self::from_grpc_code(code)
    }

    /// The exit status for a directory that cannot be created.
    #[must_use]
    pub fn of_directory(error: &io::Error) -> Self {
        Self::from_create_dir_error(error)
    }
}

//! Functions that run an already parsed command line, kept for code written against earlier releases.

use crate::args::Cli;
use crate::args::added::AddedFlags;
use crate::commands::dispatch;
use crate::error::Exit;

/// Runs a command, and prints the error if it fails. [`run_from`](crate::run_from) also takes the newer flags, such as
/// `--repeat` and `--notes`.
#[must_use]
pub fn run(cli: Cli) -> Exit {
    run_with_added(cli, AddedFlags::default())
}

/// Like [`run`], but also takes the newer flags (`added`), as [`parse`](crate::args::parse) returns them.
#[must_use]
pub fn run_with_added(cli: Cli, added: AddedFlags) -> Exit {
    dispatch(cli, added).unwrap_or_else(|error| error.print_now().exit())
}

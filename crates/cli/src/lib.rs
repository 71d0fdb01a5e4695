//! The `multibeam` binary: its arguments, commands, and output. Libraries do the work, mostly `multibeam-runner`.
//!
//! Each command has a file in `commands` and a variant in [`args::Command`].
//!
//! | module | content |
//! |---|---|
//! | `commands` | the commands, one file each |
//! | `running` | live progress of a run, Ctrl-C, and background runs |
//! | `default_results`, `product` | the results directory and the product file, if the user names none |
//! | `notices` | printing notices from the libraries |
//! | [`view`] | how runs, suites, plans, and durations are shown |
//! | [`terminal`] | text, colours, standard output and error |
//! | `service_start` | what a service does first: SIGHUP, and the settings of glibc's allocator |
//! | [`args`] | the syntax of the command line |
//!
//! A module uses only modules that are lower in this table, and no two files import each other. `tests/repository`
//! checks both rules.
//! Commands return errors as [`error::CliError`] values, which [`run_from`] prints.

#![warn(clippy::print_stderr)]

pub mod args;
mod commands;
mod default_results;
pub mod error;
mod notices;
mod product;
mod running;
mod runtime;
mod service_start;
pub mod terminal;
pub mod view;

use std::ffi::OsString;
use std::io::{self, IsTerminal as _};

use error::{CliError, Exit};
pub use running::background::detach_if_background;
pub use runtime::queue_panic_messages;
pub use service_start::prepare_service;

/// Runs a command line, whose first element is the binary's name. If the command fails, this prints the error.
///
/// # Errors
/// When the command line is invalid or asks for help. Nothing has been printed in that case.
pub fn run_from(args: impl IntoIterator<Item = impl Into<OsString>>) -> Result<Exit, clap::Error> {
    let argv: Vec<OsString> = args.into_iter().map(Into::into).collect();
    let line = args::parse_command_line(argv.clone())
        .map_err(|error| args::suggest::add_suggestions(error, &argv))?;
    Ok(commands::dispatch(line).unwrap_or_else(report_fatal_error))
}

/// Prints a fatal error, and returns the exit status.
pub fn report_fatal_error(error: CliError) -> Exit {
    error.print_now().exit_status()
}

/// Prints the help, the version, or a usage error, and returns the exit status.
pub fn print_parse_error(error: &clap::Error) -> Exit {
    // On a terminal, clap prints the text, with colours. Elsewhere `terminal` prints it, because clap would not wait
    // when a non-blocking pipe is full. Write errors are ignored, because the reader may have exited.
    if error.use_stderr() && !io::stderr().is_terminal() {
        terminal::print_stderr(error);
    } else if !error.use_stderr() && !io::stdout().is_terminal() {
        let _ = terminal::print_text(&error.to_string());
    } else {
        let _ = error.print();
    }
    if let Some(hint) = args::did_you_mean(error) {
        terminal::print_stderr(format_args!("  {hint}\n"));
    }
    if error.use_stderr() { Exit::INPUT } else { Exit::SUCCESS }
}

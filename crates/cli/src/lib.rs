//! The `multibeam` program: its arguments, its commands, and what they print. The work is done by libraries, most of
//! it by `multibeam-runner`.
//!
//! A command has an entry in [`args::Command`], or if it is newer in `args::Parsed`, and a file in
//! `commands`.
//!
//! | module | content |
//! |---|---|
//! | `commands` | the commands, one file each |
//! | `running` | showing a run while it goes on, Ctrl-C, and runs in the background |
//! | `default_results`, `product` | the results directory and the product file, if the user names none |
//! | `notices` | printing what the libraries have to say |
//! | [`view`] | how runs, suites, plans, and durations are shown |
//! | [`terminal`] | text, colours, standard output and error |
//! | [`args`] | the syntax of the command line |
//!
//! A module uses only modules further down, and no two files import each other. `tests/repository` checks both.
//! Errors are [`error::CliError`] values; they are printed here, at the end.

#![warn(clippy::print_stderr)]

pub mod args;
mod commands;
mod compat;
mod default_results;
pub mod error;
mod notices;
mod product;
mod running;
mod runtime;
pub mod terminal;
pub mod view;

use std::ffi::OsString;
use std::io::{self, IsTerminal as _};

pub use compat::run;
#[doc(hidden)]
pub use compat::run_with_added;
use error::{CliError, Exit};
pub use running::background::leave_terminal;

/// Runs a command line, which begins with the name of the program. If the command fails, this prints the error.
///
/// # Errors
/// When the line is wrong, or asks for help. Nothing was printed then.
pub fn run_from(args: impl IntoIterator<Item = impl Into<OsString>>) -> Result<Exit, clap::Error> {
    let argv: Vec<OsString> = args.into_iter().map(Into::into).collect();
    let line = args::parse_line(argv.clone())
        .map_err(|error| args::suggest::add_suggestions(error, &argv))?;
    Ok(commands::dispatch_command_line(line).unwrap_or_else(failed))
}

/// Prints an error that ends the program, and gives the exit status.
#[must_use]
pub fn failed(error: CliError) -> Exit {
    error.print_now().exit()
}

/// Prints the help, the version, or what is wrong with the command line, and gives the exit status.
#[doc(hidden)]
#[must_use]
pub fn print_parse_error(error: &clap::Error) -> Exit {
    // Clap chooses the colours for a terminal, but would not wait for the reader of a pipe. That reader may be gone.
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

//! `multibeam completions`: generates shell completions.

use std::io::Write as _;

use clap::CommandFactory as _;

use crate::args::{Cli, CompletionsArgs};
use crate::error::{CliError, Exit};
use crate::terminal::print_verbatim;

/// Prints the completion script for a shell.
pub(super) fn run(args: &CompletionsArgs) -> Result<Exit, CliError> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "multibeam", &mut script);
    print_verbatim(|out| out.write_all(&script))?;
    Ok(Exit::SUCCESS)
}

//! `multibeam man`: generates man pages.

use std::fs;
use std::io::Write as _;

use clap::CommandFactory as _;
use clap_mangen::{Man, generate_to};

use crate::args::{Cli, ManArgs};
use crate::error::{CliError, Exit};
use crate::terminal::print_verbatim;

/// Prints a manual page, or writes those of all commands.
pub(super) fn run(args: &ManArgs) -> Result<Exit, CliError> {
    let Some(directory) = &args.dir else {
        let mut page = Vec::new();
        Man::new(Cli::command()).render(&mut page).map_err(|error| {
            CliError::environment(format!("cannot write the man page: {error}"))
        })?;
        print_verbatim(|out| out.write_all(&page))?;
        return Ok(Exit::SUCCESS);
    };
    let result = fs::create_dir_all(directory).and_then(|()| {
        // Generate into a temporary directory and rename, so that no partial page is left.
        let temp_dir = tempfile::tempdir_in(directory)?;
        generate_to(Cli::command(), temp_dir.path())?;
        fs::read_dir(temp_dir.path())?.try_for_each(|page| {
            page.and_then(|page| fs::rename(page.path(), directory.join(page.file_name())))
        })
    });
    result.map_err(|error| {
        CliError::from_error(Exit::from_create_dir_error(&error), &error)
            .context(format!("{}", directory.display()))
    })?;
    Ok(Exit::SUCCESS)
}

//! `multibeam init`: prints example configuration files.

use multibeam_runfile as runfile;

use crate::args::{Example, InitArgs};
use crate::error::{CliError, Exit};
use crate::terminal::print_text;

/// Writes a commented example to standard output.
pub(super) fn run(args: &InitArgs) -> Result<Exit, CliError> {
    print_text(match args.example {
        Example::Full => runfile::template(runfile::Example::Full),
        Example::Minimal => runfile::template(runfile::Example::Minimal),
        Example::Matrix => runfile::template(runfile::Example::Matrix),
        Example::Certification => runfile::template(runfile::Example::Certification),
        Example::Product => multibeam_bundle::EXAMPLE,
        Example::Pods => multibeam_kubernetes::pods::PREPARED,
    })?;
    Ok(Exit::SUCCESS)
}

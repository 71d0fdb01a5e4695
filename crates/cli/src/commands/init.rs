//! `multibeam init`: prints example configuration files.

use multibeam_runfile as runfile;

use crate::args::{Example, InitArgs};
use crate::error::{CliError, Exit};
use crate::terminal::print_text;

/// Writes a commented example to standard output.
pub(super) fn run(args: &InitArgs) -> Result<Exit, CliError> {
    print_text(match args.example {
        Example::Full => runfile::example_text(runfile::Example::Full),
        Example::Minimal => runfile::example_text(runfile::Example::Minimal),
        Example::Matrix => runfile::example_text(runfile::Example::Matrix),
        Example::Certification => runfile::example_text(runfile::Example::Certification),
        Example::Product => multibeam_submission::EXAMPLE,
        Example::Pods => multibeam_kubernetes::pods::ADMIN_SETUP_MANIFESTS,
    })?;
    Ok(Exit::SUCCESS)
}

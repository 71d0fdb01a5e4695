//! `multibeam install`: copies this binary, for example to a volume that another container mounts.

use std::fs;

use multibeam_kubernetes::host::Executable;

use crate::args::InstallArgs;
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::terminal::print_line;

/// Copies this binary into a directory. Images without a shell have no other way to do that.
pub(super) fn run(args: &InstallArgs) -> Result<Exit, CliError> {
    let display_path = |path: &std::path::Path| format!("{}", path.display());
    fs::create_dir_all(&args.dir).map_err(|error| {
        CliError::from_error(Exit::from_create_dir_error(&error), &error)
            .context(display_path(&args.dir))
    })?;
    let binary = args.dir.join("multibeam");
    let installed = Executable::current().install(&args.dir).or_exit_status(Exit::ENVIRONMENT);
    installed.map_err(|error| error.context(display_path(&binary)))?;
    print_line(binary.display())?;
    Ok(Exit::SUCCESS)
}

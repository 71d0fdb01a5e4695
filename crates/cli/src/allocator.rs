//! Makes a service return the memory that it has freed.
//!
//! By default, glibc learns to keep large buffers, in up to eight heaps for each CPU. A service that reads catalogs on many
//! threads then holds twice the memory, and keeps growing. glibc reads other settings only when a program starts.

use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use multibeam_kubernetes::host::Executable;

use crate::args::parse_command_line;

const SETTINGS: [(&str, &str); 2] =
    [("MALLOC_MMAP_THRESHOLD_", "131072"), ("MALLOC_ARENA_MAX", "2")];

/// Starts a service again in the same process, with those of the settings that the environment lacks. Returns for any
/// other command, and if that is not needed or not possible.
pub fn restart_service_with_allocator_settings(args: &[OsString]) {
    let missing =
        Vec::from_iter(SETTINGS.into_iter().filter(|(name, _)| std::env::var_os(name).is_none()));
    // Parsing takes milliseconds, which other commands should not spend twice.
    let may_be_service = args
        .iter()
        .any(|arg| ["aggregator", "coordinator", "worker"].iter().any(|name| arg == name));
    if may_be_service
        && !missing.is_empty()
        && parse_command_line(args.to_vec()).is_ok_and(|line| line.command.is_service())
        && let Ok(program) = std::env::current_exe()
    {
        // `program` may be a bundled loader, which needs its arguments again. By `/proc/self/exe`, the process would lose
        // its name.
        let mut command = Command::new(program);
        command.arg0(&args[0]).args(Executable::current().command().get_args());
        let _ = command.args(&args[1..]).envs(missing).exec();
    }
}

//! What a service does before anything else: it makes SIGHUP harmless, and has glibc return the memory that it frees.
//!
//! By default, glibc learns to keep large buffers, in up to eight heaps for each CPU. A service that reads catalogs on many
//! threads then holds twice the memory, and keeps growing. glibc reads other settings only when a program starts.

use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use multibeam_kubernetes::host::Executable;
use nix::sys::signal::{SigSet, Signal};
use tokio::signal::unix::{SignalKind, signal};

use crate::args::parse_command_line;

/// The last one ends the restarts, because glibc removes the others for a program with file capabilities.
const SETTINGS: [(&str, &str); 3] =
    [("MALLOC_MMAP_THRESHOLD_", "131072"), ("MALLOC_ARENA_MAX", "2"), (RESTARTED, "1")];

const RESTARTED: &str = "MULTIBEAM_RESTARTED";

/// Prepares the process if the command is a service. No other thread may exist yet.
pub fn prepare_service(args: &[OsString]) {
    // Parsing takes milliseconds, which other commands should not spend twice.
    if !args
        .iter()
        .any(|arg| ["aggregator", "coordinator", "worker"].iter().any(|name| arg == name))
    {
        return;
    }
    // SIGHUP asks a service for a reload. One that comes now waits for its handler, also across the restart.
    let hangup = SigSet::from(Signal::SIGHUP);
    let _ = hangup.thread_block();
    if parse_command_line(args.to_vec()).is_ok_and(|line| line.command.is_service()) {
        // A service works without either, so a failure does not stop it.
        if std::env::var_os(RESTARTED).is_none() {
            let _ = restart_with_allocator_settings(args);
        }
        let _ = handle_hangups();
    }
    let _ = hangup.thread_unblock();
}

/// Starts the program again in the same process, with those of the settings that the environment lacks.
fn restart_with_allocator_settings(args: &[OsString]) -> io::Result<()> {
    let missing = SETTINGS.into_iter().filter(|(name, _)| std::env::var_os(name).is_none());
    // The program may be a bundled loader, which needs its arguments again. By `/proc/self/exe`, the process would lose
    // its name.
    let mut command = Command::new(std::env::current_exe()?);
    command.arg0(&args[0]).args(Executable::current().command().get_args());
    Err(command.args(&args[1..]).envs(missing).exec())
}

/// Installs tokio's handler, which stays for the life of the process.
fn handle_hangups() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let _context = runtime.enter();
    signal(SignalKind::hangup()).map(drop)
}

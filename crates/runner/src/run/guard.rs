//! The entry point for guard processes. A guard is a copy of this binary that kills a suite process if the run's
//! process exits.

use std::process::ExitCode;

use multibeam_worker::suite::process::GuardProgram;

/// If this process was started as a guard, runs the guard and returns its exit status. Call this first in `main`,
/// before any thread exists.
pub fn run_as_guard() -> Option<ExitCode> {
    let is_guard = std::env::args_os().nth(1).is_some_and(|first| GuardProgram::is_command(&first));
    is_guard.then(|| multibeam_worker::guard::main(std::env::args_os().skip(1)))
}

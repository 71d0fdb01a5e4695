//! The helper through which a guard (the supervising parent of a suite process) starts its suite:
//! `guard-exec GUARD-PID NAME PROGRAM ARGS...`.
//!
//! This helper asks the kernel to kill it when the guard dies (`PR_SET_PDEATHSIG`), and then execs the suite. A process
//! can only set that for itself, and doing so between fork and exec would need unsafe code. The death signal is only a
//! second line of defence, because it does not reach grandchildren.
//!
//! The helper also makes sure that the kernel kills a suite process rather than the worker when memory runs out.

use std::convert::Infallible;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::unistd::getppid;

use crate::memory;

/// Added to `oom_score_adj`. The OOM killer then treats the process as if it used another 50% of all memory.
const OOM_SCORE_INCREASE: i32 = 500;

/// Replaces this process with the suite binary. Returns only if that fails.
pub(super) fn exec(mut args: impl Iterator<Item = OsString>) -> io::Result<Infallible> {
    let missing =
        || io::Error::new(io::ErrorKind::InvalidInput, "expected GUARD-PID NAME PROGRAM ...");
    let guard =
        args.next().and_then(|pid| pid.to_str()?.parse::<i32>().ok()).ok_or_else(missing)?;
    let name = args.next().ok_or_else(missing)?;
    let program = args.next().ok_or_else(missing)?;
    set_pdeathsig(Signal::SIGKILL)?;
    super::signals::blocked_signals().thread_unblock()?;
    // The guard may have died before the kernel was asked.
    if getppid().as_raw() != guard {
        return Err(io::Error::new(io::ErrorKind::BrokenPipe, "the guard has exited"));
    }
    // Raising the score needs no privileges. Without /proc it stays as it is.
    if !memory::oom_kills_whole_cgroup() {
        let _ = raise_oom_score();
    }
    Err(Command::new(program).arg0(name).args(args).exec())
}

fn raise_oom_score() -> io::Result<()> {
    let file = "/proc/self/oom_score_adj";
    let score: i32 = fs::read_to_string(file)?.trim().parse().map_err(io::Error::other)?;
    fs::write(file, (score + OOM_SCORE_INCREASE).min(1000).to_string())
}

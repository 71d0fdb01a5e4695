//! Handles signals that are sent to every process of a job, as Jenkins and systemd do.
//!
//! A guard (the supervising parent of a suite process) blocks these signals. Otherwise it would die, and its suite
//! would be killed without cleaning up. A blocked signal stays pending, which tells the worker that the suite has
//! probably received it too.

use nix::sys::signal::{SigSet, Signal};
use procfs::process::Process;

/// The signals that Ginkgo takes as an interrupt.
const INTERRUPTS: [Signal; 2] = [Signal::SIGINT, Signal::SIGTERM];

/// The signals that a guard blocks, and its suite must not.
pub(super) fn blocked_signals() -> SigSet {
    INTERRUPTS.into_iter().chain([Signal::SIGHUP]).collect()
}

/// Whether SIGINT or SIGTERM is pending for the guard with this process id.
pub(crate) fn has_pending_interrupt(guard: u32) -> bool {
    let status = Process::new(guard.cast_signed()).and_then(|guard| guard.status());
    let pending = status.map_or(0, |status| status.shdpnd);
    INTERRUPTS.iter().any(|signal| pending >> (*signal as u32 - 1) & 1 == 1)
}

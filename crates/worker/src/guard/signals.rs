//! Handles signals that are sent to every process of a job, as Jenkins and systemd do.
//!
//! A guard (the supervising parent of a suite process) blocks these signals. Otherwise it would die, and its suite
//! would be killed without cleaning up. A blocked signal stays pending, which tells the worker that the suite has
//! probably received it too.

use std::fs;

use nix::sys::signal::{SigSet, Signal};

/// The signals that Ginkgo takes as an interrupt.
const INTERRUPTS: [Signal; 2] = [Signal::SIGINT, Signal::SIGTERM];

/// The signals that a guard blocks, and its suite must not.
pub(super) fn blocked_signals() -> SigSet {
    INTERRUPTS.into_iter().chain([Signal::SIGHUP]).collect()
}

/// Whether SIGINT or SIGTERM is pending for the guard with this process id.
pub(crate) fn has_pending_interrupt(guard: u32) -> bool {
    let status = fs::read_to_string(format!("/proc/{guard}/status")).unwrap_or_default();
    let pending = status.lines().find_map(|line| line.strip_prefix("ShdPnd:"));
    let pending = pending.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0);
    INTERRUPTS.iter().any(|signal| pending >> (*signal as u32 - 1) & 1 == 1)
}

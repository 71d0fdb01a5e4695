//! Passes the progress reports of suite processes to a console in the same program. They are not stored.

use std::sync::LazyLock;

use bytes::Bytes;
use nix::sys::signal::Signal;
use tokio::sync::broadcast;

/// A console that is further behind loses the oldest reports.
const MAX_QUEUED_REPORTS: usize = 256;

static REPORTS: LazyLock<broadcast::Sender<Bytes>> =
    LazyLock::new(|| broadcast::Sender::new(MAX_QUEUED_REPORTS));

/// The JSON of each progress report from now on, without secrets.
pub fn progress_reports() -> broadcast::Receiver<Bytes> {
    REPORTS.subscribe()
}

pub(crate) fn publish(report: Bytes) {
    // Usually nobody listens.
    let _ = REPORTS.send(report);
}

/// Whether the signal that asks for a progress report is harmless for a process. It would end a script around the suite,
/// even one that traps it for `EXIT`. Go's runtime never dies of it, and shows by also catching the real-time signals.
pub(crate) fn survives_progress_signal(pid: i32) -> bool {
    const LAST_REAL_TIME_SIGNAL: u32 = 64;
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    let caught =
        caught.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or_default();
    [Signal::SIGUSR1 as u32, LAST_REAL_TIME_SIGNAL]
        .iter()
        .all(|signal| caught >> (signal - 1) & 1 == 1)
}

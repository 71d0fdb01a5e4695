//! Broadcasts the progress reports of suite processes to a console in the same OS process. They are not stored.

use std::sync::LazyLock;

use bytes::Bytes;
use nix::sys::signal::Signal;
use procfs::process::Process;
use tokio::sync::broadcast;

/// How many reports are buffered. A console that falls further behind loses the oldest ones.
const MAX_QUEUED_REPORTS: usize = 256;

static REPORTS: LazyLock<broadcast::Sender<Bytes>> =
    LazyLock::new(|| broadcast::Sender::new(MAX_QUEUED_REPORTS));

/// The JSON of each progress report from now on, without secrets.
pub fn progress_reports() -> broadcast::Receiver<Bytes> {
    REPORTS.subscribe()
}

pub(crate) fn publish(report: Bytes) {
    // Usually there is no subscriber.
    let _ = REPORTS.send(report);
}

/// Whether SIGUSR1, which requests a progress report, is harmless for a process. A Go program survives it. A wrapper
/// shell script dies, even if the shell catches the signal to run an `EXIT` trap. To tell the two apart, this also
/// checks for a handler of the last real-time signal, which Go's runtime installs.
pub(crate) fn survives_progress_signal(pid: i32) -> bool {
    const LAST_REAL_TIME_SIGNAL: u32 = 64;
    let caught =
        Process::new(pid).and_then(|process| process.status()).map_or(0, |status| status.sigcgt);
    [Signal::SIGUSR1 as u32, LAST_REAL_TIME_SIGNAL]
        .iter()
        .all(|signal| caught >> (signal - 1) & 1 == 1)
}

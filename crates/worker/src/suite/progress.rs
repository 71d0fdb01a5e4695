//! Passes the progress reports of suite processes to a console in the same program. They are not stored.

use std::sync::LazyLock;

use bytes::Bytes;
use tokio::sync::broadcast;

/// A console that is further behind loses the oldest reports.
const MAX_WAITING: usize = 256;

static REPORTS: LazyLock<broadcast::Sender<Bytes>> =
    LazyLock::new(|| broadcast::Sender::new(MAX_WAITING));

/// The JSON of each progress report from now on, without secrets.
pub fn progress_reports() -> broadcast::Receiver<Bytes> {
    REPORTS.subscribe()
}

pub(crate) fn publish(report: Bytes) {
    // Usually nobody listens.
    let _ = REPORTS.send(report);
}

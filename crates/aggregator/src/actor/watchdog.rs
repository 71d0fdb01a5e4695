//! Checks whether the thread that owns the ledger makes progress.
//!
//! A disk may accept a write and never finish it, because a file system hangs or because sled 0.34 deadlocks
//! (`docs/decisions/0002-sled-durability.md`). The blocked thread cannot notice this, so a second thread watches a
//! counter that grows with each loop iteration and each disk sync. The watchdog avoids the async runtime, whose threads
//! may all be waiting for the owner's lock.

use std::sync::Weak;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::Receiver;
use std::time::Duration;

/// How long the owner thread may go without completing a loop iteration or a disk sync. A healthy thread iterates at
/// least twice a second, even when idle. Syncs count too, because writing a huge snapshot can make one iteration very
/// long.
pub const LEDGER_STALL_TIMEOUT: Duration = Duration::from_secs(30);

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How many consecutive checks without progress mean that the owner thread is stuck. Counting checks instead of elapsed
/// time avoids false alarms after the process or the machine was suspended.
const MAX_STALLED_CHECKS: u64 = LEDGER_STALL_TIMEOUT.as_secs() / CHECK_INTERVAL.as_secs();

/// When the watchdog checks.
#[derive(Debug, Default)]
pub enum WatchdogSchedule {
    /// Every second.
    #[default]
    EverySecond,
    /// Whenever a message arrives on this channel, for tests. The watchdog exits when the sender is dropped.
    Told(Receiver<()>),
}

impl WatchdogSchedule {
    /// Waits for the next check; false if there is none.
    fn wait(&self) -> bool {
        match self {
            Self::EverySecond => {
                std::thread::sleep(CHECK_INTERVAL);
                true
            }
            Self::Told(trigger) => trigger.recv().is_ok(),
        }
    }
}

/// The last value of the progress counter, and how long it has not changed.
#[derive(Debug, Default)]
struct StallDetector {
    progress: Option<u64>,
    stalled_checks: u64,
}

impl StallDetector {
    /// Records the counter's value. Returns true if it has not changed for too long.
    fn check(&mut self, progress: u64) -> bool {
        self.stalled_checks =
            if self.progress == Some(progress) { self.stalled_checks + 1 } else { 0 };
        self.progress = Some(progress);
        self.stalled_checks >= MAX_STALLED_CHECKS
    }
}

/// Watches until the owner thread is stuck (true) or has exited (false).
pub(super) fn wait_for_stall(progress: &Weak<AtomicU64>, schedule: &WatchdogSchedule) -> bool {
    let mut detector = StallDetector::default();
    while schedule.wait() {
        let Some(progress) = progress.upgrade() else { return false };
        if detector.check(progress.load(Ordering::Relaxed)) {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_checks_without_progress_are_a_stall() {
        let mut detector = StallDetector::default();
        assert!((0..1000).all(|progress| !detector.check(progress)), "it moves");
        assert!((0..MAX_STALLED_CHECKS - 1).all(|_| !detector.check(999)), "a slow turn");
        assert!(!detector.check(1000), "it came back");
        assert!((0..MAX_STALLED_CHECKS - 1).all(|_| !detector.check(1000)));
        assert!(detector.check(1000));
    }
}

//! Checks whether the thread that owns the ledger makes progress.
//!
//! A disk may accept a write and never finish it: because a file system hangs, or because of sled 0.34, which
//! can deadlock (`docs/decisions/0002-sled-durability.md`). The thread itself cannot notice this. So another
//! one watches a number that grows with each of its turns and with each sync of its disk. It needs no
//! runtime, whose threads may all be waiting for the owner's lock.

use std::sync::Weak;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::Receiver;
use std::time::Duration;

/// How long the owner may take from one turn, or one sync of its disk, to the next. It takes at least two turns
/// a second even without requests, and only a state of hundreds of megabytes takes many syncs.
pub const STANDSTILL: Duration = Duration::from_secs(30);

/// How often the watchdog checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How many checks without progress show that the ledger's thread is stuck. Checks are counted, not time: there are
/// none while the process is stopped or the machine sleeps.
const MAX_STALLED_CHECKS: u64 = STANDSTILL.as_secs() / CHECK_INTERVAL.as_secs();

/// When the watchdog checks.
#[derive(Debug, Default)]
pub enum WatchdogSchedule {
    /// Every second.
    #[default]
    EverySecond,
    /// The watchdog checks at each message; for tests. The watch ends with the sender.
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

/// What was seen so far.
#[derive(Debug, Default)]
struct StallDetector {
    progress: Option<u64>,
    /// Checks since then that saw the same number.
    stalled_checks: u64,
}

impl StallDetector {
    /// Checks the number; true if it has been the same for too long.
    fn check(&mut self, progress: u64) -> bool {
        self.stalled_checks =
            if self.progress == Some(progress) { self.stalled_checks + 1 } else { 0 };
        self.progress = Some(progress);
        self.stalled_checks >= MAX_STALLED_CHECKS
    }
}

/// Watches until the owner is stuck (true) or gone (false).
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
        let mut watch = StallDetector::default();
        assert!((0..1000).all(|progress| !watch.check(progress)), "it moves");
        assert!((0..MAX_STALLED_CHECKS - 1).all(|_| !watch.check(999)), "a slow turn");
        assert!(!watch.check(1000), "it came back");
        assert!((0..MAX_STALLED_CHECKS - 1).all(|_| !watch.check(1000)));
        assert!(watch.check(1000));
    }
}

//! Handles a nearly full disk: the aggregator rejects large commands, but still accepts small ones. A completely full
//! disk would stop this aggregator, and also every replica with a disk of the same size. Normal service resumes
//! automatically when there is space again.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use multibeam_ledger::node::io::Input;
use multibeam_model::command::{Change, Command};
use multibeam_text::with_hint;

use super::OwnerThread;
use crate::error::LedgerError;
use crate::store::DiskSpace;

/// The time between two checks of the disk.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The minimum number of checks between two leadership transfers due to low disk space. This keeps leadership from
/// bouncing constantly if all members' disks are nearly full.
const CHECKS_BETWEEN_TRANSFERS: u32 = 120;

/// The schedule of disk space checks.
#[derive(Debug)]
pub(super) struct DiskSpaceMonitor {
    enabled: bool,
    /// When the next check is due.
    next_check: Instant,
    /// How many checks remain until this member may hand over its leadership again.
    checks_until_transfer: u32,
}

impl DiskSpaceMonitor {
    pub(super) fn new(enabled: bool) -> Self {
        Self { enabled, next_check: Instant::now(), checks_until_transfer: 0 }
    }

    fn is_due(&mut self) -> bool {
        let due = self.enabled && self.next_check <= Instant::now();
        if due {
            self.next_check = Instant::now() + CHECK_INTERVAL;
        }
        due
    }
}

impl OwnerThread {
    /// Measures free disk space if a check is due. While the disk is nearly full, large commands are rejected, and a
    /// leader tries to hand over its leadership.
    pub(super) fn check_disk_space(&mut self) -> Result<(), LedgerError> {
        let Some(space) = self.disk_space_monitor.is_due().then(|| self.disk.room()).flatten()
        else {
            return Ok(());
        };
        let was_nearly_full = self.shared.is_disk_nearly_full.load(Ordering::Relaxed);
        if !was_nearly_full && space.is_below_reserve() {
            self.shared.is_disk_nearly_full.store(true, Ordering::Relaxed);
            let DiskSpace { free, total } = space;
            let message = with_hint(
                "the disk is nearly full: no reports are accepted until there is space again",
                "free some space or enlarge the disk",
            );
            tracing::warn!(free, total, reserve = space.reserve(), "{message}");
        }
        self.disk_space_monitor.checks_until_transfer =
            self.disk_space_monitor.checks_until_transfer.saturating_sub(1);
        if space.is_below_reserve()
            && self.disk_space_monitor.checks_until_transfer == 0
            && self.shared.read_node().is_leader()
        {
            self.disk_space_monitor.checks_until_transfer = CHECKS_BETWEEN_TRANSFERS;
            // Another member may have more space.
            return self.feed_node(Input::Abdicate);
        }
        if was_nearly_full && space.is_well_above_reserve() {
            self.shared.is_disk_nearly_full.store(false, Ordering::Relaxed);
            tracing::info!(free = space.free, "there is space on the disk again");
        }
        Ok(())
    }
}

/// Whether a command is rejected while the disk is nearly full: new runs and reports are. All other
/// commands are still accepted, so coordinators can take over, and runs can be cancelled or deleted. That includes the
/// spec lists of accepted runs, because a run's decisions are stored in order, and its end would wait behind one.
pub(crate) fn is_large_command(command: &Command) -> bool {
    match command {
        Command::CreateRun { .. } => true,
        Command::Run { change, .. } => match change {
            Change::Report(_) | Change::SuiteNode(_) | Change::Part(_) => true,
            Change::Decide { .. } | Change::Fact { .. } | Change::Cancel { .. } => false,
        },
        Command::Claim { .. }
        | Command::Expire { .. }
        // The rest is small bookkeeping: spec timings, state hashes, format upgrades, forecasts, and incidents.
        // Rejecting it could keep a run from ending.
        | Command::Learn(_)
        | Command::Witness { .. }
        | Command::Raise { .. }
        | Command::Identify { .. }
        | Command::Plan { .. }
        | Command::Note { .. } => false,
    }
}

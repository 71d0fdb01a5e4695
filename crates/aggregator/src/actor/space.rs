//! What a member does while its disk is nearly full: it continues with everything small, and accepts nothing
//! large. So the disk does not fill up completely, which would stop the member, and all others whose disks
//! have the same size. When there is space again, it continues by itself.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use multibeam_ledger::node::io::Input;
use multibeam_model::command::{Change, Command, Decision};

use super::Owner;
use crate::error::LedgerError;
use crate::store::{Disk, DiskSpace};

/// The time between two checks of the disk.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How many checks there are before a member hands over the lead again because of its disk. If all disks are
/// nearly full, each member leads for a while.
const LEADS: u32 = 120;

/// When to check, and what to do then.
#[derive(Debug)]
pub(super) struct Space {
    /// Whether to check at all.
    reserve: bool,
    /// When the next check is due.
    next: Instant,
    /// How many checks remain until this member may hand over its leadership again.
    leads: u32,
}

impl Space {
    pub(super) fn new(reserve: bool) -> Self {
        Self { reserve, next: Instant::now(), leads: 0 }
    }

    fn is_due(&mut self) -> bool {
        let due = self.reserve && self.next <= Instant::now();
        if due {
            self.next = Instant::now() + CHECK_INTERVAL;
        }
        due
    }
}

impl<D: Disk> Owner<D> {
    /// Checks from time to time how much space the disk has.
    pub(super) fn look_at_room(&mut self) -> Result<(), LedgerError> {
        let Some(room) = self.space.is_due().then(|| self.disk.room()).flatten() else {
            return Ok(());
        };
        let was_short = self.shared.short.load(Ordering::Relaxed);
        if !was_short && room.is_short() {
            self.shared.short.store(true, Ordering::Relaxed);
            let DiskSpace { free, total } = room;
            tracing::warn!(
                free,
                total,
                reserve = room.reserve(),
                "the disk is nearly full: no reports are accepted until there is space again (hint: free some \
                 space or enlarge the disk)"
            );
        }
        self.space.leads = self.space.leads.saturating_sub(1);
        if room.is_short() && self.space.leads == 0 && self.shared.read_node().leads() {
            self.space.leads = LEADS;
            // Another member may have more space.
            return self.handle(Input::Abdicate);
        }
        if was_short && room.is_ample() {
            self.shared.short.store(false, Ordering::Relaxed);
            tracing::info!(free = room.free, "there is space on the disk again");
        }
        Ok(())
    }
}

/// Whether a command needs much space on the disk. Everything else is still accepted: coordinators take over,
/// runs are cancelled, and old ones expire.
pub(crate) fn is_large(command: &Command) -> bool {
    match command {
        Command::CreateRun { .. } => true,
        Command::Run { change, .. } => match change {
            Change::Report(_) | Change::SuiteNode(_) | Change::Part(_) => true,
            Change::Decide { decision, .. } => matches!(decision, Decision::AdmitCatalog { .. }),
            Change::Fact { .. } | Change::Cancel { .. } => false,
        },
        Command::Claim { .. }
        | Command::Expire { .. }
        // Small, and the end of a run waits for them.
        | Command::Learn(_)
        | Command::Witness { .. }
        | Command::Raise { .. }
        | Command::Plan { .. }
        | Command::Note { .. } => false,
    }
}

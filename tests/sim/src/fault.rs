//! Bugs that can be planted to test the simulation. Each breaks one invariant, and the simulation has to detect it.
//! Most are in the modelled I/O code. Three are in the ledger's core, behind its feature `plant`.

use multibeam_ledger::plant::Plant;

/// A planted fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// A node answers before its disk has synced.
    NoSync,
    /// Terms and votes are not written.
    HardStateNotWritten,
    /// When entries replace others, the later ones stay in the log.
    SuffixKept,
    /// A snapshot is sent without the payloads that it refers to.
    SnapshotWithoutPayloads,
    /// A snapshot from another node is acknowledged before it is synced.
    SnapshotNotSynced,
    /// Decisions of a replaced coordinator are accepted.
    EpochNotChecked,
    /// A repeated report replaces the one that was sealed.
    SealTwice,
    /// A loss voids a seal that came before it.
    LossAfterSeal,
    /// A node answers reads from its own state, without asking the leader.
    ReadWithoutIndex,
    /// A new coordinator trusts that any node has the newest state.
    StaleTakeover,
    /// A new coordinator counts everything as lost at once.
    TakeoverWithoutWait,
    /// Orders leave before their decisions are in the ledger.
    OrdersBeforeCommit,
    /// The silence of the active coordinator is measured by the clock of the one that wants to replace it.
    OfficeByClaimersClock,
    /// A leader that may have been replaced tells a coordinator that it is still active.
    AttendUnconfirmed,
    /// A coordinator counts the time for which it is active from when the answer came.
    OfficeFromAnswer,
    /// A coordinator renews leases although it may have been replaced.
    AcksOutOfOffice,
    /// A worker's lease is counted from the receipt of the acknowledgement.
    LeaseFromReceipt,
    /// A silent worker is given up after its lease, without a margin.
    NoMargin,
    /// Guards do not kill processes when the lease is over.
    GuardSleeps,
    /// A worker obeys coordinators of any epoch.
    EpochsIgnored,
    /// Behind an address that coordinators share, a worker keeps its connection until that breaks, even if the
    /// coordinator at its other end is on standby or hangs.
    ConnectionKept,
    /// A worker lists no processes for a coordinator that adopts them.
    InventoryEmpty,
    /// A worker with a new coordinator says at once that all earlier processes are dead.
    SettledTooEarly,
    /// A worker that shuts down says that it leaves while its processes are still cleaning up.
    LeavesTooEarly,
    /// A worker continues although two of its reports are not durable.
    ReportNotAwaited,
    /// A worker obeys a repeated order again.
    OrderTwice,
    /// Whether a sealed attempt has failed is only taken from its worker's events.
    SealByHearsay,
    /// The serial phase begins while other processes still run.
    SerialTooEarly,
    /// A process 1 is started without the list of serial specs that it should skip.
    ShareNotNarrowed,
    /// The final status of a run comes from the workers' events instead of the ledger.
    ShownByHearsay,
    /// The scheduler does not hear that specs have skipped themselves.
    SkipsNotOffered,
}

/// All faults that can be planted.
pub const FAULTS: &[Fault] = &[
    Fault::NoSync,
    Fault::HardStateNotWritten,
    Fault::SuffixKept,
    Fault::SnapshotWithoutPayloads,
    Fault::SnapshotNotSynced,
    Fault::EpochNotChecked,
    Fault::SealTwice,
    Fault::LossAfterSeal,
    Fault::ReadWithoutIndex,
    Fault::StaleTakeover,
    Fault::TakeoverWithoutWait,
    Fault::OrdersBeforeCommit,
    Fault::OfficeByClaimersClock,
    Fault::AttendUnconfirmed,
    Fault::OfficeFromAnswer,
    Fault::AcksOutOfOffice,
    Fault::LeaseFromReceipt,
    Fault::NoMargin,
    Fault::GuardSleeps,
    Fault::EpochsIgnored,
    Fault::ConnectionKept,
    Fault::InventoryEmpty,
    Fault::SettledTooEarly,
    Fault::LeavesTooEarly,
    Fault::ReportNotAwaited,
    Fault::OrderTwice,
    Fault::SealByHearsay,
    Fault::SerialTooEarly,
    Fault::ShareNotNarrowed,
    Fault::ShownByHearsay,
    Fault::SkipsNotOffered,
];

impl Fault {
    /// The bug to plant in the ledger's core, if this fault is there.
    pub(crate) fn plant(self) -> Option<Plant> {
        match self {
            Self::SealTwice => Some(Plant::SealTwice),
            Self::LossAfterSeal => Some(Plant::LossAfterSeal),
            Self::AttendUnconfirmed => Some(Plant::AttendUnconfirmed),
            _ => None,
        }
    }
}

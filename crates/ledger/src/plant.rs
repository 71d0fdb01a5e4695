//! Bug injection: tests plant a deliberate bug to verify that their assertions catch the bug. Without the `plant`
//! feature, the bugs are compiled out.

/// A bug that can be planted in the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plant {
    /// A repeated report replaces the first one.
    SealTwice,
    /// An attempt that is already complete (sealed) can still be marked as lost.
    LossAfterSeal,
    /// The Raft leader answers a coordinator's heartbeat without first confirming its own leadership with a majority.
    AttendUnconfirmed,
}

#[cfg(feature = "plant")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Plant>> = const { std::cell::Cell::new(None) };
}

/// Plants a bug for the current thread, or removes it.
#[cfg(feature = "plant")]
pub fn set(plant: Option<Plant>) {
    PLANTED.set(plant);
}

/// Whether this bug is planted.
#[cfg(feature = "plant")]
pub(crate) fn is_bug_injected(plant: Plant) -> bool {
    PLANTED.get() == Some(plant)
}

/// Always false without the `plant` feature.
#[cfg(not(feature = "plant"))]
pub(crate) const fn is_bug_injected(_: Plant) -> bool {
    false
}

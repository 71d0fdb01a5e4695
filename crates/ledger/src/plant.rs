//! Bug injection: a test can plant a bug, to check that it would detect it. Without the `plant` feature, every check is
//! a constant `false`, and the bugs are compiled out.

/// A bug that can be planted in the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plant {
    /// A repeated report replaces the first one.
    SealTwice,
    /// A loss counts although the attempt was sealed before.
    LossAfterSeal,
    /// A leader that may have been replaced confirms that a coordinator is active.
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
pub(crate) fn is(plant: Plant) -> bool {
    PLANTED.get() == Some(plant)
}

/// Always false without the `plant` feature.
#[cfg(not(feature = "plant"))]
pub(crate) const fn is(_: Plant) -> bool {
    false
}

//! The context in which the ledger applies a change to a run.

use multibeam_model::Epoch;
use multibeam_model::record::PayloadRef;

/// The ledger-wide state that is needed to apply a change to one run.
#[derive(Clone, Copy)]
pub(crate) struct ApplyContext {
    /// The current epoch, which increases whenever a coordinator takes over.
    pub(crate) epoch: Epoch,
    /// The newest command format that every ledger replica can read.
    pub(crate) format: u8,
    /// The log entry that holds the change.
    pub(crate) entry: PayloadRef,
}

//! The context in which the ledger applies a change to a run.

use multibeam_model::Epoch;
use multibeam_model::record::PayloadRef;

/// The ledger state outside a run that is needed to apply a change to it.
#[derive(Clone, Copy)]
pub(crate) struct ApplyContext {
    /// The newest epoch (term of an active coordinator).
    pub(crate) epoch: Epoch,
    /// The newest format that all members read.
    pub(crate) format: u8,
    /// The log entry that holds the change.
    pub(crate) entry: PayloadRef,
}

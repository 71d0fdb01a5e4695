//! Tracks the phase of a local run, and locks its results directory.
//!
//! A run has one stored [`Phase`], which [`observe_phase`] reads. Writing the run's files or opening its ledger
//! requires the run's [`RunDirOwner`], which holds the lock. docs/internals/architecture.md has the state diagram.

mod host;
mod owner;
mod phase;
mod store;
mod stored;
#[cfg(test)]
mod tests;

pub use owner::RunDirOwner;
pub use phase::{Activity, FinishingStep, Phase};
pub use store::{
    OtherHost, is_liveness_observable, observe_phase, other_active_host, other_writing_host,
    was_executed_in,
};

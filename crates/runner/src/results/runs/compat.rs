//! Functions of earlier releases that Multibeam itself no longer calls.

pub(super) mod legacy_process;
pub mod rerun;
pub(crate) mod without_phase;

//! Audit events for API coverage: collecting those of a run.

pub mod collect;
pub mod description;
pub(crate) mod sources;
pub(crate) mod spool;
pub mod store;

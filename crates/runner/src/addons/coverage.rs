//! Collects the audit events of a run to measure its Kubernetes API coverage.

pub mod collect;
pub mod description;
pub(crate) mod sources;
pub(crate) mod spool;
pub mod store;
pub mod webhook;

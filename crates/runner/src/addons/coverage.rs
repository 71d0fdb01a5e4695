//! Gets the audit events of a run, to measure its Kubernetes API coverage.

pub(crate) mod prepare;
pub(crate) mod spool;
pub mod webhook;

//! Adds the audit events of a run to the database of Kubernetes API coverage.

pub mod collect;
pub mod openapi;
pub mod sources;
pub mod store;

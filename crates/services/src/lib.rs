//! Runs a coordinator, aggregator, or worker as a standalone service: start-up, health and metrics endpoints, and
//! shutdown on a signal. [`deploy`] writes their manifests. See docs/operations.md and docs/reference/monitoring.md.

pub mod aggregator;
pub mod coordinator;
pub mod deploy;
pub mod group;
mod lifecycle;
mod pod_worker;
pub mod worker;

pub use lifecycle::{Addresses, install_signal_handlers};

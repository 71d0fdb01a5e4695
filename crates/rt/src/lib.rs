//! Runtime support for Multibeam's services: the I/O that their deterministic core logic must not contain.
//!
//! This crate has clocks, tasks, transports, certificates, retries, telemetry, and the admin endpoints. It knows
//! nothing about runs, targets, or specs.

pub mod access;
pub mod admin;
pub mod background;
pub mod backoff;
pub mod clock;
pub mod deadline;
pub mod drain;
pub mod endpoints;
pub mod identity;
pub mod limits;
pub mod local_user;
pub mod memory;
pub mod metrics;
pub mod packed;
pub mod pki;
pub mod position;
pub mod random;
pub mod replicas;
pub mod reverse;
pub mod server;
pub mod tasks;
pub mod telemetry;
pub mod tls;
pub mod trace;
pub mod uds;

mod layer;
mod transport;

#[cfg(test)]
mod tests;

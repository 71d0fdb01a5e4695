//! Runtime support for Multibeam's services: the I/O that their deterministic core logic must not contain.
//!
//! This crate has clocks, tasks, transports, certificates, retries, telemetry, and the admin endpoints. It knows
//! nothing about runs, targets, or specs.

pub mod access;
pub mod admin;
pub mod background;
pub mod backoff;
pub mod clock;
mod compat;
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
#[doc(hidden)]
pub mod random;
#[doc(hidden)]
pub mod replicas;
pub mod reverse;
#[doc(hidden)]
pub mod server;
pub mod tasks;
pub mod telemetry;
pub mod tls;
pub mod trace;
pub mod uds;
pub mod walk;

mod layer;
mod transport;

#[cfg(test)]
mod tests;

/// The names of [`background`] before 0.3.0.
pub mod leisure {
    pub use crate::background::{Priority as Leisure, in_background as at_leisure};
}

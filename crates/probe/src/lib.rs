//! The probe of a cluster: what its pods try, and what it means if they fail.
//!
//! This crate opens no socket and reads no clock. `multibeam_kubernetes::probe` makes the pods, and reports to a
//! [`CheckTracker`] what it sees. The board says what to try next, and ends with [`Observations`]. [`diagnose`] turns those
//! into faults.
//!
//! All else that specs need of a cluster is in the table of `needs`, with the steps that try it.
//!
//! Slow is not broken. A check fails only if it has never passed, and has failed for a long time during which the
//! cluster answered otherwise. Halfway there, it is a suspicion. Whatever else does not pass is one of the [`doubts`].

#[doc(hidden)]
pub mod admission;
mod causes;
mod compat;
mod diagnose;
mod fault;
mod messages;
mod mode;
#[doc(hidden)]
pub mod needs;
mod observation;
mod pod;
mod script;
mod site;
#[doc(hidden)]
pub mod state;
#[doc(hidden)]
pub mod suspicion;
mod tracker;

#[cfg(test)]
mod tests;

pub use diagnose::{ProbeDiagnosis, diagnose, doubts, untried};
#[doc(hidden)]
pub use fault::spec_needs_network;
pub use fault::{Fault, Kind};
pub use mode::Mode;
pub use observation::{Check, Family, Observation, Observations, Outcome, Path};
pub use site::{Dns, Node, ProbeTopology, Role, Service, agnhost, dns_domain, sample_nodes};
pub use tracker::{CheckTracker, Round};

pub use crate::compat::root_names::*;

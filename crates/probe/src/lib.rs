//! The logic of the cluster probe, which checks a cluster's health with test pods: which checks the pods run, and how
//! their failures are diagnosed.
//!
//! This crate opens no socket and reads no clock. `multibeam_kubernetes::probe` creates the pods, and reports their
//! state to a [`CheckTracker`]. The tracker chooses the next checks, and finally yields [`Observations`], which
//! [`diagnose()`] turns into faults.
//!
//! The `needs` module has a table of the other requirements that specs have of a cluster, and the steps that check each
//! one.
//!
//! A slow cluster must not be reported as broken. A check fails only if it has never passed, and has failed for a long
//! time during which the cluster was otherwise responsive. After half that time, the fault is suspected. Any other
//! check that does not pass is inconclusive, and listed by [`describe_inconclusive`].

pub mod admission;
mod causes;
mod diagnose;
mod fault;
mod messages;
pub mod needs;
mod observation;
mod pod;
mod script;
pub mod state;
pub mod suspicion;
mod topology;
mod tracker;

#[cfg(test)]
mod tests;

pub use diagnose::{ProbeDiagnosis, describe_inconclusive, describe_skipped, diagnose};
pub use fault::spec_needs_network;
pub use fault::{Fault, FaultKind};
pub use observation::{Check, CheckPath, Hop, IpFamily, Observation, Observations, Outcome};
pub use topology::{
    Dns, Node, ProbePodRole, ProbeTopology, Service, dns_domain, newest_agnhost_image, sample_nodes,
};
pub use tracker::{CheckRound, CheckTracker};

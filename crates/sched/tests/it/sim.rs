//! A model of workers, suite processes and the ledger in virtual time, driven by one seed.
//! It checks the rules of the schedule while it runs: see `rules` and `ledger`.

pub(crate) mod cluster_fault;
pub(crate) mod ledger;
mod outputs;
mod partition;
pub(crate) mod plan;
pub(crate) mod process;
mod rules;
mod takeover;
pub(crate) mod world;

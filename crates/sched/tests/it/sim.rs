//! A model of workers, suite processes and the ledger in virtual time, driven by one seed.
//! It checks the rules of the schedule while it runs: see `rules` and `ledger`.

mod cut;
pub(crate) mod ledger;
mod outputs;
pub(crate) mod plan;
pub(crate) mod process;
mod rules;
pub(crate) mod sickness;
mod takeover;
pub(crate) mod world;

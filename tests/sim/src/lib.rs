//! A deterministic simulation of the whole system, in virtual time and with fault injection. It runs the real state
//! machines of the ledger and the scheduler, and models the I/O code around them. A seed determines everything.
//! `docs/internals/simulation.md` says what is checked, and what to do when a seed fails.

mod aggregator;
mod client;
mod clock;
mod coordinator;
mod disk;
mod event_counts;
mod fault;
mod message;
mod net;
mod orders;
mod rules;
mod scale;
mod setting;
mod shipping;
mod stream;
mod suite;
mod transfer;
mod trouble;
mod verdict;
mod worker;
mod world;

pub use event_counts::EventCounts;
pub use fault::{FAULTS, Fault};
pub use verdict::{Outcome, run, run_all, trace};

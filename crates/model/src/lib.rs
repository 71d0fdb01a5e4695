//! The vocabulary of Multibeam: ids, plans, attempts, outcomes, commands, and messages.
//!
//! All other crates use these types. This crate has no I/O, no clock, no async runtime, and no policy. `proto` converts
//! the types for the wire, and [`command::Command::encode`] encodes commands for the ledger.

pub mod attachment;
pub mod binary;
pub mod cleanup;
pub mod command;
pub mod counted;
pub mod ending;
pub mod event;
pub mod idle_waits;
pub mod ids;
pub mod incident;
pub mod inventory;
pub mod judgement;
pub mod link;
pub mod load;
pub mod measurement;
pub mod outcome;
pub mod plan;
mod process;
pub mod record;
pub mod relay;
pub mod remark;
pub mod reopen;
pub mod round;
pub mod run;
pub mod same_tests;
pub mod secrets;
pub mod spec_id;
pub mod spec_text;
pub mod status;
pub mod tested_clusters;
pub mod time;
pub mod timeline;
pub mod worker_options;

#[cfg(test)]
mod tests;

pub use ids::{
    AttemptId, ClusterId, Epoch, GroupId, ProcessId, ProcessNumber, RunId, SessionId, SpecIndex,
    TargetId, WorkerId,
};
pub use outcome::{LossCause, NotRunCause, SpecState};
pub use time::{Moment, Timestamp};

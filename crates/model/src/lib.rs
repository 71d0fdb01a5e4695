//! The vocabulary of Multibeam: ids, plans, attempts, outcomes, commands, and messages.
//!
//! All other crates use these types. This crate has no I/O, no clock, no async runtime, and no policy. `proto` converts
//! the types for the wire, and [`command::Command::encode`] encodes commands for the ledger.

#[doc(hidden)]
pub mod attachment;
pub mod cleanup;
pub mod command;
#[doc(hidden)]
pub mod compat;
pub mod counted;
#[doc(hidden)]
pub mod ending;
pub mod event;
pub mod github;
#[doc(hidden)]
pub mod idle_waits;
pub mod ids;
pub mod incident;
pub mod inventory;
#[doc(hidden)]
pub mod known_failures;
pub mod link;
pub mod load;
pub mod markdown;
pub mod measurement;
pub mod outcome;
pub mod plan;
mod process;
pub mod record;
pub mod relay;
pub mod remark;
#[doc(hidden)]
pub mod reopen;
pub mod run;
pub mod same_tests;
pub mod secrets;
#[doc(hidden)]
pub mod spec_id;
pub mod spec_text;
pub mod status;
#[doc(hidden)]
pub mod tested_clusters;
pub mod time;
pub mod timeline;

#[cfg(test)]
mod tests;

pub use ids::{
    AttemptId, ClusterId, Epoch, GroupId, ProcessId, ProcessNumber, RunId, SessionId, SpecIndex,
    TargetId, WorkerId,
};
pub use outcome::{LossCause, NotRunCause, SpecState};
pub use time::{Moment, Timestamp};

pub use crate::compat::root_names::*;

/// The names of [`measurement`] before 0.3.0.
pub mod lesson {
    pub use crate::measurement::{Measurement as Lesson, SpecTiming as Took};
}

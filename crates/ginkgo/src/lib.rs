//! Everything that is needed to drive a Ginkgo suite from outside: its command lines, its dry run, the
//! probe that finds its execution groups, the messages of its parallel protocol, and its reports.
//!
//! This crate only computes. It uses no clocks, files, processes, sockets, or async runtime. The worker
//! starts the processes and serves their connections, and asks this crate how to answer.
//!
//! A suite goes through these modules: [`argv`] builds the command lines, [`dryrun`] parses the dry run's report,
//! [`probe`] answers the probe's requests, and [`catalog`] combines both into the result of discovery. During a run,
//! [`protocol`] parses requests and encodes responses.

pub mod admission;
pub mod argv;
pub mod catalog;
pub mod conclude;
pub mod cover;
pub mod disposition;
pub mod dryrun;
pub mod labels;
pub mod order;
pub mod own_settings;
pub mod priority;
pub mod probe;
pub mod protocol;
pub mod render;
pub mod reorder;
pub mod report;
#[cfg(feature = "fixtures")]
pub mod sample;
pub mod serial;
pub mod spec;
pub mod terms;
pub mod version;

mod go_json;
mod identity;

#[cfg(test)]
mod tests;

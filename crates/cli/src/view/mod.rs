//! What the user sees. Runs have a live view for terminals, lines for logs, and JSON for scripts. Suites,
//! plans, and durations have a folder each.
//!
//! A view of a run gets the run's status and the event that has changed it. The text is computed without a
//! clock or a terminal ([`layout::render`], [`eta::remaining`], [`summary::summary`]); the views only print
//! it.

pub(crate) mod catalog;
pub(crate) mod clean;
pub(crate) mod coverage;
pub(crate) mod doctor;
pub(crate) mod eta;
mod failed;
mod failures;
pub(crate) mod grid;
pub(crate) mod history;
pub(crate) mod job;
mod json;
pub(crate) mod layout;
mod live;
mod look;
pub(crate) mod members;
mod narrator;
mod plain;
pub(crate) mod plan;
mod summary;
pub(crate) mod verdict;
mod watch;
pub(crate) mod web;

#[cfg(test)]
mod fixture;
#[cfg(test)]
mod tests;

pub(crate) use failed::{Reason, Reported};
pub use live::{LiveView, Size};
pub(crate) use look::Look;
pub use plain::PlainView;
pub(crate) use summary::full_summary;
pub use summary::summary;
pub use watch::View;

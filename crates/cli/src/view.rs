//! Renders the output of commands. Runs have a live view for terminals, plain lines for logs, and JSON for scripts.
//! Suites, plans, and durations have a module each.
//!
//! A view of a run gets the run's status and the event that has changed it. `multibeam-view` computes the text; the
//! views here only print it.

pub(crate) mod catalog;
pub(crate) mod clean;
pub(crate) mod coverage;
mod display_options;
pub(crate) mod doctor;
pub(crate) mod grid;
pub(crate) mod history;
pub(crate) mod job;
mod json;
mod live;
pub(crate) mod members;
pub(crate) mod pieces;
mod plain;
pub(crate) mod plan;
pub(crate) mod verdict;
mod watch;

#[cfg(test)]
mod tests;

pub(crate) use display_options::DisplayOptions;
pub use live::{LiveView, Size};
pub use multibeam_view::summary::summary;
pub use plain::PlainView;
pub use watch::View;

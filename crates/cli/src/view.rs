//! Renders the output of commands. Runs have a live view for terminals, plain lines for logs, and JSON for scripts.
//! Suites, plans, and durations have a module each.
//!
//! A view of a run gets the run's status and the event that has changed it. `multibeam-live-view` computes the text; the
//! views here only print it.

pub(crate) mod catalog;
pub(crate) mod clean;
pub(crate) mod coverage;
mod display_options;
pub(crate) mod doctor;
pub(crate) mod grid;
pub(crate) mod history;
pub(crate) mod job_summary;
pub(crate) mod json;
mod live;
pub(crate) mod members;
mod plain;
pub(crate) mod plan;
mod run_view;
pub(crate) mod verdict;

#[cfg(test)]
mod tests;

pub(crate) use display_options::DisplayOptions;
pub use live::{LiveView, Size};
pub use plain::PlainView;
pub use run_view::View;

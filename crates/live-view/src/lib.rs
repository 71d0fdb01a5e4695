//! Formats a run's progress and results, with the same wording in the terminal, the web UI, and CI jobs.
//!
//! | module | text |
//! |---|---|
//! | [`layout`] | the state of a run in progress |
//! | [`narrator`] | a note for each important event |
//! | [`eta`] | the remaining time |
//! | [`summary`], [`failures`] | the final summary of a run |
//! | [`job`] | the job summary and annotations for GitHub Actions |
//!
//! Texts are computed from a status and a time, as [`Line`]s or strings. This crate prints nothing and reads no clock.

#![warn(clippy::print_stderr, clippy::print_stdout)]

mod commands;
pub mod eta;

pub mod failures;
#[cfg(any(test, feature = "fixtures"))]
pub mod fixture;
pub mod job;
pub mod layout;
pub mod narrator;
mod omissions;
mod setup;
mod shorten;

pub mod summary;
mod time;

pub use multibeam_text::{Line, Role, Style, paint_table};
pub use shorten::shorten_keeping_distinct;
pub use time::{elapsed_between, format_elapsed};

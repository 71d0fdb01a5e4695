//! What people are told about a run, in the same words in a terminal, on the live pages, and in a CI job.
//!
//! | module | text |
//! |---|---|
//! | [`layout`] | the state of a run that goes on |
//! | [`narrator`] | a note for each event that matters |
//! | [`eta`] | the time that is left |
//! | [`summary`], [`failed`], [`failures`] | the end of a run |
//! | [`job`] | the same for GitHub |
//!
//! Texts are computed from a status and a time, as [`Line`]s or strings. This crate prints nothing and reads no clock.

#![warn(clippy::print_stderr, clippy::print_stdout)]

mod clusters;
mod compat;
pub mod eta;
pub mod failed;
pub mod failures;
#[cfg(any(test, feature = "fixtures"))]
pub mod fixture;
pub mod job;
pub mod layout;
pub mod narrator;
mod omissions;
mod shorten;
mod style;
pub mod summary;
mod time;
mod triage;

pub use shorten::fit_apart;
pub use style::{Line, Role, Style, paint_table};
pub use time::{between, offset};

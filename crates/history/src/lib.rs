//! How long specs took in earlier runs, and how long they should take in the next one.
//!
//! Until a history is full, the order and repetition of its inputs make no difference.
//!
//! [`History`] stores a few recent durations of each spec for each set of labels. The ledger keeps one, and a results
//! directory has one as a [file](mod@file). [`Durations`] is derived from it: an expected duration with a spread for
//! every spec, known or not. The scheduler, plans, and forecasts all use it.
//!
//! This crate opens no file, reads no clock, and refuses no content. A history without useful data gives the same
//! durations as the built-in table.

mod compat;
mod durations;
pub mod file;
mod history;
mod robust;
mod table;

#[doc(hidden)]
pub use durations::should_record_duration;
pub use durations::{Basis, Durations, Estimate};
pub use history::{DurationSample, History, HistoryError, Labels, MAX_SPEC_DURATION, Row};
pub use robust::{RobustStats, USUAL_SPREAD, robust_stats};

pub use crate::compat::root_names::*;

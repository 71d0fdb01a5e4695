//! How long specs took in earlier runs, and how long they should take in the next one.
//!
//! Until a history reaches its size limit, adding measurements in a different order, or twice, gives the same result.
//!
//! [`History`] stores a few recent durations of each spec for each set of target labels. The ledger holds a history,
//! and so does each results directory, as a [file](mod@file). [`DurationEstimator`] turns a history into an expected
//! duration and a spread for every spec, even one that has never run. The scheduler and forecasts use these estimates.
//!
//! This crate does no I/O and reads no clock. Unusable data is ignored rather than reported as an error. Without any
//! data, estimates come from a built-in table of conformance test durations.

mod durations;
pub mod file;
mod history;
mod robust;
mod table;

pub use durations::should_record_duration;
pub use durations::{DurationEstimator, Estimate, EstimateBasis};
pub use history::{DurationSample, History, HistoryError, Labels, SpecSamples};
pub use robust::{RobustStats, robust_stats};

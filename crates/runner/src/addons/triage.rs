//! Classifies failures as flaky, consistent, or known. The findings go into `triage.json`, and change no test result.

pub(crate) mod examine;
pub(crate) mod repeat;
pub(crate) mod stored;
pub(crate) mod target_report;

use std::time::Duration;

pub use multibeam_runfile::bounds::MAX_CONFIRM_SPECS;
pub use stored::read_triage;

pub use crate::run::compat::{Budget, TriageOptions};

/// The default limit on how many failed specs `--confirm-failures` retries.
pub const DEFAULT_CONFIRM_SPECS: u32 = 10;

/// The default time limit for retrying failed specs.
pub const DEFAULT_CONFIRM_TIME: Duration = Duration::from_secs(15 * 60);

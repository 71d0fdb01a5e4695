//! Classifies failures as flaky, consistent, or known. The findings go into `triage.json`, and change no test result.

pub mod classify;
pub mod first_run;
pub mod repeat;
pub mod retry_plan;
pub mod service_retries;
pub mod target_report;
pub mod triage_file;

use std::time::Duration;

/// The default limit on how many failed specs `--confirm-failures` retries.
pub(crate) const DEFAULT_MAX_RETRIED_SPECS: u32 = 10;

/// The default time limit for retrying failed specs.
pub(crate) const DEFAULT_RETRY_TIME_LIMIT: Duration = Duration::from_secs(15 * 60);

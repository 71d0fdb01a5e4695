//! Classifies failures as flaky, consistent, or known. The findings go into `triage.json`, and change no test result.

pub mod classify;
pub mod first_run;
pub mod repeat;
pub mod retry_plan;
pub mod service_retries;
pub mod target_report;
pub mod triage_file;

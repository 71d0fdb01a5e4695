//! After a failure: is it a flake, and was it known? The answers go into `triage.json`, and change no result.

pub(crate) mod examine;
pub(crate) mod repeat;
pub(crate) mod stored;
pub(crate) mod target_report;

use std::time::Duration;

pub use multibeam_runfile::bounds::MAX_CONFIRM_SPECS;
pub use stored::read_triage;

pub use crate::run::compat::{Budget, TriageOptions};

/// How many failed specs are run again, unless the user says otherwise.
pub const DEFAULT_CONFIRM_SPECS: u32 = 10;

/// How long running failed specs again may take, unless the user says otherwise.
pub const DEFAULT_CONFIRM_TIME: Duration = Duration::from_secs(15 * 60);

//! After a failure: is it a flake, and was it known? The answers go into `triage.json`, and change no result.

pub(crate) mod examine;
pub(crate) mod repeat;
pub(crate) mod reported;
pub(crate) mod stored;

use std::time::Duration;

pub use multibeam_runfile::bounds::MAX_CONFIRM_SPECS;
pub use stored::read;

pub use crate::run::compat::{Budget, Wanted};

/// How many failed specs are run again, unless the user says otherwise.
pub const CONFIRM_SPECS: u32 = 10;

/// How long running failed specs again may take, unless the user says otherwise.
pub const CONFIRM_TIME: Duration = Duration::from_secs(15 * 60);

//! After a failure: is it a flake, and was it known? The answers go into `triage.json`, and change no result.

pub(crate) mod known;
pub(crate) mod repeat;
pub(crate) mod stored;

use std::path::PathBuf;
use std::time::Duration;

pub use stored::read;

/// How many failed specs are run again, unless the user says otherwise.
pub const CONFIRM_SPECS: u32 = 10;

/// The largest value of `--confirm-specs`.
pub const MAX_CONFIRM_SPECS: u32 = 80;

/// How long running failed specs again may take, unless the user says otherwise.
pub const CONFIRM_TIME: Duration = Duration::from_secs(15 * 60);

/// What a run is to find out about its failures.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    /// Run each failed spec again alone, within this budget.
    pub confirm: Option<Budget>,
    /// Run all specs this many times.
    pub repeat: Option<u32>,
    /// A file with notes about known failures.
    pub notes: Option<PathBuf>,
}

/// What running failed specs again may cost.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// How many specs run again.
    pub specs: u32,
    /// After how long the specs that still run are interrupted.
    pub time: Duration,
}

//! Finds and reads test results, whichever tool wrote them.
//!
//! ```no_run
//! # fn main() -> Result<(), multibeam_reader::ReadError> {
//! # let now = multibeam_model::Timestamp(0);
//! let run = multibeam_reader::read("results/sonobuoy.tar.gz".as_ref(), now)?.require_readable()?;
//! for target in &run.targets {
//!     println!("{}: {:?}", target.name, target.end);
//!     for test in target.tests.iter().filter(|test| test.has_failed()) {
//!         println!("  {}", test.name);
//!     }
//! }
//! # Ok(()) }
//! ```
//!
//! [`read`] takes the path of one run: a Multibeam run, a Sonobuoy archive, a Hydrophone or Prow directory, or a single
//! file of JUnit, Ginkgo JSON, or `go test -json`. [`discover_runs`] takes a tree of many runs, and returns a
//! [`RunLocation`] for each. Both lead to a [`Run`], which has a [`TargetRun`] with the [`Test`]s of each target. A
//! test has [attempts](attempt::Attempt), each with all its failures, its output, and its cause.
//!
//! Results are interpreted only here, so that all commands and reports agree:
//!
//! | question | answer |
//! |---|---|
//! | Which files are results? | their content decides, see [`formats`] |
//! | Which run and target does a file belong to? | [`discover_runs`] |
//! | Which run is newer? | [`order`] |
//! | What is a retry, and what only repeats another failure? | [`Test::outcome`], [`TestRole`] |
//! | How many specs passed? Which failures belong together? | [`TargetRun::counts`], [`groups`] |
//! | How did a run end? | [`TargetRunStatus::from_outcomes`] |
//! | Is a failure consistent, flaky, new, or fixed? | [`trend`] |
//!
//! Nothing is omitted silently. Unrecognised content is listed in [`Run::warnings`]. A file that cannot be read is in
//! [`Run::errors`], and its target is [incomplete](TargetRunStatus::Incomplete).
//!
//! Files are read once, as streams, within the [`limits`]. The crate prints nothing, writes only temporary files,
//! follows no link below the given path, and reads no clock. `multibeam verify` does not use this crate, because
//! verification must parse JUnit files as strictly as the CNCF's conformance bot does.

mod archive;
pub mod attempt;
mod cases;
mod cause;
pub mod checksums;
mod collect;
mod context;
mod end;
mod error;
pub mod evidence;
pub mod exported;
mod files;
pub mod formats;
pub mod groups;
mod layout;
pub mod limits;
mod location;
pub mod message;
mod metadata;
mod model;
pub mod order;
mod outcome;
pub mod output;
pub mod own;
pub mod plugins;
pub mod recorded;
pub mod roster;
mod search;
mod sonobuoy;
mod summary;
pub mod test;
mod time;
pub mod trend;
pub mod unpack;

#[cfg(test)]
mod tests;

pub use archive::visit_archive_files;
pub use collect::SpecObserver;
pub use end::{IncompleteReason, ReportedRunStatus, TargetRunStatus};
pub use error::{FileError, ReadError, Warning};
pub use files::read_file_with_limit;
pub use location::{RunLocation, RunLocationKind, read, read_from_memory, read_with_observer};
pub use model::{Run, TargetRun};
pub use outcome::{FailureKind, NoResultCause, Outcome};
pub use own::{OwnRun, RunResults};
pub use search::{DiscoveredRuns, discover_runs, find_with_unfinished};
pub use sonobuoy::sonobuoy_results;
pub use test::{Test, TestRole};

//! Runs a Ginkgo suite in parallel on one cluster or several. This is all that `multibeam run` does, without a
//! terminal: the crate prints nothing, reads no command line, and installs no signal handler.
//!
//! # Run a suite
//!
//! ```no_run
#![doc = include_str!("../examples/run_suite.rs")]
//! ```
//!
//! 1. **Call [`run_as_guard`] first in `main`.** Each suite process has a guard process that kills it if the run's
//!    process exits. Guards are copies of your binary.
//! 2. **Describe the run** with [`Run`]: from a [run file](Run::from_file), from [a suite and some
//!    clusters](Run::from_selection), from a [complete specification](Run::from_spec), as the [rest of a
//!    stopped run](Run::resume), or as the [failures of an earlier one](Run::failures_of). By default it runs in this
//!    process, on a Tokio runtime with several threads. [`Run::at`] gives it to a coordinator service instead.
//! 3. **[Start](Run::start) it**, and receive the [`Event`]s from its [`Handle`], which is also a stream.
//!    [`Handle::status`] summarizes them.
//! 4. **Stop or cancel it** with its [`Control`], for example on a signal.
//! 5. **[Finish](Handle::finish) it.** The [`Outcome`] has the [`Conclusion`], the summary, and the directory with `e2e.log`
//!    and `junit_01.xml`. The crate `multibeam-reader` reads the result of each test from there.
//!
//! Failed specs are a verdict, not an error. An [`Error`] means that the run could not start or could not be finished.
//! Its [`ErrorKind`] classifies the cause, and its hints say what to do. Warnings and progress messages are passed as a
//! [`Notice`] to the callback set with [`Run::notices`].
//!
//! Worker pods run the `multibeam` binary, so a run [in the cluster](Run::in_cluster) needs its path in `pods.program`.
//!
//! # The parts of this crate
//!
//! Two directories of `src` implement a run: `run`, where `steps.rs` lists the steps in order, and `engine`, which
//! starts the coordinator, the workers, and the ledger (the database of results). The other modules are also used by
//! commands that run no suite:
//!
//! | where | module | purpose |
//! |---|---|---|
//! | `setup`: before a run | [`run_file`] | reading and checking a run file |
//! | | [`suites`] | fetching the suite of a release, and listing its specs and images |
//! | | [`doctor`] | whether clusters are ready for a suite |
//! | `addons`: on request | [`shards`] | dividing a run among jobs, and merging their results |
//! | | [`plugins`] | plugins in Sonobuoy's format, for [`Run::plugins`] |
//! | | [`coverage`], [`snapshot`] | the audit events of a run, and snapshots of its clusters |
//! | the crate `multibeam-runs` | [`runs`] | finding a run, and fetching or exporting its results |
//! | | [`page`], [`history`] | the HTML report, and spec durations from earlier runs |
//! | | [`services`] | connections to a coordinator service |
//! | the crate `multibeam-support` | [`error`], [`notice`], [`files`] | messages for the user, bounded reads, and atomic writes |

#![warn(clippy::print_stderr, clippy::print_stdout)]

mod addons;
mod engine;
mod run;
mod setup;

pub use addons::{coverage, plugins, shards, snapshot};
pub use multibeam_runs::{self as runs, grpc as services, history, page};
pub use multibeam_support::{error, files, notice};
pub use setup::{doctor, run_file, suites};

pub use error::{Error, ErrorKind};
pub use multibeam_aggregator::render::{ReportFeedItem, SpecReportFeed};
pub use multibeam_model as model;
pub use multibeam_model::run::ProbeMode;
pub use multibeam_run_format::Conclusion;
pub use multibeam_runfile::Mode;
pub use multibeam_runs::report_dir::ReportDir;
pub use multibeam_runs::request::options::JournalAccess;
pub use multibeam_support::location::{Location, Tls};
pub use notice::{Notice, Notices};
pub use run::{
    Control, DetachedRun, Event, Handle, InCluster, Outcome, ResolvedRun, Run, run_as_guard,
    watch_run,
};
pub use run::{
    DRY_RUN_FLAGS, WorkerSetup, await_retries, dry_runs_dir, estimate_auto_concurrency,
    retry_failures_of_ended_runs,
};
pub use run_file::clusters::ClusterSelection;
pub use suites::selection::Selection;

//! Locates runs, and fetches and exports their results. The crate `multibeam-reader` parses the result files.

#[doc(hidden)]
pub mod access;
pub(crate) mod checksums;
pub(crate) mod compat;
pub mod conclusion;
mod control_socket;
#[doc(hidden)]
mod destination;
pub mod download;
pub(crate) mod earlier_run;
pub(crate) mod expected_results;
pub mod export;
pub mod fetch;
pub mod files;
pub mod find;
#[doc(hidden)]
pub mod last_runs;
pub mod list;
pub mod log;
mod masked_failures;
pub mod past;
pub mod paste;
pub mod read;
pub mod report_file;
pub(crate) mod run_json;
#[doc(hidden)]
pub mod running_log;
pub mod scrub;
pub mod status;
pub mod stop;
pub mod stored;
#[doc(hidden)]
pub mod summarize;
pub mod timeline;
#[doc(hidden)]
pub mod write;

pub use compat::rerun;

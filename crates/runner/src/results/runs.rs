//! Locates runs, and fetches and exports their results. The crate `multibeam-reader` parses the result files.

#[doc(hidden)]
pub mod access;
pub(crate) mod checksums;
pub(crate) mod compat;
pub mod conclusion;
pub(crate) mod earlier;
pub(crate) mod expected;
pub mod export;
pub mod fetch;
pub mod files;
pub mod find;
mod hidden_failures;
pub mod list;
pub mod log;
pub mod past;
pub mod paste;
mod process;
pub mod read;
pub mod report_file;
#[doc(hidden)]
pub mod running_log;
pub mod scrub;
pub mod status;
pub mod stop;
pub mod stored;
#[doc(hidden)]
pub mod summarize;
pub(crate) mod summary;
pub mod timeline;
#[doc(hidden)]
pub mod write;

pub use compat::rerun;

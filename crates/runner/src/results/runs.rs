//! Runs and their results: finding who serves a run, fetching, and exporting. The crate `reader` reads the files.

pub(crate) mod checksums;
mod compat;
pub mod conclusion;
pub(crate) mod earlier;
pub mod export;
pub mod fetch;
pub mod files;
pub mod find;
pub mod list;
pub mod log;
pub mod past;
pub mod paste;
pub mod read;
pub mod report_file;
pub mod scrub;
pub mod status;
pub mod stop;
pub mod stored;
pub mod timeline;
#[doc(hidden)]
pub mod turn;

pub use compat::rerun;

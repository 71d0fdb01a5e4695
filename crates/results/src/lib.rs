//! The results of a run: names and types for everyone who writes or reads them.
//!
//! [`layout`] has the names of all files, and [`run_json`] the types of the summary. [`status`] turns a
//! summary into a status that can be shown. [`export`] writes results in the formats of other tools, and [`build`]
//! reads what Prow writes. The
//! content of `e2e.log`, `junit_01.xml`, and `report.json` is defined by Ginkgo: the crate `ginkgo` writes
//! and reads them.
//!
//! The crate opens no files. It gets readers and writers, and copies in pieces, so that logs may have any
//! size. The same results give the same bytes.

pub mod archive;
pub mod build;
#[doc(hidden)]
pub mod compat;
mod conclusion;
#[doc(hidden)]
pub mod context;
mod error;
#[doc(hidden)]
pub mod expected;
pub mod export;
mod input;
pub mod layout;
pub mod plugins;
#[doc(hidden)]
pub mod problem;
pub mod required_tests;
pub mod run_json;
pub mod status;
#[doc(hidden)]
pub mod summary;
#[doc(hidden)]
pub mod triage;

#[cfg(test)]
mod tests;

pub use conclusion::Conclusion;
pub use error::ExportError;
pub use input::Input;
pub use run_json::{RunJson, TargetJson};

//! The file names and types of a run's results, shared by their writers and readers.
//!
//! [`layout`] names all files. [`run_json`] defines `run.json`, the summary of a run, and [`status`] converts that
//! summary for display. [`export`] writes results in the formats of other tools, and [`build`] reads Prow's build
//! metadata. Ginkgo defines the content of `e2e.log`, `junit_01.xml`, and `report.json`, so the `ginkgo` crate writes
//! and reads those files.
//!
//! The crate opens no files. It streams between readers and writers, so logs may have any size. Its output is
//! deterministic.

pub mod archive;
pub mod build;
pub mod cause;
pub mod conclusion;
pub mod context;
mod error;
pub mod expected;
pub mod export;
mod input;
pub mod layout;
pub mod plugins;
pub mod problem;
mod remark;
pub mod required_tests;
pub mod run_json;
mod sentences;
pub mod status;
pub mod stored;
pub mod summary;
pub mod triage;

#[cfg(test)]
mod tests;

pub use conclusion::Conclusion;
pub use error::ExportError;
pub use input::ArchiveInput;
pub use remark::{Remark, RemarkKind};
pub use run_json::{RunJson, TargetJson};

//! Writes the result files of a target: the log ([`console`]), the JUnit file ([`junit`]), and the merged report
//! ([`json`]). They match, byte for byte, the output of the `reporters` package in the Ginkgo version that the suite
//! was built with ([`ReportDialect`]).
//!
//! No report is ever completely in memory. A [`ReportSource`] has a small summary of every spec report in
//! memory, and loads the full reports one at a time. So it does not matter how much captured output a
//! target has.

pub mod console;
mod dialect;
mod error;
mod failure;
mod go_text;
mod go_value;
pub mod json;
pub mod junit;
mod location;
mod matrix;
pub mod order;
mod palette;
mod printer;
pub(crate) mod progress;
mod settings;
mod source;
mod timeline;
mod xml;

pub use dialect::ReportDialect;
pub use error::RenderError;
pub use matrix::{MatrixTarget, matrix_junit};
pub use palette::Palette;
pub use settings::{ConsoleSettings, Verbosity};
pub use source::{MemorySource, ReportSource};

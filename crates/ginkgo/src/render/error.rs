//! Why a report could not be rendered.

use std::error::Error;
use std::io;

use crate::report::ReportError;

/// Why a report could not be rendered. The output up to this point is incomplete.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RenderError {
    /// The output could not be written.
    #[error("cannot write the rendered report")]
    Write(#[from] io::Error),
    /// The source could not load a spec report.
    #[error("cannot load spec report {index}")]
    Load {
        /// The report's position in the source, from 0.
        index: usize,
        /// The error of the source.
        #[source]
        source: Box<dyn Error + Send + Sync>,
    },
    /// The bytes from the source are not a spec report.
    #[error("spec report {index} cannot be read")]
    Spec {
        /// The report's position in the source, from 0.
        index: usize,
        /// What is wrong with the report.
        #[source]
        source: ReportError,
    },
    /// The suite header could not be written as JSON.
    #[error("cannot write the suite header as JSON")]
    Suite(#[source] serde_json::Error),
}

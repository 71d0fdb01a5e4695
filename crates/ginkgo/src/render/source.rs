//! Gives the log, JUnit, and JSON renderers access to a Ginkgo report, without loading all of it into memory.

use std::convert::Infallible;
use std::error::Error;

use super::RenderError;
use crate::report::{Report, ReportError, SpecReport, SpecSummary, SuiteHeader};

/// A suite report, merged from all processes. A summary of each spec is in memory; full spec reports are loaded on
/// demand.
pub trait ReportSource {
    /// Why a report could not be loaded.
    type Error: Error + Send + Sync + 'static;

    /// The report without its spec reports.
    fn suite(&self) -> &SuiteHeader;

    /// The number of spec reports.
    fn len(&self) -> usize;

    /// Whether there are no spec reports.
    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The summary of the report at `index`, in the order of the merged report. The index is never out of
    /// range.
    fn summary(&self, index: usize) -> &SpecSummary;

    /// The JSON of the report at `index`, as the suite sent it.
    ///
    /// # Errors
    /// If the stored report cannot be read.
    fn load(&self, index: usize) -> Result<Vec<u8>, Self::Error>;
}

/// Loads and parses a report.
pub(super) fn load_spec_report<S: ReportSource + ?Sized>(
    source: &S,
    index: usize,
) -> Result<SpecReport, RenderError> {
    let raw = load_raw(source, index)?;
    SpecReport::parse(&raw).map_err(|source| RenderError::Spec { index, source })
}

/// Loads the bytes of a report.
pub(super) fn load_raw<S: ReportSource + ?Sized>(
    source: &S,
    index: usize,
) -> Result<Vec<u8>, RenderError> {
    source.load(index).map_err(|source| RenderError::Load { index, source: Box::new(source) })
}

/// A report that is completely in memory, for tests and small reports.
#[derive(Debug, Clone, Default)]
pub struct MemorySource {
    suite: SuiteHeader,
    specs: Vec<(SpecSummary, Vec<u8>)>,
}

impl MemorySource {
    /// A source from a suite header and the JSON of its spec reports.
    ///
    /// # Errors
    /// If an item of `specs` is not a spec report.
    pub fn new(
        suite: SuiteHeader,
        specs: impl IntoIterator<Item = Vec<u8>>,
    ) -> Result<Self, ReportError> {
        let with_summary = |raw: Vec<u8>| Ok((SpecSummary::parse(&raw)?, raw));
        Ok(Self { suite, specs: specs.into_iter().map(with_summary).collect::<Result<_, _>>()? })
    }
}

impl TryFrom<Report> for MemorySource {
    type Error = ReportError;

    fn try_from(report: Report) -> Result<Self, Self::Error> {
        let specs = report.specs.into_iter().map(|raw| raw.get().as_bytes().to_vec());
        Self::new(report.suite, specs)
    }
}

impl ReportSource for MemorySource {
    type Error = Infallible;

    fn suite(&self) -> &SuiteHeader {
        &self.suite
    }

    fn len(&self) -> usize {
        self.specs.len()
    }

    fn summary(&self, index: usize) -> &SpecSummary {
        &self.specs[index].0
    }

    fn load(&self, index: usize) -> Result<Vec<u8>, Self::Error> {
        Ok(self.specs[index].1.clone())
    }
}

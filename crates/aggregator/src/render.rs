//! Generates result files from the ledger: the reports of a target, and the summary of a run.
//!
//! Nothing here is stored. A file is rendered on request from the run's record, its catalogs (lists of specs), and its
//! payloads (compressed spec reports), which are loaded one at a time. These functions read the disk, so call them from
//! a thread that may block.

mod builds;
mod follow;
mod incidents;
mod processes;
mod run_json;
mod source;
mod suite;
mod unchecked_skips;

use std::io::Write;

use multibeam_ginkgo::admission::{DiscoveryRecord, DiscoveryRecordError};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::render::{
    MatrixTarget, RenderError, ReportDialect, console, json, junit, matrix_junit,
};
use multibeam_ginkgo::report::SpecReport;
use multibeam_model::attachment::ATTACHMENTS_FILE_NAME;
use multibeam_model::record::{PayloadRef, RunRecord};
use multibeam_model::run::RunSpec;
use multibeam_model::{RunId, TargetId};
use multibeam_run_format::layout::{
    E2E_LOG, JUNIT, REQUIRED_TESTS, RUN_FILES, RUN_JSON, SPEC_JSON, TARGET_FILES,
};
use multibeam_run_format::required_tests;

use crate::error::LedgerError;
use crate::handle::LedgerHandle;
pub use builds::read_tested_clusters;

pub use follow::LogFollower;
pub use follow::spec_log_lines;
pub use source::TargetReport;
pub use source::feed::{ReportFeedItem, SpecReportFeed};

/// The name of the file with a target's catalog. It can be fetched, but is not one of the result files.
pub const CATALOG_FILE_NAME: &str = "catalog.json";

/// The name of the file that counts unchecked skips: specs that skipped themselves, and were not retried on all other
/// clusters of their target. The file can be fetched, but is not one of the result files.
pub const UNCHECKED_SKIPS_FILE_NAME: &str = "unchecked-skips.json";

/// The maximum size of a decompressed payload, in bytes. It matches the workers' size limit for a spec report.
const MAX_PAYLOAD_BYTES: usize = 256 << 20;

/// A file cannot be generated.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The run is unknown.
    #[error("there is no run {run} in the ledger")]
    NoRun {
        /// The run.
        run: RunId,
    },
    /// The run has no such target.
    #[error("run {run} has no target {target}")]
    NoTarget {
        /// The run.
        run: RunId,
        /// The target.
        target: TargetId,
    },
    /// There is no such file.
    #[error("expected one of {}, got {name:?}", known.join(", "))]
    NoFile {
        /// The name asked for.
        name: String,
        /// The valid names.
        known: &'static [&'static str],
    },
    /// The target's specs have not been listed yet, or listing them failed.
    #[error("target {target} has no reports: its suite was not discovered")]
    NotDiscovered {
        /// The target.
        target: TargetId,
    },
    /// The target's suite has no list of required tests.
    #[error("the suite of target {target} has no list of required tests")]
    NoRequiredTests {
        /// The target.
        target: TargetId,
    },
    /// The run's stored configuration cannot be parsed.
    #[error("the stored run cannot be read")]
    Spec(#[source] serde_json::Error),
    /// The stored discovery result (the catalog and the dry run) cannot be decoded.
    #[error("the stored catalog cannot be read")]
    Admission(#[source] DiscoveryRecordError),
    /// The stored dry run cannot be read.
    #[error("the stored dry run cannot be read")]
    DryRun(#[source] multibeam_ginkgo::report::ReportError),
    /// The summary cannot be written.
    #[error("the summary cannot be written")]
    Summary(#[source] std::io::Error),
    /// A payload cannot be read.
    #[error(transparent)]
    Payload(#[from] PayloadError),
    /// The renderer failed.
    #[error(transparent)]
    Render(#[from] RenderError),
}

/// A payload cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum PayloadError {
    /// The ledger cannot return the payload.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The payload cannot be decompressed.
    #[error("the payload of entry {index} cannot be decompressed")]
    Decompress {
        /// The payload's index in the log.
        index: u64,
        /// The underlying error.
        #[source]
        source: std::io::Error,
    },
    /// The payload is not a spec report.
    #[error("the payload of entry {index} is not a spec report")]
    Report {
        /// The payload's index in the log.
        index: u64,
        /// The underlying error.
        #[source]
        source: multibeam_ginkgo::report::ReportError,
    },
}

/// Writes one file. `target` is `None` for the files of the whole run.
///
/// # Errors
/// If the file is unknown, its source data cannot be read, or writing fails. The output is then
/// incomplete.
pub fn render(
    ledger: &LedgerHandle,
    run: &RunId,
    target: Option<TargetId>,
    file: &str,
    mut out: &mut dyn Write,
) -> Result<(), FileError> {
    let record = ledger.run_record(run).ok_or_else(|| FileError::NoRun { run: run.clone() })?;
    if let Some(target) = target
        && file == CATALOG_FILE_NAME
    {
        let catalog = read_stored_catalog(ledger, &record, target)?
            .ok_or(FileError::NotDiscovered { target })?;
        return Ok(out.write_all(&catalog.to_json()).map_err(RenderError::from)?);
    }
    if target.is_none() && file == UNCHECKED_SKIPS_FILE_NAME {
        let skips = unchecked_skips::unchecked_skips(&record, &parse_run_spec(&record)?);
        return serde_json::to_writer(out, &skips)
            .map_err(|error| FileError::Summary(error.into()));
    }
    if file == ATTACHMENTS_FILE_NAME {
        for index in ledger.read(|ledger| ledger.attachment_log_indexes(run, target)) {
            let entry = ledger.read_log_entry(index).map_err(PayloadError::from)?;
            out.write_all(&entry).map_err(RenderError::from)?;
        }
        return Ok(());
    }
    let valid_names: &'static [&'static str] =
        if target.is_some() { &TARGET_FILES } else { &RUN_FILES };
    if !valid_names.contains(&file) {
        return Err(FileError::NoFile { name: file.to_owned(), known: valid_names });
    }
    let spec = parse_run_spec(&record)?;
    let Some(target) = target else {
        return match file {
            RUN_JSON => {
                let summary = run_json::summarize_run(ledger, &record, &spec)?;
                summary.write(out).map_err(FileError::Summary)
            }
            SPEC_JSON => Ok(out.write_all(&record.spec).map_err(RenderError::from)?),
            _ => write_matrix_junit(ledger, &record, &spec, out),
        };
    };
    if file == REQUIRED_TESTS {
        return write_required_tests(ledger, &record, target, out);
    }
    let report = TargetReport::open(ledger, &record, &spec, target)?;
    match file {
        E2E_LOG => console::write(&report, report.dialect(), &mut out)?,
        JUNIT => junit::write(&report, report.dialect(), &mut out)?,
        _ => json::write(&report, &mut out)?,
    }
    Ok(())
}

fn write_required_tests(
    ledger: &LedgerHandle,
    record: &RunRecord,
    target: TargetId,
    out: &mut dyn Write,
) -> Result<(), FileError> {
    let catalog =
        read_stored_catalog(ledger, record, target)?.ok_or(FileError::NotDiscovered { target })?;
    if catalog.required_tests.is_empty() {
        return Err(FileError::NoRequiredTests { target });
    }
    Ok(required_tests::write(&catalog.required_tests, out).map_err(RenderError::from)?)
}

fn write_matrix_junit(
    ledger: &LedgerHandle,
    record: &RunRecord,
    spec: &RunSpec,
    mut out: &mut dyn Write,
) -> Result<(), FileError> {
    let mut reports = Vec::new();
    for (number, target) in (0..).zip(&spec.targets) {
        match TargetReport::open(ledger, record, spec, TargetId(number)) {
            Ok(report) => reports.push((target.name.as_str(), report)),
            // A target whose specs were never listed has no JUnit test cases. It still appears in `run.json`.
            Err(FileError::NotDiscovered { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    let targets: Vec<_> = reports
        .iter()
        .map(|(name, source)| MatrixTarget { name, source, dialect: source.dialect() })
        .collect();
    Ok(matrix_junit(&targets, &mut out)?)
}

/// Parses the run's configuration, as it was submitted.
pub(crate) fn parse_run_spec(record: &RunRecord) -> Result<RunSpec, FileError> {
    serde_json::from_slice(&record.spec).map_err(FileError::Spec)
}

/// Reads and decompresses a payload.
pub(crate) fn read_payload(
    ledger: &LedgerHandle,
    reference: PayloadRef,
) -> Result<Vec<u8>, PayloadError> {
    let compressed = ledger.payload(reference)?;
    let decompressed = multibeam_rt::packed::decompress_bounded(&compressed, MAX_PAYLOAD_BYTES);
    decompressed.map_err(|source| PayloadError::Decompress { index: reference.index, source })
}

/// Reads a payload that is the report of a spec or a suite node.
fn read_report(ledger: &LedgerHandle, reference: PayloadRef) -> Result<SpecReport, PayloadError> {
    SpecReport::parse(&read_payload(ledger, reference)?)
        .map_err(|source| PayloadError::Report { index: reference.index, source })
}

/// A target's encoded discovery result (its catalog and dry run), if there is one.
fn read_discovery_result(
    ledger: &LedgerHandle,
    record: &RunRecord,
    target: TargetId,
) -> Result<Option<Vec<u8>>, PayloadError> {
    let stored = record.targets.get(&target).and_then(|t| t.catalog.as_ref());
    stored.map(|stored| read_payload(ledger, stored.payload)).transpose()
}

/// A target's stored catalog, if there is one.
pub(crate) fn read_stored_catalog(
    ledger: &LedgerHandle,
    record: &RunRecord,
    target: TargetId,
) -> Result<Option<Catalog>, FileError> {
    read_discovery_result(ledger, record, target)?
        .map(|bytes| DiscoveryRecord::decode_catalog(&bytes).map_err(FileError::Admission))
        .transpose()
}

fn ginkgo_report_dialect(catalog: &Catalog) -> ReportDialect {
    ReportDialect::new(catalog.ginkgo.exact_or_oldest())
}

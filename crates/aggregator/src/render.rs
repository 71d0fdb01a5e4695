//! Generates result files from the ledger: the reports of a target, and the summary of a run.
//!
//! Nothing here is stored. A file is rendered on request from the run's record, its catalogs (lists of specs), and its
//! payloads (compressed spec reports), which are loaded one at a time. These functions read the disk, so call them from
//! a thread that may block.

mod follow;
mod incidents;
mod processes;
mod run_json;
mod source;
mod suite;
mod unchecked_skips;

use std::io::Write;

use multibeam_ginkgo::admission::Admission;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::render::{
    Dialect, MatrixTarget, RenderError, console, json, junit, matrix_junit,
};
use multibeam_model::attachment::ATTACHMENTS_FILE_NAME;
use multibeam_model::record::{PayloadRef, RunRecord};
use multibeam_model::run::RunSpec;
use multibeam_model::{RunId, TargetId};
use multibeam_results::layout::{
    JUNIT, LOG, REQUIRED_TESTS, RUN_FILES, RUN_JSON, SPEC_JSON, TARGET_FILES,
};
use multibeam_results::required_tests;

use crate::error::LedgerError;
use crate::handle::Handle;

pub use follow::Follower;
#[doc(hidden)]
pub use follow::log_lines;
pub use source::TargetReport;
pub use source::feed::{Feed, Piece};

/// The name of the file with the catalog of a target. It is not among the results.
#[doc(hidden)]
pub const CATALOG: &str = "catalog.json";

/// The name of the file that counts skipped specs that were not tried on every cluster of their target. It is not among
/// the results.
#[doc(hidden)]
pub const UNCHECKED_SKIPS: &str = "unchecked-skips.json";

/// The largest payload after decompression, in bytes: workers take no larger report from a suite.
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
    /// The target's specs are not known yet, or its suite could not be discovered.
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
    /// The stored run cannot be read.
    #[error("the stored run cannot be read")]
    Spec(#[source] serde_json::Error),
    /// The stored catalog cannot be read.
    #[error("the stored catalog cannot be read")]
    Admission(#[source] multibeam_ginkgo::admission::AdmissionError),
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
/// If there is no such file, or something that it is made from cannot be read or written. The output is then
/// incomplete.
pub fn render(
    ledger: &Handle,
    run: &RunId,
    target: Option<TargetId>,
    file: &str,
    mut out: &mut dyn Write,
) -> Result<(), FileError> {
    let record = ledger.record(run).ok_or_else(|| FileError::NoRun { run: run.clone() })?;
    if let Some(target) = target.filter(|_| file == CATALOG) {
        let catalog = read_stored_catalog(ledger, &record, target)?
            .ok_or(FileError::NotDiscovered { target })?;
        return Ok(out.write_all(&catalog.to_json()).map_err(RenderError::from)?);
    }
    if target.is_none() && file == UNCHECKED_SKIPS {
        let skips = unchecked_skips::unchecked_skips(&record, &parse_run_spec(&record)?);
        return serde_json::to_writer(out, &skips)
            .map_err(|error| FileError::Summary(error.into()));
    }
    if file == ATTACHMENTS_FILE_NAME {
        for index in ledger.read(|ledger| ledger.attachments(run, target)) {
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
            _ => write_matrix(ledger, &record, &spec, out),
        };
    };
    if file == REQUIRED_TESTS {
        return write_required_tests(ledger, &record, target, out);
    }
    let report = TargetReport::open(ledger, &record, &spec, target)?;
    match file {
        LOG => console::write(&report, report.dialect(), &mut out)?,
        JUNIT => junit::write(&report, report.dialect(), &mut out)?,
        _ => json::write(&report, &mut out)?,
    }
    Ok(())
}

fn write_required_tests(
    ledger: &Handle,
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

fn write_matrix(
    ledger: &Handle,
    record: &RunRecord,
    spec: &RunSpec,
    mut out: &mut dyn Write,
) -> Result<(), FileError> {
    let mut reports = Vec::new();
    for (number, target) in (0..).zip(&spec.targets) {
        match TargetReport::open(ledger, record, spec, TargetId(number)) {
            Ok(report) => reports.push((target.name.as_str(), report)),
            // Such a target is listed in run.json. It has no cases to show here.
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

/// The run as it was submitted.
pub(crate) fn parse_run_spec(record: &RunRecord) -> Result<RunSpec, FileError> {
    serde_json::from_slice(&record.spec).map_err(FileError::Spec)
}

/// Reads and decompresses a payload.
pub(crate) fn read_payload(
    ledger: &Handle,
    reference: PayloadRef,
) -> Result<Vec<u8>, PayloadError> {
    let packed = ledger.payload(reference)?;
    let unpacked = multibeam_rt::packed::unpack(&packed, MAX_PAYLOAD_BYTES);
    unpacked.map_err(|source| PayloadError::Decompress { index: reference.index, source })
}

/// A target's stored discovery result (its catalog and dry run), if there is one.
fn read_discovery_result(
    ledger: &Handle,
    record: &RunRecord,
    target: TargetId,
) -> Result<Option<Admission>, FileError> {
    let Some(stored) = record.targets.get(&target).and_then(|t| t.catalog.as_ref()) else {
        return Ok(None);
    };
    let bytes = read_payload(ledger, stored.payload)?;
    Admission::decode(&bytes.into()).map(Some).map_err(FileError::Admission)
}

/// A target's stored catalog, if there is one.
pub(crate) fn read_stored_catalog(
    ledger: &Handle,
    record: &RunRecord,
    target: TargetId,
) -> Result<Option<Catalog>, FileError> {
    Ok(read_discovery_result(ledger, record, target)?.map(|admission| admission.catalog))
}

fn ginkgo_report_dialect(catalog: &Catalog) -> Dialect {
    Dialect::new(catalog.ginkgo.effective())
}

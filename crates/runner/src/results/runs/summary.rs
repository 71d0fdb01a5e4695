//! Composes and writes `run.json`, the summary of a run. It starts from the suite's summary, and adds whether the run
//! was stopped, plugin results, failure causes, and certification.

use std::fs;
use std::io::Write as _;
use std::path::Path;

use multibeam_ginkgo::report::GoTime;
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_results::RunJson;
use multibeam_results::plugins::conclude;
use multibeam_state::{Activity, Owner, Phase, Step};

use super::hidden_failures;
use crate::addons::plugins::records;
use crate::results::certification;
use crate::results::page::HtmlReport;
use crate::support::files::{WriteError, read, write_atomically};

/// Builds a run's full summary from the suite's summary, the run's phase, and the other files in its directory.
pub(crate) fn compose_run_summary(mut run: RunJson, phase: &Phase, directory: &Path) -> RunJson {
    use Activity::Finishing;
    match phase {
        // If the suite has no verdict by now, it was stopped.
        Phase::Active(Finishing(Step::Reports)) | Phase::Died(Finishing(_)) | Phase::Stopped => {
            run = run.stopped()
        }
        Phase::Cancelled { by, .. } => {
            run = RunJson { cancelled_by: Some(by.clone()), ..run.stopped() }
        }
        Phase::Prepared | Phase::Active(_) | Phase::Died(_) | Phase::Ended => {}
    }
    hidden_failures::add_to_summary(&mut run, directory);
    certification::record_answers(&mut run, directory);
    let plugins = records::read_all(&run, directory);
    if !plugins.is_empty() {
        conclude(&mut run, &plugins);
    }
    if let Phase::Cancelled { at, .. } = phase {
        (run.resumable, run.ended) = (false, Some(GoTime::from_unix_nanos(*at)));
    } else if *phase == Step::Plugins.into() {
        // The run has not ended while the plugins' resources are still in the clusters.
        (run.verdict, run.ended) = (None, None);
    }
    run
}

/// Composes the summary for the run's current phase, writes it, and returns it. `owner` is the lock on the run's
/// directory.
pub(crate) fn update_run_json(owner: &Owner, suite: RunJson) -> Result<RunJson, WriteError> {
    let summary = compose_run_summary(suite, &owner.phase(), owner.path());
    write_run_json(owner, &summary).map(|()| summary)
}

/// Writes an already composed summary.
pub(crate) fn write_run_json(owner: &Owner, summary: &RunJson) -> Result<(), WriteError> {
    let path = owner.directory().summary();
    let write_result = fs::create_dir_all(owner.path())
        .and_then(|()| write_atomically(&path, |out| summary.write(out)));
    write_result.map_err(|source| WriteError { path, source })
}

/// Adds the failure causes and per-cluster results, which are known only after the HTML report is built.
pub(crate) fn add_failure_causes(owner: &Owner, report: &HtmlReport) -> std::io::Result<()> {
    let path = owner.directory().summary();
    let text = read(&path, MAX_SUMMARY_BYTES as usize)?;
    let updated = report.with_causes(&String::from_utf8_lossy(&text));
    if updated.as_bytes() == text {
        Ok(())
    } else {
        write_atomically(&path, |out| out.write_all(updated.as_bytes()))
    }
}

//! Composes and writes `run.json`. The ledger knows only the suite: not a stop, plugins, causes, or required tests.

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

/// The summary of a run in a phase, from that of its suite and from the other files in its directory.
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
        // Their objects are still in the clusters.
        (run.verdict, run.ended) = (None, None);
    }
    run
}

/// Composes the summary for the owner's phase, writes it, and returns it.
pub(crate) fn update_run_json(owner: &Owner, suite: RunJson) -> Result<RunJson, WriteError> {
    let summary = compose_run_summary(suite, &owner.phase(), owner.path());
    write_run_json(owner, &summary).map(|()| summary)
}

/// Writes a summary that is complete.
pub(crate) fn write_run_json(owner: &Owner, summary: &RunJson) -> Result<(), WriteError> {
    let path = owner.directory().summary();
    let write_result = fs::create_dir_all(owner.path())
        .and_then(|()| write_atomically(&path, |out| summary.write(out)));
    write_result.map_err(|source| WriteError { path, source })
}

/// Adds the causes and clusters of failures, which are only known once the other files have been read.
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

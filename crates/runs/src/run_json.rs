//! Composes and writes `run.json`, the summary of a run. It starts from the suite's summary, and adds whether the run
//! was stopped, plugin results, failure causes, and certification.

use std::fs;
use std::io::Write as _;
use std::path::Path;

use multibeam_ginkgo::report::GoTime;
use multibeam_html_report::findings::HtmlReport;
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_run_dir::{Activity, FinishingStep, Phase, RunDirOwner};
use multibeam_run_format::RunJson;
use multibeam_run_format::plugins::apply_plugin_verdicts;
use multibeam_support::files::{WriteError, read_limited, write_atomically};

use crate::page::html_report::run_json_text;
use crate::{certification, masked_failures, plugin_records};

/// Builds a run's full summary from the suite's summary, the run's phase, and the other files in its directory.
pub fn compose_run_summary(mut run: RunJson, phase: &Phase, directory: &Path) -> RunJson {
    use Activity::Finishing;
    match phase {
        // The suite no longer runs in these phases, so `stopped` marks a run without a verdict as stopped.
        Phase::Active(Finishing(FinishingStep::Reports))
        | Phase::Died(Finishing(_))
        | Phase::Stopped => run = run.stopped(),
        Phase::Cancelled { by, .. } => {
            run = RunJson { cancelled_by: Some(by.clone()), ..run.stopped() }
        }
        Phase::Prepared | Phase::Active(_) | Phase::Died(_) | Phase::Ended => {}
    }
    masked_failures::add_to_summary(&mut run, directory);
    certification::record_certification_answers(&mut run, directory);
    let plugins = plugin_records::read_all_plugin_records(&run, directory);
    if !plugins.is_empty() {
        apply_plugin_verdicts(&mut run, &plugins);
    }
    if let Phase::Cancelled { at, .. } = phase {
        run.resumable = false;
        run.ended = Some(GoTime::from_unix_nanos(*at));
    } else if *phase == FinishingStep::Plugins.into() {
        // The run has not ended while the plugins' resources are still in the clusters.
        run.verdict = None;
        run.ended = None;
    }
    run
}

/// Composes the summary for the run's current phase, writes it, and returns it.
pub fn update_run_json(
    dir_lock: &RunDirOwner,
    suite_summary: RunJson,
) -> Result<RunJson, WriteError> {
    let summary = compose_run_summary(suite_summary, &dir_lock.phase(), dir_lock.path());
    write_run_json(dir_lock, &summary).map(|()| summary)
}

/// Writes an already composed summary.
pub fn write_run_json(dir_lock: &RunDirOwner, summary: &RunJson) -> Result<(), WriteError> {
    let path = dir_lock.directory().run_json_path();
    let write_result = fs::create_dir_all(dir_lock.path())
        .and_then(|()| write_atomically(&path, |out| summary.write(out)));
    write_result.map_err(|source| WriteError { path, source })
}

/// Adds the failure causes and per-cluster results, which are known only after the HTML report is built.
pub(crate) fn add_failure_causes(
    dir_lock: &RunDirOwner,
    summary: &RunJson,
    report: &HtmlReport,
) -> std::io::Result<()> {
    let path = dir_lock.directory().run_json_path();
    let text = run_json_text(summary, report)? + "\n";
    let is_current = read_limited(&path, MAX_SUMMARY_BYTES as usize)? == text.as_bytes();
    if is_current { Ok(()) } else { write_atomically(&path, |out| out.write_all(text.as_bytes())) }
}

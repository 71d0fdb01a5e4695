//! Adds masked `TestMain` failures to a run's result files. A failure of Go's `TestMain` shows only in the suite's exit
//! status, so it is masked when the suite exits with an error anyway, because a spec failed or the run was stopped.
//! Such failures are detected after the run has ended, so only `triage.json` records them.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::path::Path;

use multibeam_ginkgo::report::FailedProcess;
use multibeam_model::outcome::Verdict;
use multibeam_reader::own::read_triage;
use multibeam_run_format::layout::E2E_LOG;
use multibeam_run_format::problem::Problem;
use multibeam_run_format::run_json::FailedProcessJson;
use multibeam_run_format::{Remark, RunJson, TargetJson};

use crate::report_file::{ReportFile, write_matrix_junit, write_reports};

/// Reads the target index and the reason of each masked failure.
fn read_masked_failures(run: &RunJson, directory: &Path) -> Vec<(usize, String)> {
    // A damaged `triage.json` can be ignored here, because it is reported when Multibeam decides its own exit status.
    let problems = read_triage(directory).unwrap_or_default().problems;
    let locate = |problem: Problem| {
        let is_affected = |target: &TargetJson| run.target_round(target).target == problem.target;
        let index = run.targets.iter().position(is_affected)?;
        Some((index, Problem { target: String::new(), ..problem }.to_string()))
    };
    problems.into_iter().filter(Problem::is_masked_failure).filter_map(locate).collect()
}

/// Adds the masked failures to a summary as failed processes.
pub(super) fn add_to_summary(run: &mut RunJson, directory: &Path) {
    let at_least_failed =
        |verdict: Option<Verdict>| verdict.map(|current| current.max(Verdict::Failed));
    for (index, reason) in read_masked_failures(run, directory) {
        let target = &mut run.targets[index];
        if target.verdict == Some(Verdict::Passed) {
            run.not_certifiable.push(Remark::not_passed(Some(Verdict::Failed)).about(&target.name));
        }
        target.verdict = at_least_failed(target.verdict);
        run.verdict = at_least_failed(run.verdict);
        let cluster = target.clusters.first().cloned().unwrap_or_default();
        let failure =
            FailedProcessJson { process: String::new(), cluster, reason, output: String::new() };
        if !target.failed_processes.contains(&failure) {
            target.failed_processes.push(failure);
        }
    }
}

/// Adds the masked failures to newly generated reports.
pub(super) fn add_to_reports(run: &RunJson, directory: &Path) -> io::Result<()> {
    let failures = read_masked_failures(run, directory);
    for (index, reason) in &failures {
        let target = &run.targets[*index];
        let target_dir = directory.join(&target.dir);
        let ended = target.ended.unwrap_or(run.started);
        let failure =
            FailedProcess { reason: reason.clone(), output: String::new(), process: 1, ended };
        let mut report = ReportFile::for_target(directory, target).map_err(io::Error::other)?;
        report.add_failure(&failure.report())?;
        write_reports(&report, report.dialect, &target_dir)?;
        // As under `go test`, the `FAIL` line comes after Ginkgo's final summary.
        writeln!(
            OpenOptions::new().append(true).open(target_dir.join(E2E_LOG))?,
            "FAIL: {reason}"
        )?;
    }
    if run.matrix_junit && !failures.is_empty() {
        write_matrix_junit(run, directory).map_err(io::Error::other)?;
    }
    Ok(())
}

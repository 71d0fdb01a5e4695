//! Collects the data for the HTML report of a Multibeam run.

use multibeam_html_report::input::{Commands, ReportInput};
use std::path::Path;
use std::path::PathBuf;

use multibeam_conformance::VerificationReport;
use multibeam_evidence::record::EVIDENCE_DIR;
use multibeam_html_report::clusters::ClusterBreakdown;
use multibeam_html_report::page::render_report;
use multibeam_model::ClusterId;
use multibeam_model::outcome::{SUITE_PROCESS, SpecState};
use multibeam_model::status::{Failure, RunStatus};
use multibeam_reader::plugins::read_plugin_records;

use multibeam_reader::{Outcome, Run, RunResults, TargetRun, Test, TestRole};
use multibeam_run_format::RunJson;
use multibeam_run_format::summary::RunState;
use multibeam_support::error::Error;

use super::certificate::certification_section;
use crate::find::is_merged;
use crate::paste::{RunAt, format_command, rerun_args};
use crate::snapshots::SNAPSHOTS_DIR;
use crate::summarize::summarize_best_effort;
use crate::triage::triage_file;

/// The data from which a run's HTML report is rendered.
pub(super) struct ReportData {
    pub run: ReportInput,
    /// Whether each target can be certified; `None` if no conformance test ran there.
    pub(super) verifications: Vec<Option<VerificationReport>>,
}

/// Reads the results of a run. `results_dir` contains earlier runs, which show when a spec started failing.
///
/// # Errors
/// When the report of a target cannot be read.
pub(super) fn load(
    run_results: RunResults,
    results_dir: &Path,
    location: RunAt<'_>,
) -> Result<ReportData, Error> {
    run_results.verify_checksums(|name| !name.starts_with(SNAPSHOTS_DIR))?;
    let suite_summary = run_results.summary.clone();
    let run_results = run_results.with_plugins();
    // For a run in progress, `run_results` was fetched into a separate directory, while the workers write their evidence
    // to the run's directory in `results_dir`.
    let places = [run_results.directory.clone(), results_dir.join(&run_results.summary.run)];
    let has_evidence = |place: &&PathBuf| {
        suite_summary
            .targets
            .iter()
            .any(|target| place.join(&target.dir).join(EVIDENCE_DIR).is_dir())
    };
    let results = run_results
        .read_with(places.iter().find(has_evidence).unwrap_or(&places[0]), None)
        .require_readable()?;
    let (mut certificates, mut verifications) = (Vec::new(), Vec::new());
    for target in &suite_summary.targets {
        let (certificate, verification) =
            certification_section(&suite_summary, target, &run_results.directory)?.unzip();
        certificates.push(certificate);
        verifications.push(verification);
    }
    // Earlier runs only provide context, so an unreadable target in an earlier run is treated as having no results.
    let has_failed = results.targets.iter().flat_map(|target| &target.tests).any(Test::has_failed);
    let earlier = if has_failed { run_results.read_earlier_runs(results_dir) } else { Vec::new() };
    let run = &run_results.summary.run;
    let spec_command = |args: &[&str]| format_command(args, location) + " --spec";
    let commands = Commands {
        again: spec_command(&rerun_args(&run_results.summary, &run_results.directory)),
        log: spec_command(&["logs", run]),
    };
    let timeline = multibeam_reader::own::read_timeline(&run_results.directory, run);
    let run = ReportInput {
        summary: run_results.summary,
        results,
        certificates,
        timeline,
        earlier,
        commands: Some(commands),
    };
    Ok(ReportData { run, verifications })
}

/// Renders the HTML report. Users open it after the run, so a run that is still finishing is shown with the final state
/// from `run.json`.
pub(super) fn render_html(report_data: &ReportData, directory: &Path, is_running: bool) -> String {
    let run = &report_data.run;
    let targets = run.summary.targets.iter();
    let plugins =
        targets.map(|target| read_plugin_records(&directory.join(&target.dir)).unwrap_or_default());
    let run_results = RunResults { directory: directory.to_owned(), summary: run.summary.clone() };
    let state = match (run_results.state(), RunState::from_run_json(&run.summary)) {
        (_, RunState::Unknown) if is_running => RunState::Running,
        (RunState::Finishing, final_state) if final_state != RunState::Unknown => final_state,
        (state, _) => state,
    };
    let summary = summarize_best_effort(&run_results, state, &RunStatus::default());
    let by_cluster = cluster_breakdowns(&run.summary, &run.results, directory);
    render_report(run, &plugins.collect::<Vec<_>>(), &summary, &by_cluster)
}

/// The results by cluster. A merge before 0.9 does not say which clusters tried the same skipped specs.
pub(super) fn cluster_breakdowns(
    summary: &RunJson,
    results: &Run,
    directory: &Path,
) -> Vec<ClusterBreakdown> {
    let mut sessions = summary.targets.iter().flat_map(|target| &target.sessions);
    let knows_jobs = !is_merged(directory) || sessions.all(|session| session.job.is_some());
    let unchecked = triage_file::read_triage(directory).unwrap_or_default().skips_unchecked;
    ClusterBreakdown::for_run(summary, results, knows_jobs.then_some(&unchecked))
}

/// The suite-level Ginkgo nodes of a target, such as `BeforeSuite`, that failed or were interrupted.
pub(crate) fn failed_suite_nodes(target: &TargetRun) -> Vec<Failure> {
    let nodes = target
        .tests
        .iter()
        .filter(|test| test.role == TestRole::Setup && test.name.starts_with('['));
    let nodes = nodes.filter(|node| !node.name.ends_with(SUITE_PROCESS));
    let failures = nodes.flat_map(|node| {
        node.deciding_attempts().map(|attempt| Failure {
            attempt: None,
            // Keep only the node type, such as `BeforeSuite`, which is how a run's live events name a suite node.
            spec: node
                .name
                .trim_start_matches('[')
                .split(']')
                .next()
                .unwrap_or_default()
                .to_owned(),
            state: if let Outcome::Failed { state, .. } = attempt.outcome {
                state
            } else {
                SpecState::Interrupted
            },
            cluster: ClusterId(0),
            message: attempt.message(),
            lost: false,
        })
    });
    failures.collect()
}

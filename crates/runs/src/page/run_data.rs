//! Collects the data for the HTML report of a Multibeam run.

use std::io::BufReader;
use std::path::Path;

use multibeam_conformance::VerificationReport;
use multibeam_evidence::record::EVIDENCE_DIR;
use multibeam_html_report::clusters::ClusterBreakdown;
use multibeam_html_report::foreign::add_tests;
use multibeam_html_report::input::{Commands, Run, Target};
use multibeam_html_report::omissions::find_omissions;
use multibeam_html_report::page::render_report;
use multibeam_html_report::reading::{self, ReportedResults};
use multibeam_model::ClusterId;
use multibeam_model::outcome::{SUITE_PROCESS, SpecState};
use multibeam_model::status::{Failure, RunStatus};
use multibeam_reader::plugins::{read_plugin_records, read_tests_and_status};
use multibeam_reader::roster::OmittedSpecs;
use multibeam_reader::{RunResults, into_run_outcomes};
use multibeam_run_format::layout::REPORT_JSON;
use multibeam_run_format::summary::RunState;
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_support::error::{Error, ErrorKind};
use multibeam_text::release::upstream_release;

use super::certificate::certification_section;
use super::evidence::read_failure_evidence;
use crate::find::is_merged;
use crate::paste::{RunAt, format_command, rerun_args};
use crate::snapshots::SNAPSHOTS_DIR;
use crate::summarize::summarize_best_effort;
use crate::triage::triage_file;

/// The data from which a run's HTML report is rendered.
pub(super) struct ReportData {
    pub run: Run,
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
    let (run_results, mut targets) = (run_results.with_plugins(), Vec::new());
    let mut verifications = Vec::new();
    for (target, without_plugins) in run_results.summary.targets.iter().zip(&suite_summary.targets)
    {
        let version = target.suite.as_ref().and_then(|suite_summary| suite_summary.version.clone());
        // The cluster state captured for failed specs may be in one of two directories. For an active run,
        // `run_results` was fetched into a separate directory, while the workers write to the run's directory in
        // `results_dir`.
        let target_dirs =
            [run_results.directory.clone(), results_dir.join(&run_results.summary.run)]
                .map(|run| run.join(&target.dir));
        let target_dir = target_dirs
            .iter()
            .find(|dir| dir.join(EVIDENCE_DIR).is_dir())
            .unwrap_or(&target_dirs[0]);
        let (report, omissions) = read_target_report(&run_results, target)?;
        let (certificate, verification) =
            certification_section(&suite_summary, without_plugins, &run_results.directory)?.unzip();
        verifications.push(verification);
        targets.push(Target {
            evidence: read_failure_evidence(target_dir),
            reported: report,
            omissions,
            certificate,
            tag: version.as_deref().and_then(upstream_release),
            version,
        });
    }
    let has_failed = targets.iter().any(|target| !target.reported.failures.is_empty());
    // Earlier runs only provide context, so an unreadable target in an earlier run is treated as having no results.
    let earlier_runs = if has_failed {
        into_run_outcomes(run_results.read_earlier_runs(results_dir))
    } else {
        Vec::new()
    };
    let run = &run_results.summary.run;
    let spec_command = |args: &[&str]| format_command(args, location) + " --spec";
    let commands = Commands {
        again: spec_command(&rerun_args(&run_results.summary, &run_results.directory)),
        log: spec_command(&["logs", run]),
    };
    let timeline = multibeam_reader::own::read_timeline(&run_results.directory, run);
    let run = Run {
        summary: run_results.summary,
        timeline,
        targets,
        earlier: earlier_runs,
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
    let reports = Vec::from_iter(run.targets.iter().map(|target| &target.reported));
    let by_cluster = cluster_breakdowns(&run.summary, &reports, directory);
    render_report(run, &plugins.collect::<Vec<_>>(), &summary, &by_cluster)
}

/// A spec is reported only once, but may have failed or skipped itself on several clusters. This counts it for each of
/// them. The skips of a merged run are left unchanged, because the clusters of the other CI jobs never tried the spec.
pub(super) fn cluster_breakdowns(
    summary: &RunJson,
    reports: &[&ReportedResults],
    directory: &Path,
) -> Vec<ClusterBreakdown> {
    let mut targets =
        ClusterBreakdown::for_run(summary, reports.iter().map(|report| &report.ran[..]));
    for (target, report) in summary.targets.iter().zip(reports) {
        if let Some(rows) = targets.iter_mut().find(|rows| rows.target == target.name) {
            rows.count_further_failures(target, &report.further_failures);
        }
    }
    if !targets.is_empty() && !is_merged(directory) {
        let unchecked = triage_file::read_triage(directory).unwrap_or_default().skips_unchecked;
        targets
            .iter_mut()
            .for_each(|rows| rows.count_skips_per_cluster(&unchecked, summary.mode.as_ref()));
    }
    targets
}

/// Reads the report of a target, and the results of its plugins.
pub(super) fn read_target_report(
    run_results: &RunResults,
    target: &TargetJson,
) -> Result<(ReportedResults, OmittedSpecs), Error> {
    let mut report = read_suite_report(run_results, target)?;
    add_tests(
        &mut report,
        read_tests_and_status(&run_results.summary, &run_results.directory.join(&target.dir))?.0,
    );
    let omissions = find_omissions(&run_results.summary, target, &report.roster);
    Ok((report, omissions))
}

/// The failed suite-level Ginkgo nodes of a target, such as `BeforeSuite`. Empty if the target's report cannot be read.
pub(crate) fn failed_suite_nodes(run_results: &RunResults, target: &TargetJson) -> Vec<Failure> {
    let report = read_suite_report(run_results, target).unwrap_or_default();
    let nodes = report
        .failures
        .into_iter()
        .filter(|failure| report.outcomes.suite_nodes.contains(&failure.name));
    let nodes = nodes.filter(|node| !node.name.ends_with(SUITE_PROCESS)).map(|node| Failure {
        attempt: None,
        // Keep only the node type, such as `BeforeSuite`, which is how a run's live events name a suite node.
        spec: node.name.trim_start_matches('[').split(']').next().unwrap_or_default().to_owned(),
        state: SpecState::from_word(&node.state).unwrap_or(SpecState::Failed),
        cluster: ClusterId(0),
        message: node.message,
        lost: false,
    });
    nodes.collect()
}

/// Reads a target's Ginkgo report.
fn read_suite_report(
    run_results: &RunResults,
    target: &TargetJson,
) -> Result<ReportedResults, Error> {
    let file = match run_results.open_target_file(target, REPORT_JSON) {
        Ok((file, _)) => file,
        // The target's suite never started, so it has no report.
        Err(_) if target.suite.is_none() => return Ok(Default::default()),
        Err(error) => return Err(error.into()),
    };
    reading::read(BufReader::new(file)).map_err(|error| {
        let context = format!("in the report of target {}", target.name);
        Error::from_source(ErrorKind::Input, error).with_context(context)
    })
}

//! Collects the data for the HTML report of a Multibeam run.

use std::path::{Path, PathBuf};

use multibeam_conformance::VerificationReport;
use multibeam_evidence::record::EVIDENCE_DIR;
use multibeam_html_report::clusters::ClusterBreakdown;
use multibeam_html_report::input::ReportInput;
use multibeam_reader::own::read_timeline;
use multibeam_reader::{OwnRun, Run, Test};
use multibeam_run_format::summary::RunState;
use multibeam_support::error::Error;

use super::certificate::certification_section;
use crate::find::is_merged;
use crate::open::summarize;
use crate::paste::{RunAt, commands_for};
use crate::snapshots::SNAPSHOTS_DIR;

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
    own: &OwnRun,
    results_dir: &Path,
    location: RunAt<'_>,
) -> Result<ReportData, Error> {
    let files = &own.files;
    files.verify_checksums(|name| !name.starts_with(SNAPSHOTS_DIR))?;
    // The files of a run in progress were fetched into a separate directory, while the workers write their evidence to
    // the run's directory in `results_dir`.
    let places = [files.directory.clone(), results_dir.join(&files.summary.run)];
    let has_evidence = |place: &&PathBuf| {
        files
            .summary
            .targets
            .iter()
            .any(|target| place.join(&target.dir).join(EVIDENCE_DIR).is_dir())
    };
    let evidence = places.iter().find(has_evidence).unwrap_or(&places[0]);
    let results = files.read_with(evidence, None).require_readable()?;
    let mut certificates = Vec::new();
    let mut verifications = Vec::new();
    for target in &files.summary.targets {
        let (certificate, verification) =
            certification_section(&files.summary, target, &files.directory)?.unzip();
        certificates.push(certificate);
        verifications.push(verification);
    }
    // Earlier runs only provide context, so an unreadable target in an earlier run is treated as having no results.
    let has_failed = results.targets.iter().flat_map(|target| &target.tests).any(Test::has_failed);
    let earlier = if has_failed { files.read_earlier_runs(results_dir) } else { Vec::new() };
    // Users open the report after the run, so one that is only finishing is shown as it will have ended.
    let final_state = RunState::from_run_json(&files.summary);
    let summary = if own.state == RunState::Finishing && final_state != RunState::Unknown {
        summarize(&OwnRun::new(files.clone(), final_state)?)
    } else {
        summarize(own)
    };
    let run = ReportInput {
        commands: Some(commands_for(&summary, &files.directory, location)),
        summary,
        plugins: own.plugins.clone(),
        by_cluster: cluster_breakdowns(own, &results),
        results,
        certificates,
        timeline: read_timeline(&files.directory, &files.summary.run),
        earlier,
    };
    Ok(ReportData { run, verifications })
}

/// The results by cluster. A merge before 0.9 does not say which clusters tried the same skipped specs.
pub(super) fn cluster_breakdowns(own: &OwnRun, results: &Run) -> Vec<ClusterBreakdown> {
    let mut sessions = own.record.targets.iter().flat_map(|target| &target.sessions);
    let knows_jobs =
        !is_merged(&own.files.directory) || sessions.all(|session| session.job.is_some());
    ClusterBreakdown::for_run(
        &own.record,
        results,
        knows_jobs.then_some(&own.triage.skips_unchecked),
    )
}

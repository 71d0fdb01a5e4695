//! Triage, the last steps of a run: classifies its failures as known, flaky, or consistent, which may include retrying
//! failed specs. The reports are written first, so they survive if the job is killed.

use std::collections::BTreeSet;
use std::sync::Arc;

use multibeam_model::record::RunRecord;
use multibeam_model::run::RunSpec;
use multibeam_reader::RunResults;
use multibeam_reader::own::read_triage;
use multibeam_run_dir::{FinishingStep, RunDirOwner};
use multibeam_run_format::problem::{Problem, ProblemKind};
use multibeam_run_format::triage::{Triage, UncheckedSkips};
use multibeam_run_format::{Conclusion, RunJson};
use multibeam_runs::checksums::clear_checksums_and_error_marker;
use multibeam_runs::conclusion::update_triage_file;
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::paste::RunAt;
use multibeam_runs::request::RunRequest;
use multibeam_runs::run_directory::enter_phase;
use multibeam_runs::secrets::decrypt_secrets;
use multibeam_runs::stored::OfflineLedger;
use multibeam_runs::triage::classify::{requests_certification, triage_results};
use multibeam_runs::triage::retry_plan::has_retryable_failures;
use multibeam_runs::triage::service_retries::ServiceRetries;
use multibeam_runs::triage::triage_file;
use multibeam_runs::{fetch, page};
use multibeam_support::error::Error;

use super::conflicts::certified_run_with_notes_error;
use super::control::Control;
use super::follow_up::{FollowUpRun, retry_failed_specs};
use super::outcome::Outcome;
use super::resolve::ResolvedRun;
use super::started::EndedRun;
use super::{masked_failures, service_retries};
use crate::engine::embedded::StartKind;

/// Compares the results with the known failures, and writes `triage.json`, which helps decide whether the CI job
/// passes. If a target would pass despite a known failure, an earlier stop, or a lost process, first reruns some specs
/// to check that none hid a failure of Go's `TestMain`. If that check is interrupted, the run counts as stopped.
pub(super) async fn classify_failures(
    run: &ResolvedRun,
    ended: &mut EndedRun,
    control: &Control,
) -> Result<(), Error> {
    let criteria = &run.request.triage_criteria;
    let dir_lock = &ended.dir_lock;
    let _step = run.notices.slow_step("checking the results");
    enter_phase(dir_lock, FinishingStep::Conclusion.into());
    // Another command may have requested the files just as the suite finished. Delete any checksums from that write,
    // because the files are about to change.
    clear_checksums_and_error_marker(dir_lock);
    let results = RunResults::in_directory(dir_lock.path().to_owned())?;
    if ended.status.verdict.is_none() {
        return update_triage_file(dir_lock, &results, None).await;
    }
    // A certified run must not list known failures. This was checked at the start, but for a resumed run from an
    // earlier release, it may not have been known then that the run is certified.
    if criteria.known_failures_text.is_some() && requests_certification(&results.summary) {
        return Err(certified_run_with_notes_error());
    }
    let mut triage = triage_results(&results, criteria, &run.notices)?;
    if fetch::has_multi_cluster_skips(&results.summary) {
        triage.skips_unchecked = unchecked_skips(run, dir_lock, &results.summary).await?;
    }
    if !triage.test_main_unchecked.is_empty() && run.location.endpoint.is_none() {
        let (spec, record) = spec_and_record(run, dir_lock).await?;
        if spec.pods.is_none() {
            masked_failures::retain_if_test_main_can_fail(&mut triage.test_main_unchecked, &spec)
                .await;
            let if_checked = Triage { test_main_unchecked: BTreeSet::new(), ..triage.clone() };
            let if_checked = Conclusion::new(&results.summary, if_checked);
            // The gate judges each target by itself, so the failures of others do not matter.
            let may_pass = |target: &String| {
                if_checked
                    .triage()
                    .problems
                    .iter()
                    .all(|problem| !problem.target.is_empty() && problem.target != *target)
            };
            let targets: BTreeSet<_> =
                triage.test_main_unchecked.extract_if(.., may_pass).collect();
            if !targets.is_empty() {
                let follow_up = FollowUpRun::new(spec, &results, control, &run.notices)?;
                triage
                    .problems
                    .extend(masked_failures::find_failures(follow_up, &targets, &record).await?);
            }
        }
    }
    if triage.problems.iter().any(|problem| problem.kind == ProblemKind::TriageUnfinished) {
        ended.status.verdict = None;
    }
    let has_masked_failures = triage.problems.iter().any(Problem::is_masked_failure);
    triage_file::write_triage(dir_lock, &results.summary, triage)?;
    if has_masked_failures { rewrite_reports(run, ended).await } else { Ok(()) }
}

/// Rewrites the reports to include failures of Go's `TestMain` that a failed spec or a stop had masked.
async fn rewrite_reports(run: &ResolvedRun, ended: &mut EndedRun) -> Result<(), Error> {
    let ledger = OfflineLedger::open_with_lock(&ended.dir_lock, &run.notices).await?;
    let write_result = ledger.write_result_files(&ended.dir_lock).await;
    ledger.close().await;
    let results =
        RunResults { directory: ended.dir_lock.path().to_owned(), summary: write_result? };
    if let Some(reports) = run.request.options.report_destination() {
        ended.report_copy_result =
            reports.copy_reports(ended.dir_lock.directory(), &results.summary);
    }
    ended.summary = results.summary;
    ended.status.verdict = ended.summary.verdict;
    Ok(())
}

/// Reads the specs that were skipped on one cluster and could not be tried on another.
async fn unchecked_skips(
    run: &ResolvedRun,
    dir_lock: &RunDirOwner,
    summary: &RunJson,
) -> Result<Vec<UncheckedSkips>, Error> {
    if let Some(urls) = &run.location.endpoint {
        let client =
            RunClient::connect(urls, &run.location.tls, Some(&summary.run), false, &run.notices);
        return fetch::fetch_unchecked_skips(&client.await?.results, summary).await;
    }
    let ledger = OfflineLedger::open_with_lock(dir_lock, &run.notices).await?;
    let skips = fetch::fetch_unchecked_skips(&ledger.results, summary).await;
    ledger.close().await;
    skips
}

/// Retries failed specs for `--confirm-failures`. An error here is only a warning. `dir_lock` is `None` for a run on a
/// coordinator service: its directory stays unlocked during the retries, so that other commands can write its files.
pub(super) async fn confirm_failures(
    run: &ResolvedRun,
    outcome: &Outcome,
    dir_lock: Option<&RunDirOwner>,
    control: &Control,
) {
    let Outcome { summary, status, directory, .. } = outcome;
    let options = &run.request.options;
    let notices = &run.notices;
    if !(options.confirm_failures && status.verdict.is_some() && has_retryable_failures(summary)) {
        return;
    }
    let confirmation = async {
        let results = RunResults::in_directory(directory.path().to_owned())?;
        let mut triage = read_triage(&results.directory)?;
        let dir_lock = if let Some(dir_lock) = dir_lock {
            enter_phase(dir_lock, FinishingStep::Retries.into());
            let follow_up = FollowUpRun::new(
                spec_and_record(run, dir_lock).await?.0,
                &results,
                control,
                notices,
            )?;
            let known_failures =
                triage.known_failures.as_ref().map_or(&[][..], |comparison| &comparison.matched);
            triage.isolated_retries =
                retry_failed_specs(follow_up, options, known_failures).await?;
            dir_lock.clone()
        } else {
            let urls = run.location.endpoint.as_deref().unwrap_or_default();
            let client =
                &RunClient::connect(urls, &run.location.tls, Some(&summary.run), false, notices)
                    .await?;
            // The coordinator uses the retry options of the original submission, regardless of a resume's options.
            let stored_request = RunRequest::fetch(client).await?;
            let request = stored_request
                .as_ref()
                .filter(|stored_request| stored_request.options.confirm_failures);
            let retries = ServiceRetries {
                client,
                first_run: &results,
                request: request.unwrap_or(&run.request),
            };
            service_retries::start_and_wait(&retries, control, notices).await?;
            let dir_lock = run.lock_output_dir(directory, control).await?;
            triage.isolated_retries = retries.fetch_tallies(notices).await?;
            dir_lock
        };
        triage_file::write_triage(&dir_lock, &results.summary, triage)?;
        let _step = notices.slow_step("writing the HTML report");
        page::write_report_and_checksums(
            &dir_lock,
            directory.results(),
            RunAt::from_location(&run.location),
            notices,
        );
        Ok::<_, Error>(())
    };
    if let Err(error) = confirmation.await {
        notices.warn(format_args!("cannot confirm the failures: {error}"));
    }
}

/// Returns a local run's specification as submitted, with decrypted secrets, and its record in the ledger (the database
/// of results).
async fn spec_and_record(
    run: &ResolvedRun,
    dir_lock: &RunDirOwner,
) -> Result<(RunSpec, Arc<RunRecord>), Error> {
    let ledger = OfflineLedger::open_with_lock(dir_lock, &run.notices).await?;
    let record = Arc::clone(&ledger.record);
    let encrypted_spec = fetch::submitted_spec(&ledger.results, &record.run.0).await;
    ledger.close().await;
    match &run.start_kind {
        StartKind::New(spec) => Ok(((**spec).clone(), record)),
        StartKind::Resume { .. } => {
            let mut spec = decrypt_secrets(&encrypted_spec?)?;
            run.request.new_kubeconfigs.apply(&mut spec.clusters);
            Ok((spec, record))
        }
    }
}

//! Computes the conclusion of a run that another process executed. The conclusion says whether the CI job passes. It
//! combines the test results with the triage, which classifies failures as flaky, consistent, or known.

use multibeam_reader::RunResults;
use multibeam_reader::own::read_triage;

use multibeam_run_dir::{Phase, RunDirOwner, observe_phase};
use multibeam_run_format::Conclusion;
use multibeam_run_format::layout::RunDirectory;

use multibeam_run_format::triage::Triage;
use multibeam_support::error::Error;
use multibeam_support::files::private_temp_dir;
use multibeam_support::notice::Notices;

use crate::access::wait_while_phase;
use crate::fetch::{fetch_all_result_files, fetch_summary, fetch_unchecked_skips};
use crate::grpc::served::RunClient;
use crate::request::RunRequest;
use crate::triage::classify::{may_mask_test_main_failure, triage_results};
use crate::triage::service_retries::ServiceRetries;
use crate::triage::{repeat, triage_file};

/// Computes the conclusion of a run on a coordinator service. The run's summary is usually enough. All result files are
/// downloaded only if the triage needs them: for known failures, a rerun, retries, `--repeat`, or a possibly hidden
/// `TestMain` failure.
///
/// # Errors
/// When its files cannot be fetched.
pub async fn fetch_conclusion(client: &RunClient) -> Result<Conclusion, Error> {
    let request =
        RunRequest::fetch(client).await?.unwrap_or_else(|| RunRequest::new(Default::default()));
    let summary = fetch_summary(&client.results, &client.run).await?;
    let skips_unchecked = fetch_unchecked_skips(&client.results, &summary).await?;
    let may_mask_failure =
        summary.targets.iter().any(|target| may_mask_test_main_failure(&summary, target, false));
    if !may_mask_failure
        && request.triage_criteria.is_empty()
        && !request.options.confirm_failures
        && !summary.is_repeated()
    {
        return Ok(Conclusion::new(&summary, Triage { skips_unchecked, ..Triage::default() }));
    }
    let scratch = private_temp_dir(&std::env::temp_dir())?;
    let directory = scratch.path().to_owned();
    let results = RunResults {
        summary: fetch_all_result_files(&client.results, &client.run, &directory).await?,
        directory,
    };
    let mut triage = triage_results(&results, &request.triage_criteria, &Notices::default())?;
    add_retry_results(&mut triage, client, &results, &request).await;
    Ok(Conclusion::new(&results.summary, Triage { skips_unchecked, ..triage }))
}

/// Adds `triage.json` to result files that were just generated. `service` is set if the run is on a coordinator
/// service.
///
/// # Errors
/// When the reports cannot be read, or the file cannot be written.
pub async fn update_triage_file(
    dir_lock: &RunDirOwner,
    results: &RunResults,
    service: Option<&RunClient>,
) -> Result<(), Error> {
    let previous = read_triage(&results.directory)?;
    let request = match service {
        Some(client) if results.summary.ended.is_some() => RunRequest::fetch(client).await?,
        _ => None,
    };
    let mut triage = if let Some(request) = &request
        && previous.known_failures.is_none()
    {
        triage_results(results, &request.triage_criteria, &Notices::default())?
    } else {
        Triage { repeated: repeat::failure_rates(results)?, ..previous.clone() }
    };
    if let Some((client, request)) = service.zip(request.as_ref()) {
        crate::expected_results::write_record(dir_lock, request.expected_results())?;
        triage.skips_unchecked = fetch_unchecked_skips(&client.results, &results.summary).await?;
        triage.isolated_retries.clone_from(&previous.isolated_retries);
        add_retry_results(&mut triage, client, results, request).await;
    }
    if triage == previous {
        Ok(())
    } else {
        triage_file::write_triage(dir_lock, &results.summary, triage)
    }
}

/// Adds the results of the `--confirm-failures` retries of the specs that failed in `original_run`. If they cannot be
/// fetched, the error is only logged.
async fn add_retry_results(
    triage: &mut Triage,
    client: &RunClient,
    original_run: &RunResults,
    request: &RunRequest,
) {
    let retries = ServiceRetries { client, first_run: original_run, request };
    match retries.fetch_tallies(&Notices::default()).await {
        Ok(tallies) if tallies.is_empty() => {}
        Ok(tallies) => triage.isolated_retries = tallies,
        Err(error) => tracing::warn!(%error, "cannot read the retries of failed specs"),
    }
}

/// Whether a process on this machine is still working on a run.
pub fn is_run_active(directory: &RunDirectory) -> bool {
    observe_phase(directory).is_active()
}

/// Waits until a run's process has written all of its files.
pub async fn wait_for_run_files(directory: &RunDirectory) {
    wait_while_phase(directory, Phase::is_active).await;
}

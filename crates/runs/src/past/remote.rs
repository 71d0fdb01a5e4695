//! Reads the test history from a coordinator service.

use std::path::Path;

use multibeam_grid::stored::ResultsCache;
use multibeam_grid::{ColumnCopier, Results};
use multibeam_proto::aggregator::v1::{RunRow, RunState, Verdict};
use multibeam_proto::coordinator::v1::ListRunsRequest;
use multibeam_reader::{Run, own, recorded};
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::REPORT_JSON;
use multibeam_run_format::triage::Triage;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use tonic::Code;

use super::cache;
use crate::fetch;
use crate::fetch::FetchError;
use crate::files::fetch_target_contexts;
use crate::grpc::served::RunClient;
use crate::read::send_reader_warnings;
use crate::request::RunRequest;

/// Reads all runs of a coordinator. Finished runs are fetched once, and then read from the cache directory.
///
/// # Errors
/// When a request to the coordinator fails.
pub async fn fetch_test_history(
    client: &RunClient,
    cache_dir: &Path,
    notices: &Notices,
) -> Result<Results, Error> {
    let rows = client.coordinator.clone().list_runs(ListRunsRequest {}).await?.into_inner().runs;
    let cache_file = cache::file_path(cache_dir, [client.endpoints.current_url()]);
    let old_cache = cache::load(&cache_file);
    let mut column_copier = ColumnCopier::new(&old_cache.results);
    let mut new_cache = ResultsCache::default();
    let mut cache_is_current = true;
    for row in &rows {
        let first_column = new_cache.results.len();
        let Some(mut key) = none_if_deleted(cache_key(client, row).await)? else { continue };
        if let Some(columns) = key.as_deref().and_then(|key| old_cache.find_run(key)) {
            column_copier.copy(columns, &mut new_cache.results);
        } else {
            let fetched = none_if_deleted(fetch_run(client, &row.run).await)?;
            let Some((summary, mut run)) = fetched else { continue };
            // The results are still usable if their context (cluster versions and skip reasons) cannot be fetched.
            // Leave such a run out of the cache, so that the next call tries again.
            if let Err(error) = add_contexts(client, &summary, &mut run).await {
                notices.warn(format_args!("cannot get what {} ran on: {error}", row.run));
                key = None;
            }
            send_reader_warnings(&new_cache.results.add_run(run, ""), notices);
            cache_is_current &= key.is_none();
        }
        if let Some(key) = key {
            new_cache.add_run(key, first_column);
        }
    }
    if !cache_is_current {
        cache::save(&cache_file, &new_cache);
    }
    Ok(new_cache.results)
}

/// A key that changes whenever the run's results do; `None` while the run is in progress.
async fn cache_key(client: &RunClient, row: &RunRow) -> Result<Option<String>, FetchError> {
    if row.state() != RunState::Ended {
        return Ok(None);
    }
    let run_key = format!("{} {}", row.run, row.created_ns);
    if matches!(row.verdict(), Verdict::Passed | Verdict::Failed) {
        return Ok(Some(run_key));
    }
    // A run with any other verdict can be resumed, which changes its results. So include the number of resumes in the
    // key.
    let summary = fetch::fetch_summary(&client.results, &row.run).await?;
    Ok(summary.ended.map(|_| format!("{run_key} {}", summary.resumed.len())))
}

/// Fetches a run's summary, and parses each target's report into its tests and its roster (the list of the suite's
/// specs).
async fn fetch_run(client: &RunClient, run: &str) -> Result<(RunJson, Run), FetchError> {
    let summary = fetch::fetch_summary(&client.results, run).await?;
    let mut tests_by_target = Vec::new();
    for (index, target) in (0..).zip(&summary.targets) {
        // Reruns, `--repeat` runs, and unfinished targets are not part of the test history.
        let is_counted =
            !summary.is_rerun_or_repeat() && target.suite.is_some() && target.verdict.is_some();
        tests_by_target.push(if is_counted {
            let tests = |report| own::tests_with_roster(report, Path::new(REPORT_JSON));
            fetch::parse_target_file(&client.results, run, index, REPORT_JSON, tests).await?
        } else {
            Ok(Default::default())
        });
    }
    let run = own::run_with_rosters(&summary, tests_by_target);
    Ok((summary, run))
}

/// Adds metadata to a fetched run: which results were expected, and each target's cluster properties and skip reasons.
async fn add_contexts(client: &RunClient, summary: &RunJson, run: &mut Run) -> Result<(), Error> {
    if !summary.is_rerun_or_repeat() {
        let client = client.with_run(summary.run.clone());
        if let Some(expected) =
            RunRequest::fetch(&client).await?.and_then(|request| request.expected_results())
        {
            recorded::apply_metadata(run, &expected, summary, Triage::default());
        }
        let contexts = fetch_target_contexts(&client, summary).await?;
        for (target, context) in run.targets.iter_mut().zip(contexts) {
            own::add_context(target, context);
        }
    }
    Ok(())
}

/// `None` if the service has deleted the run since it was listed.
fn none_if_deleted<T>(response: Result<T, FetchError>) -> Result<Option<T>, FetchError> {
    match response {
        Err(FetchError::Refused { status, .. }) if status.code() == Code::NotFound => Ok(None),
        response => response.map(Some),
    }
}

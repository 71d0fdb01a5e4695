//! Reads the test history from a coordinator service.

use std::path::Path;

use multibeam_grid::stored::ResultsCache;
use multibeam_grid::{ColumnCopier, Results};
use multibeam_reader::own::TargetReport;
use multibeam_rt::position::Position;
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_support::files::private_temp_dir;

use multibeam_proto::coordinator::v1::ListRunsRequest;
use multibeam_proto::grid::EndedRun;
use multibeam_reader::{IncompleteReason, Run, TargetRunStatus, own, recorded};
use multibeam_run_format::triage::Triage;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_text::count;
use tonic::Code;

use super::cache;
use super::prepared::FetchedColumns;
use crate::fetch;
use crate::fetch::FetchError;
use crate::files::fetch_findings;
use crate::grpc::served::RunClient;
use crate::read::send_reader_warnings;
use crate::request::RunRequest;
use crate::triage::classify::may_mask_test_main_failure;

/// Reads all runs of a coordinator. Finished runs are fetched once, and then read from the cache directory. Their files
/// are read only if the coordinator has not [prepared](super::PreparedColumns) them.
///
/// # Errors
/// When a request to the coordinator fails.
pub async fn fetch_test_history(
    client: &RunClient,
    cache_dir: &Path,
    notices: &Notices,
) -> Result<Results, Error> {
    let list = client.coordinator.clone().list_runs(ListRunsRequest {}).await?;
    let ledger = Position::read(list.metadata().as_ref()).and_then(|position| position.ledger);
    let cache_file = cache::file_path(cache_dir, ledger.map(|id| id.to_string()));
    let rows = list.into_inner().runs;
    let old_cache = cache::load(&cache_file);
    let mut column_copier = ColumnCopier::new(&old_cache.results);
    let mut new_cache = ResultsCache::default();
    let mut cache_is_current = true;
    let missing: Vec<EndedRun> = rows
        .iter()
        .filter_map(cache::ended_run)
        .filter(|ended| old_cache.find_run(&cache::run_key(ended)).is_none())
        .collect();
    let unfinished = rows.iter().filter(|row| row.ended_ns.is_none()).count();
    let _step =
        notices.slow_step(&format!("fetching {}", count(missing.len() + unfinished, "run")));
    let mut prepared = FetchedColumns::fetch(client, missing, notices).await;
    for row in &rows {
        let first_column = new_cache.results.len();
        let mut key = cache::ended_run(row).map(|ended| cache::run_key(&ended));
        if let Some(columns) = key.as_ref().and_then(|key| old_cache.find_run(key)) {
            column_copier.copy(columns, &mut new_cache.results);
        } else if let Some(results) = prepared.take(&row.run) {
            ColumnCopier::new(&results).copy(0..results.len(), &mut new_cache.results);
            cache_is_current = false;
        } else {
            let scratch = private_temp_dir(cache_dir)?;
            let fetched = fetch_run(&client.with_run(row.run.clone()), scratch.path()).await;
            let Some((run, problem)) = none_if_deleted(fetched)? else { continue };
            // The results are still usable without their context and evidence. Leave such a run out of the cache, so that
            // the next call tries again.
            if let Some(error) = problem {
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

/// Reads the targets of a run that have ended from its coordinator. The error says why the run lacks its context
/// or its evidence, or its expected results, without which it is incomplete. These pass through the empty directory `scratch`.
///
/// # Errors
/// When its summary or a report cannot be fetched.
pub async fn fetch_run(
    client: &RunClient,
    scratch: &Path,
) -> Result<(Run, Option<Error>), FetchError> {
    let summary = fetch::fetch_summary(&client.results, &client.run).await?;
    fetch_run_with_summary(client, &summary, scratch).await
}

/// Like [`fetch_run`], for a caller that has the summary.
pub(super) async fn fetch_run_with_summary(
    client: &RunClient,
    summary: &RunJson,
    scratch: &Path,
) -> Result<(Run, Option<Error>), FetchError> {
    let has_ended = |target: &TargetJson| {
        !summary.is_repeated() && target.suite.is_some() && target.verdict.is_some()
    };
    let reports = fetch::fetch_reports(&client.results, summary, has_ended).await?;
    let failing: Vec<_> =
        reports.iter().map(|report| report.as_ref().is_ok_and(TargetReport::has_failure)).collect();
    let findings = fetch_findings(client, summary, &failing, scratch).await;
    let mut run = own::assemble(summary, reports, scratch, scratch);
    let expected = match RunRequest::fetch(client).await {
        Ok(request) => request.and_then(|request| request.expected_results()),
        Err(error) => {
            let unreadable = TargetRunStatus::Incomplete(IncompleteReason::Unreadable);
            run.targets.iter_mut().for_each(|target| target.end = unreadable.clone());
            return Ok((run, Some(error)));
        }
    };
    if let Some(expected) = expected
        && !summary.is_rerun_or_repeat()
    {
        // Services never check a `TestMain`.
        let unchecked = summary
            .targets
            .iter()
            .filter(|target| may_mask_test_main_failure(summary, target, true));
        let test_main_unchecked = unchecked.map(|target| target.name.clone()).collect();
        recorded::apply_metadata(
            &mut run,
            &expected,
            summary,
            &Triage { test_main_unchecked, ..Triage::default() },
        );
    }
    Ok((run, findings.err()))
}

/// `None` if the service has deleted the run since it was listed.
fn none_if_deleted<T>(response: Result<T, FetchError>) -> Result<Option<T>, FetchError> {
    match response {
        Err(FetchError::Refused { status, .. }) if status.code() == Code::NotFound => Ok(None),
        response => response.map(Some),
    }
}

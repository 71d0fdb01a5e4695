//! Reading the runs in a ledger, through a coordinator.

use std::path::Path;

use multibeam_grid::stored::Stored;
use multibeam_grid::{Import, Results};
use multibeam_proto::aggregator::v1::{RunRow, RunState, Verdict};
use multibeam_proto::coordinator::v1::ListRunsRequest;
use multibeam_reader::{Run, own, recorded};
use multibeam_results::RunJson;
use multibeam_results::layout::REPORT;
use multibeam_results::triage::Triage;
use tonic::Code;

use super::super::fetch::{self, FetchError};
use super::super::files::contexts;
use super::super::read::warn_of;
use super::cache;
use crate::run::request::Request;
use crate::services::served::Served;
use crate::support::error::Error;
use crate::support::notice::Notices;

/// Reads all runs of a coordinator. Those that have ended are fetched once, and then come from the cache directory.
///
/// # Errors
/// When the coordinator refuses, or does not answer.
pub async fn read_served(
    served: &Served,
    cache: &Path,
    notices: &Notices,
) -> Result<Results, Error> {
    let rows = served.coordinator.clone().list_runs(ListRunsRequest {}).await?.into_inner().runs;
    let file = cache::file(cache, [served.endpoints.current()]);
    let old = cache::load(&file);
    let mut import = Import::new(&old.results);
    let mut new = Stored::default();
    let mut is_same = true;
    for row in &rows {
        let from = new.results.len();
        let Some(mut key) = unless_expired(key(served, row).await)? else { continue };
        if let Some(columns) = key.as_deref().and_then(|key| old.find_run(key)) {
            import.copy(columns, &mut new.results);
        } else {
            let read = unless_expired(run(served, &row.run).await)?;
            let Some((summary, mut run)) = read else { continue };
            // The results count without their context. The next reader asks for it again.
            if let Err(error) = add_contexts(served, &summary, &mut run).await {
                notices.warn(format_args!("cannot get what {} ran on: {error}", row.run));
                key = None;
            }
            warn_of(&new.results.add_run(run, ""), notices);
            is_same &= key.is_none();
        }
        if let Some(key) = key {
            new.add_run(key, from);
        }
    }
    if !is_same {
        cache::keep(&file, &new);
    }
    Ok(new.results)
}

/// A text that changes with the results of a run; `None` while they can change at any moment.
async fn key(served: &Served, row: &RunRow) -> Result<Option<String>, FetchError> {
    if row.state() != RunState::Ended {
        return Ok(None);
    }
    let run = format!("{} {}", row.run, row.created_ns);
    if matches!(row.verdict(), Verdict::Passed | Verdict::Failed) {
        return Ok(Some(run));
    }
    // It may have been resumed, and have ended incomplete again.
    let summary = fetch::summary(&served.results, &row.run).await?;
    Ok(summary.ended.map(|_| format!("{run} {}", summary.resumed.len())))
}

async fn run(served: &Served, run: &str) -> Result<(RunJson, Run), FetchError> {
    let summary = fetch::summary(&served.results, run).await?;
    let mut read = Vec::new();
    for (index, target) in (0..).zip(&summary.targets) {
        // The results of a repetition, or of a target that goes on, do not count.
        let counts = !summary.is_extra() && target.suite.is_some() && target.verdict.is_some();
        read.push(if counts {
            let tests = |report| own::tests_with_roster(report, Path::new(REPORT));
            fetch::parse(&served.results, run, index, REPORT, tests).await?
        } else {
            Ok(Default::default())
        });
    }
    let run = own::run_with_rosters(&summary, read);
    Ok((summary, run))
}

async fn add_contexts(served: &Served, summary: &RunJson, run: &mut Run) -> Result<(), Error> {
    if !summary.is_extra() {
        let served = served.with_run(summary.run.clone());
        if let Some(expected) =
            Request::fetch(&served).await?.and_then(|request| request.expected())
        {
            recorded::add(run, &expected, summary, Triage::default());
        }
        let contexts = contexts(&served, summary).await?;
        for (target, context) in run.targets.iter_mut().zip(contexts) {
            own::add_context(target, context);
        }
    }
    Ok(())
}

/// `None` if the ledger has deleted the run since it was listed.
fn unless_expired<T>(answer: Result<T, FetchError>) -> Result<Option<T>, FetchError> {
    match answer {
        Err(FetchError::Refused { status, .. }) if status.code() == Code::NotFound => Ok(None),
        answer => answer.map(Some),
    }
}

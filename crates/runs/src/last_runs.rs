//! Keeps the active coordinator's metrics of the last run of each name up to date.
//!
//! The values come from the ledger, so they are the same after a restart or a takeover.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_coordinator::last_runs::{LastRunMetrics, RunEnding};
use multibeam_model::RunId;
use multibeam_proto::aggregator::v1::RunState;
use multibeam_proto::coordinator::v1::ListRunsRequest;
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_runfile::is_run_or_cluster_name;
use multibeam_support::error::Error;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;

use crate::conclusion::fetch_conclusion;
use crate::fetch::fetch_summary;
use crate::grpc::served::RunClient;

/// How many names have metrics: those with the newest runs.
const MAX_NAMES: usize = 50;

/// How often failed reads are repeated, and deleted runs are noticed.
const REFRESH_INTERVAL: Duration = Duration::from_secs(60);

/// The endings that were already read, by run id. `None` for a run that the test history leaves out.
type Endings = BTreeMap<String, Option<RunEnding>>;

/// Updates `metrics` whenever a run ends. Clears them and returns when the coordinator is no longer active.
pub async fn export_last_runs(
    client: &RunClient,
    mut ended_runs: Receiver<RunId>,
    metrics: &LastRunMetrics,
) {
    let mut endings = Endings::new();
    loop {
        // After an error the old values stay. `/ready` and the log already report an outage of the ledger.
        if let Err(error) = publish_last_runs(client, &mut endings, metrics).await {
            tracing::debug!(%error, "cannot list the runs for the metrics");
        }
        match tokio::time::timeout(REFRESH_INTERVAL, ended_runs.recv()).await {
            // A resumed run ends a second time.
            Ok(Ok(run)) => drop(endings.remove(&run.0)),
            Ok(Err(RecvError::Lagged(_))) => endings.clear(),
            Ok(Err(RecvError::Closed)) => return metrics.set(BTreeMap::new()),
            Err(_) => {}
        }
    }
}

/// Publishes how the newest ended run of each name has ended. A name whose run cannot be read is left out, because an older run
/// must not stand in for it.
async fn publish_last_runs(
    client: &RunClient,
    endings: &mut Endings,
    metrics: &LastRunMetrics,
) -> Result<(), Error> {
    let rows = client.coordinator.clone().list_runs(ListRunsRequest {}).await?.into_inner().runs;
    let mut earlier = std::mem::take(endings);
    let is_first_reading = earlier.is_empty();
    let mut names = BTreeSet::new();
    let mut by_name = BTreeMap::new();
    // The name of a run of retries is not a valid one.
    let rows = rows.iter().rev().filter(|row| is_run_or_cluster_name(&row.name));
    for row in rows.filter(|row| row.state() == RunState::Ended) {
        if names.len() == MAX_NAMES || names.contains(&row.name) {
            continue;
        }
        let ending = match earlier.remove(&row.run) {
            Some(ending) => Ok(ending),
            None => read_ending(&client.with_run(row.run.clone())).await,
        };
        if let Ok(ending) = &ending {
            endings.insert(row.run.clone(), *ending);
        }
        match ending {
            Ok(None) => continue,
            Ok(Some(ending)) => by_name.extend([(row.name.clone(), ending)]),
            Err(error) => {
                tracing::warn!(run = row.run, %error, "cannot read a run for the metrics")
            }
        }
        names.insert(&row.name);
        // Reading all names can take so long that the missing ones would raise an alert.
        if is_first_reading {
            metrics.set(by_name.clone());
        }
    }
    metrics.set(by_name);
    Ok(())
}

async fn read_ending(client: &RunClient) -> Result<Option<RunEnding>, Error> {
    let summary = fetch_summary(&client.results, &client.run).await?;
    let Some(ended) = summary.ended else { return Ok(None) };
    if summary.is_rerun_or_repeat() {
        return Ok(None);
    }
    let exit_status = fetch_conclusion(client).await?.exit_status();
    Ok(Some(RunEnding { exit_status, ended_at: timestamp_from_go(&ended).0 / 1_000_000_000 }))
}

//! Loads an earlier coordinator's unfinished runs from the ledger, so that this one can take them over.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use multibeam_history::History;
use multibeam_model::record::{CatalogRecord, RunRecord, TargetRecord};
use multibeam_model::{RunId, TargetId};
use multibeam_proto::aggregator::v1::RunState;
use multibeam_rt::backoff::{Recover as _, Recovery};
use multibeam_sched::RecoveredRun;
use tonic::Status;

use crate::catalog::ReceivedCatalog;
use crate::compat;
use crate::expected_durations::ExpectedDurations;
use crate::ledger::Ledger;
use crate::run::RunSetup;
use crate::spec::{parse_known_failures, parse_run_spec};

/// Reads all runs that have not ended. `margin` is how long after the takeover the previous coordinator may still have
/// renewed workers' leases.
pub(crate) async fn load_unfinished_runs(
    ledger: &Ledger,
    lock_holder: &str,
    margin: Duration,
) -> Result<Vec<RunSetup>, Status> {
    let rows = ledger.list_runs().await?;
    let mut setups = Vec::new();
    for row in rows.into_iter().filter(|row| row.state() != RunState::Ended) {
        let run = RunId(row.run);
        match load_unfinished_run(ledger, &run, lock_holder, margin).await {
            Ok(setup) => setups.extend(setup),
            Err(status) if status.recovery() == Recovery::Retry => return Err(status),
            // Leave the run untouched in the ledger: a coordinator of another release may be able to read it.
            Err(status) => {
                tracing::error!(%run, message = status.message(), "cannot take over a run");
            }
        }
    }
    Ok(setups)
}

async fn load_unfinished_run(
    ledger: &Ledger,
    run: &RunId,
    lock_holder: &str,
    margin: Duration,
) -> Result<Option<RunSetup>, Status> {
    let record = ledger.read_run_record(run).await?;
    if record.ended.is_some() {
        return Ok(None);
    }
    let mut spec = parse_run_spec(&record.spec)?;
    let catalogs = load_catalogs(ledger, &record, |_| true).await?;
    compat::enable_version_queries(&mut spec, &catalogs);
    let expected_durations =
        ExpectedDurations::load(ledger, &Arc::<History>::default(), &spec).await;
    let recovered = RecoveredRun::take_over(&record, spec.limits.worker_loss_timeout() + margin);
    let sessions = recovered.takeover.as_ref().map(|takeover| takeover.sessions.len());
    let live = record.live_attempts().count();
    tracing::info!(%run, sessions, live, "taking over a run");
    Ok(Some(RunSetup {
        run: run.clone(),
        known_failures: parse_known_failures(&record.spec),
        seed: record.seed,
        created_at: record.created,
        resumed_at: record.resumed.last().copied(),
        stored_catalogs: catalogs,
        prior_record: Some(Arc::new(record)),
        recovered: Some(recovered),
        expected_durations,
        lock_holder: lock_holder.to_owned(),
        spec,
    }))
}

/// Reads the stored catalogs of the targets that `include` accepts.
pub(crate) async fn load_catalogs(
    ledger: &Ledger,
    record: &RunRecord,
    include: impl Fn(&TargetRecord) -> bool,
) -> Result<BTreeMap<TargetId, ReceivedCatalog>, Status> {
    let mut catalogs = BTreeMap::new();
    for (id, target) in record.targets.iter().filter(|(_, target)| include(target)) {
        let Some(CatalogRecord { digest, .. }) = target.catalog.clone() else { continue };
        let bytes = ledger.catalog(&record.run, *id).await?;
        let read = tokio::task::spawn_blocking(move || ReceivedCatalog::decode(digest, bytes));
        let catalog = read.await.map_err(|error| Status::internal(error.to_string()))?;
        catalogs.insert(*id, catalog);
    }
    Ok(catalogs)
}

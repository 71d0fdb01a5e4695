//! Loads unfinished runs from the ledger: those of an earlier coordinator, and those that this one lacks.
//!
//! A call that writes to the ledger can be interrupted, or fail, after the write and before the hub (the coordinator's
//! event loop) is told. So a coordinator service compares the two after each such call, and periodically.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use multibeam_durations::History;
use multibeam_model::record::{CatalogRecord, RunRecord, TargetRecord};
use multibeam_model::{RunId, TargetId};
use multibeam_proto::aggregator::v1::{RunRow, RunState};
use multibeam_rt::backoff::{Recover as _, Recovery};
use multibeam_sched::RecoveredRun;
use tokio::sync::{Notify, RwLock};
use tonic::Status;

use crate::catalog::ReceivedCatalog;
use crate::expected_durations::ExpectedDurations;
use crate::ledger::Ledger;
use crate::messages::{ActiveHub, HubMessage, HubRuns};
use crate::run::RunSetup;
use crate::spec::parse_run_spec;
use crate::stored;

/// How often the hub's runs are compared with the ledger's. This finds a write that took effect after its call failed.
const SYNC_INTERVAL: Duration = Duration::from_secs(30);

/// The pause after a comparison that has failed.
const SYNC_RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Keeps the hub's runs in line with the ledger's.
#[derive(Debug, Default)]
pub(crate) struct RunSync {
    /// Held from before a run is stored until the hub has it, and during a comparison. Only new runs share it.
    pub(crate) start_lock: RwLock<()>,
    due: Notify,
}

/// Requests a comparison when it is dropped.
#[derive(Debug)]
pub(crate) struct SyncOnDrop<'a>(pub(crate) &'a RunSync);

impl Drop for SyncOnDrop<'_> {
    fn drop(&mut self) {
        self.0.due.notify_one();
    }
}

impl RunSync {
    /// Compares whenever that is due. `lock_holder` is this coordinator's name in the clusters' run locks.
    pub(crate) async fn run(
        &self,
        ledger: &Ledger,
        hub: &ActiveHub,
        lock_holder: &str,
    ) -> Infallible {
        loop {
            let _ = tokio::time::timeout(SYNC_INTERVAL, self.due.notified()).await;
            while let Err(status) = self.compare(ledger, hub, lock_holder).await {
                tracing::debug!(
                    message = status.message(),
                    "cannot compare the runs with the ledger's"
                );
                tokio::time::sleep(SYNC_RETRY_PAUSE).await;
            }
        }
    }

    /// Gives the hub the runs and the cancellations that only the ledger has.
    async fn compare(
        &self,
        ledger: &Ledger,
        hub: &ActiveHub,
        lock_holder: &str,
    ) -> Result<(), Status> {
        let _no_starts = self.start_lock.write().await;
        // Ask the hub first, so that a run that ends in between does not look missing.
        let HubRuns { unfinished, abandoned } =
            hub.ask(|reply| HubMessage::ListRuns { reply }).await?;
        let rows = ledger.list_runs().await?.0.into_iter();
        let (known, mut missing): (Vec<_>, Vec<_>) =
            rows.partition(|row| unfinished.contains(&RunId(row.run.clone())));
        // An abandoned run would fail in the same way again. It waits for a resume or a cancel.
        missing.retain(|row| {
            row.state() == RunState::Cancelling || !abandoned.contains(&RunId(row.run.clone()))
        });
        for row in known.into_iter().filter(|row| row.state() == RunState::Cancelling) {
            let run = RunId(row.run);
            if let Some(cancellation) = ledger.read_run_record(&run).await?.cancelled {
                hub.send(HubMessage::Cancel { run, force: cancellation.force }).await?;
            }
        }
        let setups = load_unfinished_runs(ledger, missing, lock_holder, Duration::ZERO).await?;
        hub.send(HubMessage::TakeOver(setups)).await
    }
}

/// Reads those of the listed runs that have not ended. `margin` is how long after the takeover the previous coordinator
/// may still have renewed workers' leases.
pub(crate) async fn load_unfinished_runs(
    ledger: &Ledger,
    rows: Vec<RunRow>,
    lock_holder: &str,
    margin: Duration,
) -> Result<Vec<RunSetup>, Status> {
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
    stored::enable_version_queries(&mut spec, &catalogs);
    let expected_durations =
        ExpectedDurations::load(ledger, &Arc::<History>::default(), &spec).await?;
    let recovered = RecoveredRun::take_over(&record, spec.limits.worker_loss_timeout() + margin);
    let sessions = recovered.takeover.as_ref().map(|takeover| takeover.sessions.len());
    let live = record.live_attempts().count();
    tracing::info!(%run, sessions, live, "taking over a run");
    Ok(Some(RunSetup {
        run: run.clone(),
        seed: record.seed,
        created_at: record.created,
        resumed_at: record.resumed.last().copied(),
        stored_catalogs: catalogs,
        tested_clusters: ledger.tested_clusters(run).await?,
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

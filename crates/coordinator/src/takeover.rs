//! Reads the runs that an earlier coordinator has left in progress from the ledger.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use multibeam_history::History;
use multibeam_model::record::{CatalogRecord, RunRecord, TargetRecord};
use multibeam_model::{RunId, TargetId};
use multibeam_proto::aggregator::v1::RunState;
use multibeam_rt::backoff::{Recover as _, Recovery};
use multibeam_sched::Recovered;
use tonic::Status;

use crate::catalog::SentCatalog;
use crate::compat;
use crate::expected::Expected;
use crate::ledger::Ledger;
use crate::run::Begin;
use crate::spec::{read_known_failures, read_spec};

/// Reads all runs that have not ended. `margin` is how long an earlier coordinator may have granted leases after
/// this one became active.
pub(crate) async fn open_runs(
    ledger: &Ledger,
    holder: &str,
    margin: Duration,
) -> Result<Vec<Begin>, Status> {
    let rows = ledger.runs().await?;
    let mut open = Vec::new();
    for row in rows.into_iter().filter(|row| row.state() != RunState::Ended) {
        let run = RunId(row.run);
        match open_run(ledger, &run, holder, margin).await {
            Ok(begin) => open.extend(begin),
            Err(status) if status.recovery() == Recovery::Retry => return Err(status),
            // The run stays as it is. Another version may be able to read it.
            Err(status) => {
                tracing::error!(%run, message = status.message(), "cannot take over a run");
            }
        }
    }
    Ok(open)
}

async fn open_run(
    ledger: &Ledger,
    run: &RunId,
    holder: &str,
    margin: Duration,
) -> Result<Option<Begin>, Status> {
    let record = ledger.record(run).await?;
    if record.ended.is_some() {
        return Ok(None);
    }
    let mut spec = read_spec(&record.spec)?;
    let admitted = admitted(ledger, &record, |_| true).await?;
    compat::ask_versions(&mut spec, &admitted);
    let expected = Expected::load(ledger, &Arc::<History>::default(), &spec).await;
    let recovered = Recovered::take_over(&record, spec.limits.patience() + margin);
    let sessions = recovered.takeover.as_ref().map(|takeover| takeover.sessions.len());
    let live = record.live().count();
    tracing::info!(%run, sessions, live, "taking over a run");
    Ok(Some(Begin {
        run: run.clone(),
        known_failures: read_known_failures(&record.spec),
        seed: record.seed,
        created: record.created,
        resumed: record.resumed.last().copied(),
        admitted,
        past: Some(Arc::new(record)),
        recovered: Some(recovered),
        expected,
        holder: holder.to_owned(),
        spec,
    }))
}

/// The catalogs of the wanted targets that have one.
pub(crate) async fn admitted(
    ledger: &Ledger,
    record: &RunRecord,
    wanted: impl Fn(&TargetRecord) -> bool,
) -> Result<BTreeMap<TargetId, SentCatalog>, Status> {
    let mut catalogs = BTreeMap::new();
    for (id, target) in record.targets.iter().filter(|(_, target)| wanted(target)) {
        let Some(CatalogRecord { digest, .. }) = target.catalog.clone() else { continue };
        let bytes = ledger.catalog(&record.run, *id).await?;
        let read = tokio::task::spawn_blocking(move || SentCatalog::read(digest, bytes));
        let catalog = read.await.map_err(|error| Status::internal(error.to_string()))?;
        catalogs.insert(*id, catalog);
    }
    Ok(catalogs)
}

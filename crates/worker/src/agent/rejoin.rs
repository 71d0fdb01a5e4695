//! Reconnects a worker after the coordinator has expired its lease, as happens after a long pause, and after a change of
//! the ledger.

use std::sync::Arc;
use std::time::Duration;

use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::replicas::Replicas;

use super::{Agent, AgentConfig, AgentError, TargetSetup};

/// The delay before rejoining, so that the worker does not spin if it is rejected at once.
const REJOIN_DELAY: Duration = Duration::from_secs(1);

/// Like [`Agent::serve`], but restarts each time the worker's lease expires or the ledger changes. `config` gets the
/// start count, from 1, and must return a different worker id each time.
///
/// A `setup` provides the suite for the cluster's Kubernetes version. With one, the caller must also run
/// [`super::monitor_ledger`].
///
/// # Errors
/// [`AgentError::Refused`] if the coordinator refuses the worker permanently.
pub async fn serve_and_rejoin<S: Future<Output = ()>, H: Future<Output = ()>>(
    config: impl Fn(u32) -> AgentConfig,
    setup: Option<Arc<dyn TargetSetup>>,
    coordinator: Endpoints,
    aggregators: Replicas,
    shutdown: impl Fn() -> S,
    force: impl Fn() -> H,
) -> Result<(), AgentError> {
    for start in 1u32.. {
        aggregators.take_ledger_change();
        let config = config(start);
        tracing::info!(worker = %config.worker, cluster = config.cluster, "worker starting");
        let agent =
            Agent::with_setup(config, setup.clone(), coordinator.clone(), aggregators.clone());
        match agent.serve(shutdown(), force()).await {
            Err(error @ AgentError::GivenUp(_)) => tracing::warn!(%error, "starting again"),
            Err(AgentError::LedgerChanged) => {}
            result => return result,
        }
        // The coordinator may have noticed a new ledger first. A worker that joined before it has noticed too would take
        // specs, start again, and leave them waiting for its lease.
        aggregators.forget_checks();
        if tokio::time::timeout(REJOIN_DELAY, shutdown()).await.is_ok() {
            break;
        }
    }
    Ok(())
}

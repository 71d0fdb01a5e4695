//! A worker that joins again when its coordinator has given it up, as it does after a pause longer than the lease.

use std::sync::Arc;
use std::time::Duration;

use multibeam_rt::endpoints::Endpoints;

use super::{Agent, AgentConfig, AgentError, TargetSetup};

/// The pause before the worker joins again, so that it does not spin if it is given up at once.
const REJOIN_DELAY: Duration = Duration::from_secs(1);

/// Works like [`Agent::serve`], and starts anew each time the worker is given up. `config` gets the number of the
/// start, from 1, and has to give each start another id.
///
/// # Errors
/// [`AgentError::Refused`] if the coordinator refuses the worker permanently.
pub async fn serve_and_rejoin<S: Future<Output = ()>, H: Future<Output = ()>>(
    config: impl Fn(u32) -> AgentConfig,
    coordinator: Endpoints,
    aggregator: Endpoints,
    shutdown: impl Fn() -> S,
    force: impl Fn() -> H,
) -> Result<(), AgentError> {
    serve_with_setup(config, None, coordinator, aggregator, shutdown, force).await
}

/// Like [`serve_and_rejoin`], for a worker that may have to set its targets up by itself.
///
/// # Errors
/// As for [`serve_and_rejoin`].
pub async fn serve_with_setup<S: Future<Output = ()>, H: Future<Output = ()>>(
    config: impl Fn(u32) -> AgentConfig,
    setup: Option<Arc<dyn TargetSetup>>,
    coordinator: Endpoints,
    aggregator: Endpoints,
    shutdown: impl Fn() -> S,
    force: impl Fn() -> H,
) -> Result<(), AgentError> {
    for start in 1u32.. {
        let config = config(start);
        tracing::info!(worker = %config.worker, cluster = config.cluster, "worker starting");
        let agent =
            Agent::with_setup(config, setup.clone(), coordinator.clone(), aggregator.clone());
        match agent.serve(shutdown(), force()).await {
            Err(error @ AgentError::GivenUp(_)) => tracing::warn!(%error, "starting again"),
            result => return result,
        }
        if tokio::time::timeout(REJOIN_DELAY, shutdown()).await.is_ok() {
            break;
        }
    }
    Ok(())
}

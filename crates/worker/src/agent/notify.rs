//! Sends best-effort notices to a run's coordinator: remarks for users (warnings, and notes on what a spec waits for),
//! and findings about the cluster for the scheduler.

use std::time::Duration;

use multibeam_model::remark::{ClusterFinding, Remark, WorkerNotice};
use multibeam_model::{RunId, TargetId};
use multibeam_proto::coordinator::v1::TellRequest;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_rt::backoff::{Backoff, retry};
use multibeam_rt::endpoints::Endpoints;

/// How long a notice waits for a coordinator.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends the notices about one target.
#[derive(Clone, Debug)]
pub(super) struct NoticeSender {
    client: CoordinatorClient<Endpoints>,
    run: RunId,
    target: TargetId,
}

impl NoticeSender {
    /// A sender for a target that this worker serves.
    pub(super) fn new(client: CoordinatorClient<Endpoints>, run: RunId, target: TargetId) -> Self {
        Self { client, run, target }
    }

    pub(super) fn target(&self) -> TargetId {
        self.target
    }

    /// Sends a warning. The coordinator drops duplicates.
    pub(super) async fn warn(&self, message: String) {
        self.send_remark(&Remark::Warning { message }).await;
    }

    /// Sends a remark for the users who follow the run.
    pub(super) async fn send_remark(&self, remark: &Remark) {
        self.send(&WorkerNotice::Remark(remark.clone())).await;
    }

    /// Like [`Self::send_remark`], for a note that blames a spec's wait on a fault that load does not explain.
    pub(super) async fn send_wait_cause(&self, cause: Remark) {
        self.send(&WorkerNotice::Cause { cause }).await;
    }

    /// Sends a finding for the scheduler.
    pub(super) async fn send_finding(&self, cluster: &str, finding: ClusterFinding) {
        self.send(&WorkerNotice::Finding { cluster: cluster.to_owned(), finding }).await;
    }

    /// A failure is only logged, because notices are optional.
    async fn send(&self, remark: &WorkerNotice) {
        let request = TellRequest {
            run: self.run.0.clone(),
            target: self.target.0,
            remark_json: serde_json::to_vec(remark).unwrap_or_default().into(),
        };
        let sent = retry(Backoff::SERVICE, || {
            let mut client = self.client.clone();
            let request = request.clone();
            async move { client.tell(request).await }
        });
        if !matches!(tokio::time::timeout(SEND_TIMEOUT, sent).await, Ok(Ok(_))) {
            tracing::info!(?remark, "the coordinator did not take a remark");
        }
    }
}

//! Tells the coordinator of a run what the worker sees in its cluster.

use std::time::Duration;

use multibeam_model::remark::{ClusterFinding, Remark, WorkerNotice};
use multibeam_model::{RunId, TargetId};
use multibeam_proto::coordinator::v1::TellRequest;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_rt::backoff::{Backoff, random, retry};
use multibeam_rt::endpoints::Endpoints;

/// How long a remark waits for a coordinator.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends the remarks about one target.
#[derive(Clone, Debug)]
pub(super) struct RemarkSender {
    client: CoordinatorClient<Endpoints>,
    run: RunId,
    target: TargetId,
}

impl RemarkSender {
    /// A sender for a target that this worker serves.
    pub(super) fn new(client: CoordinatorClient<Endpoints>, run: RunId, target: TargetId) -> Self {
        Self { client, run, target }
    }

    /// Sends a warning. The coordinator drops those that the run has already.
    pub(super) async fn warn(&self, message: String) {
        self.send_remark(&Remark::Warning { message }).await;
    }

    /// Sends a remark for the watchers.
    pub(super) async fn send_remark(&self, remark: &Remark) {
        self.send(&WorkerNotice::Remark(remark.clone())).await;
    }

    /// Like [`Self::send_remark`], for a note on a spec that names a fault which load does not explain.
    pub(super) async fn send_wait_cause(&self, cause: Remark) {
        // Coordinators before 0.7 refuse it.
        if !self.send(&WorkerNotice::Cause { cause: cause.clone() }).await {
            self.send_remark(&cause).await;
        }
    }

    /// Sends a finding for the scheduler.
    pub(super) async fn send_finding(&self, cluster: &str, finding: ClusterFinding) {
        self.send(&WorkerNotice::Finding { cluster: cluster.to_owned(), finding }).await;
    }

    /// A run can do without all this, and older coordinators do not know it, so a failure is only logged. Returns whether
    /// it has arrived.
    async fn send(&self, remark: &WorkerNotice) -> bool {
        let request = TellRequest {
            run: self.run.0.clone(),
            target: self.target.0,
            remark_json: serde_json::to_vec(remark).unwrap_or_default().into(),
        };
        let sent = retry(Backoff::SERVICE, random, || {
            let (mut client, request) = (self.client.clone(), request.clone());
            async move { client.tell(request).await }
        });
        let has_arrived = matches!(tokio::time::timeout(SEND_TIMEOUT, sent).await, Ok(Ok(_)));
        if !has_arrived {
            tracing::info!(?remark, "the coordinator did not take a remark");
        }
        has_arrived
    }
}

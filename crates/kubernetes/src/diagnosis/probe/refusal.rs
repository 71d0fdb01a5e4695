//! Finds out who refuses a request for logs or exec, by sending it again as the suite does, and asking each hop.

use http::header::{CONNECTION, UPGRADE};
use http::{Request, StatusCode};
use kube::client::Body;
use multibeam_probe::Hop;

use crate::client::redact::redact;
use crate::client::{Cluster, ClusterError, RetryBudget};

/// An answer that is not the expected one.
pub(super) struct Refusal {
    pub(super) status: u16,
    message: String,
}

impl Refusal {
    pub(super) fn new(status: u16, message: &str) -> Self {
        Self { status, message: redact(message.trim(), []) }
    }

    /// Whether the API server says that the user lacks a permission. Other refusals may be faults.
    pub(super) fn is_about_the_user(&self) -> bool {
        self.status == 403 && ClusterError::is_about_the_user(&self.message)
    }

    /// Quotes the answer to the request that is named `request`.
    pub(super) fn quote(&self, request: &str) -> String {
        format!("{request} gives status {}: {}", self.status, self.message)
    }
}

/// Whether the kubelet of a node answers the API server at all. `None` if that cannot be told.
pub(super) async fn last_hop_to_kubelet(cluster: &Cluster, node: &str) -> Option<Hop> {
    let path = format!("/api/v1/nodes/{node}/proxy/healthz");
    let response = cluster.connection.get(&path, RetryBudget::None).await.ok()?;
    // The API server passes the kubelet's answer on as text, and sends its own as a `Status`.
    let is_status = serde_json::from_slice::<serde_json::Value>(&response.body)
        .is_ok_and(|body| body["kind"] == "Status");
    match (response.status, is_status) {
        (200 | 401 | 403, false) => Some(Hop::Kubelet),
        (500.., true) => Some(Hop::ApiServer),
        _ => None,
    }
}

/// Whether exec at `path` is accepted with SPDY, to which the suite falls back if a WebSocket is refused.
pub(super) async fn accepts_spdy(cluster: &Cluster, path: &str) -> bool {
    let request = Request::post(path)
        .header(CONNECTION, "Upgrade")
        .header(UPGRADE, "SPDY/3.1")
        .header("X-Stream-Protocol-Version", "v4.channel.k8s.io");
    let response =
        cluster.connection.execute("exec", request.body(Body::empty()), RetryBudget::None).await;
    response.is_ok_and(|response| response.status == StatusCode::SWITCHING_PROTOCOLS)
}

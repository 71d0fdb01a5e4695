//! Reads the journal of a node with a privileged pod.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use multibeam_probe::state::ContainerWaitReason;
use serde_json::{Value, json};
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep};

use crate::client::{Cluster, ClusterError, RetryBudget};
use crate::observe::inspect::{LogOptions, pod_log};
use crate::pods::namespace::{ScratchNamespace, ScratchPurpose};

/// The name of the container.
const CONTAINER: &str = "journal";

/// The time limit for a pod, including the image pull.
const POD_TIMEOUT: Duration = Duration::from_secs(120);

/// How often a pod's status is read.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Why a pod has not read a journal.
#[derive(Debug, thiserror::Error)]
pub(super) enum JournalError {
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error("its pod cannot start: {0}")]
    Image(String),
    #[error("its pod has failed: {0}")]
    Failed(String),
    #[error("its pod has not ended within {} s", POD_TIMEOUT.as_secs())]
    Timeout,
}

/// Runs the journal pods of one snapshot. Their namespace is created on first use.
pub(super) struct JournalPods<'a> {
    cluster: &'a Cluster,
    image: &'a str,
    scratch: ScratchNamespace,
    namespace_created: OnceCell<()>,
    /// Set before the namespace is created, because even a failed or canceled request may create it.
    namespace_may_exist: AtomicBool,
}

impl<'a> JournalPods<'a> {
    pub(super) fn new(cluster: &'a Cluster, image: &'a str) -> Self {
        let scratch = ScratchNamespace::new(cluster, ScratchPurpose::Journal, None);
        Self {
            cluster,
            image,
            scratch,
            namespace_created: OnceCell::new(),
            namespace_may_exist: AtomicBool::new(false),
        }
    }

    /// The journal of all services of a node.
    pub(super) async fn read(
        &self,
        node: &str,
        since: Timestamp,
        options: LogOptions,
    ) -> Result<String, JournalError> {
        let connection = &self.cluster.connection;
        let namespace = &self.scratch.name;
        let deadline = Instant::now() + POD_TIMEOUT;
        self.namespace_may_exist.store(true, Ordering::Relaxed);
        self.namespace_created.get_or_try_init(|| self.scratch.create()).await?;
        // Ignore permission errors: a user who cannot read the service account may still create pods.
        let account = self.scratch.wait_for_service_account(deadline, POLL_INTERVAL).await;
        account.or_else(|error| if error.is_transient() { Err(error) } else { Ok(()) })?;
        self.scratch.create_object("v1", "pods", &self.pod(node, since, options.lines)).await?;
        let pods: Api<Pod> = Api::namespaced(connection.client(RetryBudget::Full), namespace);
        let has_succeeded = loop {
            if let Some(result) =
                pod_result(&connection.with_error_context("read a pod", pods.get(node)).await?)
            {
                break result?;
            }
            if Instant::now() >= deadline {
                return Err(JournalError::Timeout);
            }
            sleep(POLL_INTERVAL).await;
        };
        let log = pod_log(self.cluster, namespace, node, CONTAINER, options).await?;
        if !has_succeeded {
            return Err(JournalError::Failed(log.lines().last().unwrap_or("").trim().to_owned()));
        }
        Ok(log)
    }

    /// Deletes the namespace, with all pods.
    pub(super) async fn delete_namespace(&self) {
        if self.namespace_may_exist.load(Ordering::Relaxed) {
            self.scratch.delete().await;
        }
    }

    fn pod(&self, node: &str, since: Timestamp, lines: u32) -> Value {
        let since = format!("--since=@{}", since.as_second());
        let lines = format!("--lines={lines}");
        let container = json!({
            "name": CONTAINER,
            "image": self.image,
            "command": ["chroot", "/node", "journalctl", "--no-pager", "--output=short-iso-precise", since, lines],
            "volumeMounts": [{"name": "node", "mountPath": "/node", "readOnly": true}]});
        let mut pod = self.scratch.pod_manifest(node, Some(node), container, POD_TIMEOUT);
        let spec = &mut pod["spec"];
        spec["securityContext"] = json!({"runAsUser": 0});
        spec["containers"][0]["securityContext"] = json!({"privileged": true});
        spec["volumes"] = json!([{"name": "node", "hostPath": {"path": "/"}}]);
        // Use the host network, so that the journal can be read even when pod networking is broken.
        spec["hostNetwork"] = json!(true);
        pod
    }
}

/// Whether the pod succeeded, or `None` while it is pending or running. Returns an error instead of `Ok(false)` if the
/// pod's status explains the failure.
fn pod_result(pod: &Pod) -> Option<Result<bool, JournalError>> {
    let status = pod.status.as_ref()?;
    let state =
        status.container_statuses.iter().flatten().find_map(|container| container.state.as_ref());
    let message = state.and_then(|state| state.terminated.as_ref()?.message.clone());
    match (status.phase.as_deref(), message.or_else(|| status.message.clone())) {
        (Some("Succeeded"), _) => return Some(Ok(true)),
        (Some("Failed"), Some(message)) => return Some(Err(JournalError::Failed(message))),
        (Some("Failed"), None) => return Some(Ok(false)),
        _ => {}
    }
    let waiting = state?.waiting.as_ref()?;
    let reason = waiting.reason.as_deref()?;
    let message = waiting.message.as_deref().unwrap_or(reason).to_owned();
    ContainerWaitReason::from_reason(reason)
        .lacks_image()
        .then_some(Err(JournalError::Image(message)))
}

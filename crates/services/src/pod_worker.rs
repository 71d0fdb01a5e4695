//! Support for a worker in a pod, which waits for `multibeam run` to connect and exits if it stays disconnected.

use std::path::Path;
use std::time::Duration;

use multibeam_kubernetes::pods::CurrentPod;
use multibeam_kubernetes::{Cluster, ClusterAccess, Timeouts};
use multibeam_rt::reverse::ReverseListener;
use multibeam_rt::tasks::Spawner;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};

/// Listens for connections.
///
/// # Errors
/// When the port cannot be used.
pub(crate) async fn listen(port: u16, spawner: &Spawner) -> Result<ReverseListener, Error> {
    let listener = ReverseListener::listen(port, spawner).await.map_err(|error| {
        Error::environment(format!("cannot listen on port {port} of the loopback interface"))
            .caused_by(error)
    })?;
    tracing::info!(port = listener.port(), "waiting for connections");
    Ok(listener)
}

/// A handle to this worker's pod, from `--pod NAMESPACE/NAME`. That flag is given only if the pod is in a temporary
/// namespace, which is deleted after the run.
///
/// # Errors
/// When its name or its credentials cannot be used.
pub(crate) async fn own_pod(
    pod: Option<&str>,
    cluster: &str,
    kubeconfig: Option<&Path>,
) -> Result<Option<CurrentPod>, Error> {
    let Some(pod) = pod else { return Ok(None) };
    let Some((namespace, name)) = pod.split_once('/') else {
        return Err(Error::input(format!("--pod is `{pod}`, expected NAMESPACE/NAME")));
    };
    let access = ClusterAccess {
        cluster: cluster.to_owned(),
        kubeconfig: kubeconfig.map(Path::to_owned),
        context: None,
    };
    let cluster =
        Cluster::open(&access, Timeouts::default()).await.or_fail(ErrorKind::Environment)?;
    Ok(Some(CurrentPod::new(cluster, namespace, name)))
}

/// Waits until no client has been connected for `idle_timeout`.
///
/// With `pod`, this then marks the pod as abandoned, and keeps waiting until all workers in the namespace are, because
/// an exiting pod could disturb their specs. The last worker deletes the namespace. A new connection removes the mark.
pub(crate) async fn wait_until_abandoned(
    listener: ReverseListener,
    idle_timeout: Duration,
    pod: Option<CurrentPod>,
) {
    loop {
        listener.wait_until_idle_for(idle_timeout).await;
        tracing::warn!(patience = ?idle_timeout, "no client has connected within the time limit");
        let Some(pod) = &pod else { return };
        loop {
            match pod.mark_abandoned().await {
                Ok(true) => return tracing::info!("removed the namespace of this run"),
                Ok(false) => tracing::info!("other workers are still needed"),
                Err(error) => tracing::warn!(%error, "cannot remove the namespace of this run"),
            }
            if tokio::time::timeout(idle_timeout, listener.wait_for_connection()).await.is_ok() {
                break;
            }
        }
        if let Err(error) = pod.unmark_abandoned().await {
            tracing::warn!(%error, "cannot mark this worker as in use again");
        }
    }
}

//! Follows the changes of one kind of object, across restarts of the API server. Decision 25 says why kube does not do it.

use std::time::Duration;

use http_body_util::BodyExt as _;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::client::{Cluster, ClusterError, read};

/// After how many seconds the server is asked to end a watch. One that is silent for longer is dead.
const WATCH_SECONDS: u64 = 60;

/// The pause before a watch begins again.
const REWATCH_DELAY: Duration = Duration::from_secs(1);

/// The pause before objects are listed again, which costs the server more.
const RELIST_DELAY: Duration = Duration::from_secs(3);

/// The largest change, in bytes. etcd stores no object of this size.
const MAX_LINE_BYTES: usize = 8 << 20;

/// The most objects that are listed of one collection.
const MAX_OBJECTS: usize = 10_000;

/// A kind of object to watch.
#[derive(Clone, Copy, Debug)]
pub struct Kind {
    /// The path of its API group, such as `/api/v1`.
    pub group: &'static str,
    /// The kind's name in paths, such as `pods`.
    pub plural: &'static str,
}

/// A change. Objects are as the server sends them, with their secrets.
#[derive(Debug)]
pub enum Change {
    /// An object was made or changed, or is there at the beginning.
    Put(Value),
    /// An object is gone. This is its last state.
    Deleted(Value),
    /// Changes may have been missed. Every object that is still there follows, and then [`Change::Listed`].
    Listing,
    /// Objects that were not put since [`Change::Listing`] are gone.
    Listed,
}

/// Passes on each change of a kind in all namespaces. At the beginning, and after changes were missed, it lists the
/// objects in `namespaces`, or all of them for `None`. So a large cluster is never read as a whole.
///
/// Only returns when trying again would not help, for example without the right to watch.
pub async fn watch(
    cluster: &Cluster,
    kind: Kind,
    namespaces: impl Fn() -> Option<Vec<String>>,
    mut on_change: impl FnMut(Change),
) -> ClusterError {
    let mut version = None;
    loop {
        let result = match version {
            None => list(cluster, kind, namespaces(), &mut on_change)
                .await
                .map(|new| version = Some(new)),
            Some(_) => follow(cluster, kind, &mut version, &mut on_change).await,
        };
        match result {
            Ok(()) if version.is_some() => {}
            // The server no longer has the changes since that version.
            Ok(()) | Err(ClusterError::Api { status: 410, .. }) => {
                version = None;
                sleep(RELIST_DELAY).await;
            }
            // A server that has just started refuses everybody until it has read the roles.
            Err(ClusterError::Forbidden { .. }) if version.take().is_some() => {
                sleep(RELIST_DELAY).await;
            }
            Err(
                error @ (ClusterError::Forbidden { .. }
                | ClusterError::NotKubernetes { .. }
                | ClusterError::Api { status: 400..=428, .. }),
            ) => return error,
            Err(error) => {
                tracing::debug!(%error, kind = kind.plural, "watching again");
                sleep(RELIST_DELAY).await;
            }
        }
    }
}

/// Lists the objects, and returns a version from before that.
async fn list(
    cluster: &Cluster,
    Kind { group, plural }: Kind,
    namespaces: Option<Vec<String>>,
    on_change: &mut impl FnMut(Change),
) -> Result<String, ClusterError> {
    let cluster_path = format!("{group}/{plural}");
    let version = read::list_untyped(cluster, &cluster_path, 1, drop).await?;
    let detail = format!("its list of {plural} has no version to watch from");
    let version = version.ok_or_else(|| cluster.connection.info.not_kubernetes_error(&detail))?;
    // Without the right to watch, nothing is worth listing.
    drop(cluster.connection.stream(&watch_path(&cluster_path, &version)).await?);
    let namespaced_path = |namespace| format!("{group}/namespaces/{namespace}/{plural}");
    on_change(Change::Listing);
    for path in namespaces
        .map_or(vec![cluster_path], |names| names.into_iter().map(namespaced_path).collect())
    {
        read::list_untyped(cluster, &path, MAX_OBJECTS, |object| on_change(Change::Put(object)))
            .await?;
    }
    on_change(Change::Listed);
    Ok(version)
}

fn watch_path(collection: &str, version: &str) -> String {
    let version: String = form_urlencoded::byte_serialize(version.as_bytes()).collect();
    format!(
        "{collection}?watch=true&allowWatchBookmarks=true&timeoutSeconds={WATCH_SECONDS}&resourceVersion={version}"
    )
}

/// Passes on changes until the connection ends. Takes the version away if the watch cannot go on from it.
async fn follow(
    cluster: &Cluster,
    Kind { group, plural }: Kind,
    version: &mut Option<String>,
    on_change: &mut impl FnMut(Change),
) -> Result<(), ClusterError> {
    let path = watch_path(&format!("{group}/{plural}"), version.as_deref().unwrap_or_default());
    let mut body = cluster.connection.stream(&path).await?;
    let mut line = Vec::new();
    let idle_timeout = Duration::from_secs(WATCH_SECONDS + 15);
    while let Ok(Some(Ok(frame))) = timeout(idle_timeout, body.frame()).await {
        for part in frame.into_data().unwrap_or_default().split_inclusive(|byte| *byte == b'\n') {
            line.extend_from_slice(part);
            if !line.ends_with(b"\n") && line.len() <= MAX_LINE_BYTES {
                continue;
            }
            let mut event: Value = serde_json::from_slice(&line).unwrap_or_default();
            line.clear();
            let object = event.get_mut("object").map(Value::take).unwrap_or_default();
            // An error has no version, and neither has what cannot be read.
            let next = object["metadata"]["resourceVersion"].as_str();
            *version = next.filter(|next| !next.is_empty()).map(str::to_owned);
            match event["type"].as_str() {
                _ if version.is_none() => return Ok(()),
                Some("ADDED" | "MODIFIED") => on_change(Change::Put(object)),
                Some("DELETED") => on_change(Change::Deleted(object)),
                _ => {}
            }
        }
    }
    sleep(REWATCH_DELAY).await;
    Ok(())
}

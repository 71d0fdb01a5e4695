//! Watches one kind of object, across restarts of the API server. Unlike kube's `watcher`, it does not have to list the
//! objects of the whole cluster first.

use std::time::Duration;

use http_body_util::BodyExt as _;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::client::{Cluster, ClusterError, read};

/// The server-side timeout of a watch. A connection that stays silent for longer is dead.
const WATCH_SECONDS: u64 = 60;

const REWATCH_DELAY: Duration = Duration::from_secs(1);

/// The pause before objects are listed again. It is longer than [`REWATCH_DELAY`], because a list costs the server more
/// than a watch.
const RELIST_DELAY: Duration = Duration::from_secs(3);

/// The size limit for one watch event. etcd stores no object this large.
const MAX_LINE_BYTES: usize = 8 << 20;

/// The maximum number of objects to list per collection.
const MAX_OBJECTS: usize = 10_000;

/// A kind of object to watch.
#[derive(Clone, Copy, Debug)]
pub struct Kind {
    /// The path of its API group, such as `/api/v1`.
    pub group: &'static str,
    /// The kind's name in paths, such as `pods`.
    pub plural: &'static str,
}

/// A watch event. Objects are not redacted.
#[derive(Debug)]
pub enum Change {
    /// An object was created, modified, or listed.
    Put(Value),
    /// An object was deleted. This is its last state.
    Deleted(Value),
    /// Changes may have been missed. A [`Change::Put`] follows for every existing object, and then [`Change::Listed`].
    Listing,
    /// The listing is complete. Objects without a [`Change::Put`] since [`Change::Listing`] no longer exist.
    Listed,
}

/// Calls `on_change` for each change to an object of `kind`, in all namespaces.
///
/// Existing objects are listed at the start, and again whenever changes may have been missed. To avoid reading all of a
/// large cluster, a listing covers only the namespaces that `namespaces` returns (all if it returns `None`).
///
/// Returns only on a permanent error, such as a missing permission to watch.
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
            // The watch cannot resume from the last `resourceVersion`, so list again.
            Ok(()) | Err(ClusterError::Api { status: 410, .. }) => {
                version = None;
                sleep(RELIST_DELAY).await;
            }
            // A newly started server responds with 403 until it has loaded the RBAC roles.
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

/// Lists the objects, and returns a `resourceVersion` from before the listing.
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
    // Check the permission to watch first. Without it, listing is pointless.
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

/// Reports changes until the connection closes. Clears `version` if the watch cannot resume from it.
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
            // Error events and unparsable lines have no version.
            let next = object["metadata"]["resourceVersion"].as_str();
            *version = next.filter(|next| !next.is_empty()).map(str::to_owned);
            if version.is_none() {
                return Ok(());
            }
            match event["type"].as_str() {
                Some("ADDED" | "MODIFIED") => on_change(Change::Put(object)),
                Some("DELETED") => on_change(Change::Deleted(object)),
                _ => {}
            }
        }
    }
    sleep(REWATCH_DELAY).await;
    Ok(())
}

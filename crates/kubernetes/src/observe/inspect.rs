//! Reads a cluster's objects and logs for shareable reports. All results are limited in size, and secrets are masked.

use std::time::Duration;

use http_body_util::BodyExt as _;
use jiff::Timestamp;
use multibeam_model::secrets::{mask_object, mask_text};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use crate::client::{Cluster, ClusterError, read};

/// The characters to percent-encode in a path segment.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

/// Which part of a log to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogOptions {
    /// Whether to read the log from before the container's last restart. Ignored by [`node_log`].
    pub previous: bool,
    /// Whether the kubelet puts the time before each line. Ignored by [`node_log`].
    pub has_times: bool,
    /// How far back to read.
    pub since: Option<Duration>,
    /// The maximum number of lines, counted from the end of the log.
    pub lines: u32,
    /// The maximum number of bytes, counted from the end of the log.
    pub bytes: usize,
}

/// The first `limit` objects of a collection such as `/api/v1/namespaces/x/pods`, without secrets.
///
/// # Errors
/// If they cannot be read.
pub async fn list(cluster: &Cluster, path: &str, limit: usize) -> Result<Vec<Value>, ClusterError> {
    let mut objects = Vec::new();
    let keep = |mut object| {
        mask_object(&mut object);
        objects.push(object);
    };
    read::list_untyped(cluster, path, limit, keep).await?;
    Ok(objects)
}

/// The end of a container's log, without secrets.
///
/// # Errors
/// If it cannot be read, for example because the container has not started.
pub async fn pod_log(
    cluster: &Cluster,
    namespace: &str,
    pod: &str,
    container: &str,
    options: LogOptions,
) -> Result<String, ClusterError> {
    let [namespace, pod, container] =
        [namespace, pod, container].map(|name| utf8_percent_encode(name, ESCAPED));
    let LogOptions { previous, has_times, since, lines, bytes } = options;
    let since = since.map(|since| format!("&sinceSeconds={}", since.as_secs().max(1)));
    let path = format!(
        "/api/v1/namespaces/{namespace}/pods/{pod}/log?container={container}&timestamps={has_times}&previous={previous}&tailLines={lines}{}",
        since.unwrap_or_default()
    );
    Ok(mask_text(&read_response_tail(cluster, &path, bytes).await?))
}

/// The end of the log of a node's service, such as `kubelet`, without secrets. Returns `None` unless the kubelet has
/// `enableSystemLogQuery`, which is off by default.
///
/// # Errors
/// If the request fails, for example without the `nodes/proxy` permission.
pub async fn node_log(
    cluster: &Cluster,
    node: &str,
    service: &str,
    options: LogOptions,
) -> Result<Option<String>, ClusterError> {
    let [node, service] = [node, service].map(|name| utf8_percent_encode(name, ESCAPED));
    let since = options.since.and_then(|since| Timestamp::now().checked_sub(since).ok());
    let since = since.map(|time| format!("&sinceTime={time:.0}")).unwrap_or_default();
    // Check the kubelet's settings first. If log queries are disabled, the kubelet does not fail, but returns a listing
    // of its log directory.
    let settings =
        read_response_tail(cluster, &format!("/api/v1/nodes/{node}/proxy/configz"), 1 << 20)
            .await?;
    let settings: Value = serde_json::from_str(&settings).unwrap_or_default();
    if settings["kubeletconfig"]["enableSystemLogQuery"] != true {
        return Ok(None);
    }
    let lines = options.lines.min(100_000);
    let path = format!("/api/v1/nodes/{node}/proxy/logs/?query={service}&tailLines={lines}{since}");
    Ok(Some(mask_text(&read_response_tail(cluster, &path, options.bytes).await?)))
}

/// Requests `path`, and returns the last complete lines that fit into `bytes`.
pub(crate) async fn read_response_tail(
    cluster: &Cluster,
    path: &str,
    bytes: usize,
) -> Result<String, ClusterError> {
    let connection = &cluster.connection;
    let read = async {
        let mut body = connection.stream(path).await?;
        let mut text = Vec::new();
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| connection.stream_error(path, error.into()))?;
            text.extend_from_slice(&frame.into_data().unwrap_or_default());
            // Bound the buffer. Keep one byte more than the limit, so that the code below can tell whether the first
            // kept line is complete.
            if text.len() / 2 > bytes {
                text.drain(..text.len() - bytes - 1);
            }
        }
        let mut kept = &text[text.len().saturating_sub(bytes.saturating_add(1))..];
        if kept.len() > bytes {
            // Drop a partial first line, which could start in the middle of a secret.
            kept = kept.splitn(2, |byte| *byte == b'\n').nth(1).unwrap_or_default();
        }
        Ok(String::from_utf8_lossy(kept).into_owned())
    };
    connection.info.with_timeout(connection.timeouts.request, read).await
}

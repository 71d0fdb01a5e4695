//! Saves a snapshot of a cluster for debugging: its objects, the settings and journals of its nodes, and the logs of
//! its system pods. File names match those in Sonobuoy's archives.
//!
//! Secrets are omitted, and everything else is [masked](crate::inspect). Objects are written page by page. Anything
//! that cannot be read is recorded as a [`Gap`], and does not abort the snapshot.

mod health;
mod journal_pod;
mod logs;
mod resources;
mod writer;

use std::io;
use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;

use journal_pod::JournalPods;
pub use logs::JOURNAL_FILE;
use multibeam_model::secrets::INHERITED_SECRETS;
use multibeam_model::secrets::Redactor;
use multibeam_text::with_hint;
use serde_json::json;
pub use writer::Gap;
use writer::SnapshotWriter;

use crate::client::Cluster;
use crate::diagnosis::doctor::abbreviated_list;

/// The file that says when a snapshot was taken, and what it lacks. It is written last.
pub const INDEX_FILE: &str = "meta/snapshot.json";

/// The format version of [`INDEX_FILE`].
const FORMAT_VERSION: u32 = 1;

/// How long a snapshot may take.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// Options for a snapshot's node journals and redaction.
#[derive(Clone, Debug)]
pub struct SnapshotSettings {
    /// The start time of the node journals.
    pub since: Timestamp,
    /// The image for privileged pods that read the journals of nodes whose kubelet does not serve logs. The image must
    /// contain `chroot`. With `None`, no such pods are started.
    pub journal_image: Option<String>,
    /// Secrets to redact everywhere, in addition to the cluster's credentials and inherited secrets.
    pub redactor: Redactor,
}

/// Saves a snapshot into an empty directory, and returns its gaps. Finishes early if `stop` completes.
///
/// # Errors
/// If its files cannot be written.
pub async fn take(
    cluster: &Cluster,
    directory: &Path,
    settings: &SnapshotSettings,
    stop: impl Future<Output = ()>,
) -> io::Result<Vec<Gap>> {
    let redactor =
        settings.redactor.with_secrets(&[cluster.secrets(), INHERITED_SECRETS.all()].concat());
    let writer = SnapshotWriter::new(directory, redactor);
    let taken = Timestamp::now();
    let pods = settings.journal_image.as_deref().map(|image| JournalPods::new(cluster, image));
    let work = async {
        let Some(summary) = resources::save(cluster, &writer).await? else { return Ok(()) };
        logs::save_pod_logs(cluster, &writer, &summary.containers).await?;
        let nodes = &summary.nodes;
        let since = settings.since;
        let without_journal =
            logs::save_nodes(cluster, &writer, nodes, since, pods.as_ref()).await?;
        if !without_journal.is_empty() {
            let reason = with_hint("the kubelet does not expose them", "--journal-pod reads them");
            writer.record_missing(
                format!("the journals of {}", abbreviated_list(&without_journal)),
                reason,
            );
        }
        Ok::<_, io::Error>(())
    };
    let cut_short = |reason: &str| {
        writer.record_missing("the rest", reason);
        Ok(())
    };
    let result = tokio::select! {
        result = work => result,
        () = stop => cut_short("the snapshot was interrupted"),
        () = tokio::time::sleep(SNAPSHOT_TIMEOUT) => cut_short("the snapshot took too long"),
    };
    if let Some(pods) = &pods {
        pods.delete_namespace().await;
    }
    result?;
    let gaps = writer.gaps();
    let index = json!({"format": FORMAT_VERSION, "cluster": cluster.name(), "taken": taken.to_string(),
        "since": settings.since.to_string(), "missing": gaps});
    writer.write_json(INDEX_FILE, &index)?;
    Ok(gaps)
}

//! A snapshot of a cluster for finding faults: its objects, the settings and journals of its nodes, and the logs of
//! its system pods. The files have the names that they have in Sonobuoy's archives.
//!
//! It has no Secrets, and everything else is [masked](crate::inspect). Objects go to disk page by page. What cannot be
//! read is a [`Gap`], and does not stop the rest.

mod folder;
mod health;
mod journal_pod;
mod logs;
mod resources;

use std::io;
use std::path::Path;
use std::time::Duration;

use folder::Folder;
pub use folder::Gap;
use jiff::Timestamp;
use journal_pod::JournalPods;
pub use logs::JOURNAL;
use multibeam_model::secrets::Redactor;
use serde_json::json;

use crate::client::Cluster;
use crate::diagnosis::doctor::some;

/// The file that says when a snapshot was taken, and what it lacks. It is written last.
pub const INDEX: &str = "meta/snapshot.json";

/// The format version of [`INDEX`].
const FORMAT: u32 = 1;

/// How long a snapshot may take.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// What a snapshot includes, and what it hides.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Where the journals of the nodes begin.
    pub since: Timestamp,
    /// The image of a privileged pod that reads the journal where the kubelet does not offer it. It needs `chroot`.
    pub journal_image: Option<String>,
    /// Secrets that are taken out wherever they are, beside the credentials of the cluster.
    pub redactor: Redactor,
}

/// Takes a snapshot into an empty directory, until `stop` is ready, and gives what it lacks.
///
/// # Errors
/// If its files cannot be written.
pub async fn take(
    cluster: &Cluster,
    directory: &Path,
    settings: &Settings,
    stop: impl Future<Output = ()>,
) -> io::Result<Vec<Gap>> {
    let redactor = settings.redactor.with(&cluster.secrets());
    let (folder, taken) = (Folder::new(directory, redactor), Timestamp::now());
    let pods = settings.journal_image.as_deref().map(|image| JournalPods::new(cluster, image));
    let work = async {
        let Some(found) = resources::save(cluster, &folder).await? else { return Ok(()) };
        logs::save_pod_logs(cluster, &folder, &found.containers).await?;
        let (nodes, since) = (&found.nodes, settings.since);
        let lacking = logs::save_nodes(cluster, &folder, nodes, since, pods.as_ref()).await?;
        if !lacking.is_empty() {
            let why = "the kubelet does not expose them (hint: --journal-pod reads them)";
            folder.lacks(format!("the journals of {}", some(&lacking)), why);
        }
        Ok::<_, io::Error>(())
    };
    let cut_short = |why: &str| {
        folder.lacks("the rest", why);
        Ok(())
    };
    let done = tokio::select! {
        done = work => done,
        () = stop => cut_short("the snapshot was interrupted"),
        () = tokio::time::sleep(SNAPSHOT_TIMEOUT) => cut_short("the snapshot took too long"),
    };
    if let Some(pods) = &pods {
        pods.remove().await;
    }
    done?;
    let gaps = folder.gaps();
    let index = json!({"format": FORMAT, "cluster": cluster.name(), "taken": taken.to_string(),
        "since": settings.since.to_string(), "missing": gaps});
    folder.json(INDEX, &index)?;
    Ok(gaps)
}

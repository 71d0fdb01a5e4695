//! `timeline.json`: the plan of a run, and when things went wrong. Only its coordinators see this.

use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use multibeam_model::timeline::Timeline;
use multibeam_proto::coordinator::v1::ReadTimelineRequest;
pub use multibeam_reader::own::timeline as read;
use multibeam_results::layout::TIMELINE;

use crate::services::served::RunClient;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::write_creating_dirs;

/// How long the other files of a run wait for this one.
const FETCH_TIMEOUT: Duration = Duration::from_secs(30);

/// Adds what the coordinator has seen to the timeline in the directory of a run. Results are complete without it, and
/// coordinators of earlier versions have none, so a failure is only logged.
pub async fn fetch(client: &RunClient, directory: &Path) {
    let result = tokio::time::timeout(FETCH_TIMEOUT, fetch_and_merge(client, directory)).await;
    if let Err(error) = result.or_fail(ErrorKind::Environment).flatten() {
        tracing::warn!(%error, "the timeline of the run cannot be fetched");
    }
}

async fn fetch_and_merge(client: &RunClient, directory: &Path) -> Result<(), Error> {
    let request = ReadTimelineRequest { run: client.run.clone() };
    let mut chunks = client.coordinator.clone().read_timeline(request).await?.into_inner();
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.message().await? {
        bytes.extend_from_slice(&chunk.data);
    }
    let fetched: Timeline = serde_json::from_slice(&bytes).or_fail(ErrorKind::Environment)?;
    if fetched == Timeline::default() {
        return Ok(());
    }
    let mut timeline = read(directory, &client.run);
    timeline.add(fetched);
    let json = serde_json::to_vec(&timeline).or_fail(ErrorKind::Environment)?;
    write_creating_dirs(&directory.join(TIMELINE), |out| Ok(out.write_all(&json)?))
}

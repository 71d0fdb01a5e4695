//! Fetches `timeline.json`: a run's planned schedule and its incidents. Only coordinators have this data.

use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use multibeam_model::timeline::Timeline;
use multibeam_proto::coordinator::v1::ReadTimelineRequest;
use multibeam_run_format::layout::TIMELINE;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::write_creating_dirs;

use crate::grpc::served::RunClient;

/// Limits how long the timeline can delay the run's other files.
const FETCH_TIMEOUT: Duration = Duration::from_secs(30);

/// Merges the coordinator's timeline into the file in the run's directory. A failure is only logged, because the
/// timeline is optional, and older coordinators have none.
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
    let mut timeline = multibeam_reader::own::read_timeline(directory, &client.run);
    timeline.add(fetched);
    let json = serde_json::to_vec(&timeline).or_fail(ErrorKind::Environment)?;
    write_creating_dirs(&directory.join(TIMELINE), |out| Ok(out.write_all(&json)?))
}

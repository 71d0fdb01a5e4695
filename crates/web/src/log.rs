//! Follows a run's log to update the log page in a browser.

use std::sync::Arc;
use std::time::Duration;

use multibeam_proto::aggregator::v1::FollowResponse;
use multibeam_runs::access::RunAccess;
use multibeam_support::error::Error;
use tokio::time::{Instant, timeout};
use tonic::Streaming;

use super::source::open_log;
use super::website::Website;
use crate::pages::log::{LogPageFilter, LogTail};

/// The page is updated when no lines have arrived for `IDLE_TIMEOUT`, or after `MAX_READ_TIME` of continuous output.
const IDLE_TIMEOUT: Duration = Duration::from_millis(200);
const MAX_READ_TIME: Duration = Duration::from_secs(5);

/// The log up to now.
pub(super) async fn read_current_log(
    website: &Arc<Website>,
    run: &str,
    filter: &LogPageFilter,
) -> Result<LogTail, Error> {
    let run = run.to_owned();
    let filter = filter.clone();
    website.run_exclusive(|website| async move { website.source.log(&run, filter).await }).await
}

/// Tracks a log that may still grow.
pub(super) struct LogFollower {
    /// The log as read earlier. The stream replays the log from the start, so this snapshot is shown until the stream
    /// has delivered more specs than the snapshot has.
    snapshot: LogTail,
    stream: Option<(LogTail, Streaming<FollowResponse>)>,
}

impl LogFollower {
    pub(super) fn new(snapshot: LogTail) -> Self {
        Self { snapshot, stream: None }
    }

    /// Reads new lines from the coordinator, and returns the most complete log. A stopped run has no coordinator, so
    /// its snapshot is returned unchanged: opening its ledger would prevent the run from being resumed.
    pub(super) async fn advance(
        &mut self,
        website: &Website,
        run: &str,
        filter: &LogPageFilter,
    ) -> Result<&LogTail, Error> {
        if self.stream.is_none()
            && let RunAccess::Service(client) | RunAccess::Running(_, client) =
                website.source.find_run(run).await?
        {
            self.stream =
                Some(open_log(&client.results, &client.run, filter.clone(), false).await?);
        }
        let started_at = Instant::now();
        while started_at.elapsed() < MAX_READ_TIME
            && let Some((tail, lines)) = self.stream.as_mut()
        {
            match timeout(IDLE_TIMEOUT, lines.message()).await {
                Ok(Ok(Some(response))) => tail.add(response.lines),
                Ok(Ok(None)) | Err(_) => break,
                Ok(Err(_)) => {
                    if tail.spec_count() > self.snapshot.spec_count() {
                        std::mem::swap(tail, &mut self.snapshot);
                    }
                    self.stream = None;
                }
            }
        }
        let newer = self.stream.as_ref().map(|(tail, _)| tail);
        Ok(newer
            .filter(|tail| tail.spec_count() > self.snapshot.spec_count())
            .unwrap_or(&self.snapshot))
    }
}

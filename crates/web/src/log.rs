//! Following the log of a run for an open page.

use std::sync::Arc;
use std::time::Duration;

use multibeam_proto::aggregator::v1::FollowResponse;
use multibeam_runner::error::Error;
use multibeam_runner::runs::access::RunAccess;
use tokio::time::{Instant, timeout};
use tonic::Streaming;

use super::site::Site;
use super::source::open_log;
use crate::pages::log::{Tail, Wanted};

/// The page is updated when no lines have come for `QUIET`, or when they have kept coming for `BUSY`.
const QUIET: Duration = Duration::from_millis(200);
const BUSY: Duration = Duration::from_secs(5);

/// The log up to now.
pub(super) async fn whole_log(site: &Arc<Site>, run: &str, wanted: &Wanted) -> Result<Tail, Error> {
    let (run, wanted) = (run.to_owned(), wanted.clone());
    site.in_turn(|site| async move { site.source.log(&run, wanted).await }).await
}

/// A log that may grow.
pub(super) struct Followed {
    /// What is known without the stream. It is shown until the stream, which starts at the beginning, has more.
    known: Tail,
    stream: Option<(Tail, Streaming<FollowResponse>)>,
}

impl Followed {
    pub(super) fn new(known: Tail) -> Self {
        Self { known, stream: None }
    }

    /// Reads what is new. It opens no ledger, so a run that was stopped can be resumed at once.
    pub(super) async fn advance(
        &mut self,
        site: &Site,
        run: &str,
        wanted: &Wanted,
    ) -> Result<&Tail, Error> {
        if self.stream.is_none()
            && let RunAccess::Service(served) | RunAccess::Running(_, served) =
                site.source.find(run).await?
        {
            self.stream =
                Some(open_log(&served.results, &served.run, wanted.clone(), false).await?);
        }
        let began = Instant::now();
        while let Some((tail, lines)) = self.stream.as_mut().filter(|_| began.elapsed() < BUSY) {
            match timeout(QUIET, lines.message()).await {
                Ok(Ok(Some(part))) => tail.add(part.lines),
                Ok(Ok(None)) | Err(_) => break,
                Ok(Err(_)) => {
                    if tail.specs() > self.known.specs() {
                        std::mem::swap(tail, &mut self.known);
                    }
                    self.stream = None;
                }
            }
        }
        let newer = self.stream.as_ref().map(|(tail, _)| tail);
        Ok(newer.filter(|tail| tail.specs() > self.known.specs()).unwrap_or(&self.known))
    }
}

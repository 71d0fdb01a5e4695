//! Downloads a file or a log from the results service. If its coordinator or aggregator fails, the download starts
//! again at another one, and leaves out what the reader already has.

use std::collections::VecDeque;
use std::error::Error as _;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt as _, StreamExt as _};
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::aggregator::v1::{Chunk, FetchRequest, FollowRequest, FollowResponse};
use multibeam_rt::backoff::{Recover as _, Recovery};
use multibeam_rt::endpoints::Endpoints;
use multibeam_text::with_hint;
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;
use tonic::Status;

/// How often a download is requested again without getting any further.
const MAX_RETRIES: u32 = 3;

/// A stream that has lasted this long counts as progress, because a followed log can be silent for long.
const STEADY_TIME: Duration = Duration::from_secs(30);

type Messages<T> = BoxStream<'static, Result<T, Status>>;
type Opener<T> = Box<dyn Fn() -> BoxFuture<'static, Result<Messages<T>, Status>> + Send>;
type Fingerprint = [u8; 32];

/// A message of a download.
pub trait Part: Send + 'static {
    /// Whether a repeated download has the same messages in the same order.
    const IS_ORDERED: bool;

    /// The SHA-256 of the content.
    fn fingerprint(&self) -> Fingerprint;
}

impl Part for Chunk {
    const IS_ORDERED: bool = true;

    fn fingerprint(&self) -> Fingerprint {
        Sha256::digest(&self.data).into()
    }
}

/// A log lists specs in the order in which its aggregator finds them final, which depends on when it looks.
impl Part for FollowResponse {
    const IS_ORDERED: bool = false;

    fn fingerprint(&self) -> Fingerprint {
        Sha256::digest(self.lines.join("\n")).into()
    }
}

/// A download in progress.
pub struct Download<T> {
    open: Opener<T>,
    /// The current stream, and when it was opened.
    stream: Option<(Messages<T>, Instant)>,
    /// The messages that the reader has.
    delivered: Vec<Fingerprint>,
    /// The delivered messages that the current stream has yet to repeat.
    repeats: VecDeque<Fingerprint>,
}

impl Download<Chunk> {
    /// The download of a file. It is requested with the first message.
    pub(super) fn of_file(results: &ResultsClient<Endpoints>, request: FetchRequest) -> Self {
        let results = results.clone();
        Self::new(Box::new(move || {
            let mut results = results.clone();
            let request = request.clone();
            async move { Ok(results.fetch(request).await?.into_inner().boxed()) }.boxed()
        }))
    }
}

impl Download<FollowResponse> {
    /// Requests a log.
    ///
    /// # Errors
    /// When the request is refused.
    pub async fn of_log(
        results: &ResultsClient<Endpoints>,
        request: FollowRequest,
    ) -> Result<Self, Status> {
        let results = results.clone();
        let mut download = Self::new(Box::new(move || {
            let mut results = results.clone();
            let request = request.clone();
            async move { Ok(results.follow(request).await?.into_inner().boxed()) }.boxed()
        }));
        download.stream = Some(((download.open)().await?, Instant::now()));
        Ok(download)
    }
}

impl<T: Part> Download<T> {
    fn new(open: Opener<T>) -> Self {
        Self { open, stream: None, delivered: Vec::new(), repeats: VecDeque::new() }
    }

    /// The next message; `None` at the end.
    ///
    /// # Errors
    /// When no server continues the download, or a file has changed since its first part was delivered.
    pub async fn message(&mut self) -> Result<Option<T>, Status> {
        let mut retries = 0;
        let mut reason: Option<Status> = None;
        loop {
            let error = match self.next_new_message().await {
                Ok(message) => return Ok(message),
                Err(error) => error,
            };
            let opened_at = self.stream.take().map(|(_, opened_at)| opened_at);
            if opened_at.is_some_and(|at| at.elapsed() >= STEADY_TIME) {
                retries = 0;
                reason = None;
            }
            // A request that fails has already been to every server.
            let is_final = opened_at.is_none()
                || error.recovery() == Recovery::GiveUp
                || retries == MAX_RETRIES;
            // A server's own explanation says more than a failed connection to another server.
            let best = reason.take().filter(|earlier| earlier.source().is_none()).unwrap_or(error);
            if is_final {
                return Err(best);
            }
            retries += 1;
            reason = Some(best);
        }
    }

    async fn next_new_message(&mut self) -> Result<Option<T>, Status> {
        let (stream, _) = match &mut self.stream {
            Some(stream) => stream,
            none => {
                self.repeats = self.delivered.iter().copied().collect();
                none.insert(((self.open)().await?, Instant::now()))
            }
        };
        loop {
            let message = stream.next().await.transpose()?;
            let fingerprint = message.as_ref().map(Part::fingerprint);
            let position = self.repeats.iter().position(|known| Some(*known) == fingerprint);
            if T::IS_ORDERED && !self.repeats.is_empty() && position != Some(0) {
                return Err(Status::data_loss(with_hint(
                    "the download was interrupted, and the file has changed since",
                    "try again",
                )));
            }
            match position {
                Some(position) => drop(self.repeats.remove(position)),
                None => {
                    self.delivered.extend(fingerprint);
                    return Ok(message);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    /// Downloads from servers that each send some characters as messages. At `!` a server fails.
    async fn download<T: Part>(
        servers: &[&'static str],
        part: fn(char) -> T,
    ) -> Result<Vec<T>, Status> {
        let servers = Mutex::new(VecDeque::from(servers.to_vec()));
        let mut download = Download::new(Box::new(move || {
            let script = servers.lock().unwrap().pop_front().unwrap_or("!").chars();
            let message =
                move |c| if c == '!' { Err(Status::unavailable("failed")) } else { Ok(part(c)) };
            std::future::ready(Ok(futures::stream::iter(script.map(message)).boxed())).boxed()
        }));
        let mut parts = Vec::new();
        while let Some(part) = download.message().await? {
            parts.push(part);
        }
        Ok(parts)
    }

    fn chunk(c: char) -> Chunk {
        Chunk { data: c.to_string().into() }
    }

    fn spec(c: char) -> FollowResponse {
        FollowResponse { lines: vec![c.into()] }
    }

    #[tokio::test]
    async fn a_file_continues_where_it_was_interrupted() {
        let chunks = download(&["!", "aa!", "!", "a!", "aab!", "!", "aabc"], chunk).await;
        assert_eq!(chunks.unwrap(), ['a', 'a', 'b', 'c'].map(chunk));
    }

    #[tokio::test]
    async fn two_versions_of_a_file_are_never_joined() {
        for changed in ["axc", "bac", "a"] {
            assert!(download(&["ab!", changed, "abc"], chunk).await.is_err(), "{changed}");
        }
    }

    #[tokio::test]
    async fn a_log_has_each_spec_once_even_if_the_order_differs() {
        let specs = download(&["baa!", "acaba"], spec).await;
        assert_eq!(specs.unwrap(), ['b', 'a', 'a', 'c', 'a'].map(spec));
    }

    #[tokio::test]
    async fn a_download_that_gets_no_further_fails() {
        let error = download(&["a!", "a!", "a!", "a!", "ab"], chunk).await.unwrap_err();
        assert_eq!(error.message(), "failed");
    }
}

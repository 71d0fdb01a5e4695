//! Several servers that can replace each other: one is used until it fails, then the next one.
//!
//! Nothing is retried here. A failed call returns its error to the caller, who knows whether it is safe to
//! repeat ([`crate::backoff::retry`]), and the next call goes to the next server.
//!
//! One address may stand for several servers, like that of a Kubernetes Service. A connection stays with the
//! server that it reached, so after a failure the next call makes a new connection.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use http::{HeaderMap, Request, Response};
use tonic::body::Body;
use tonic::transport::Channel;
use tower::Service;

/// In responses: the URL of a server that can answer the same call without forwarding it.
const BETTER: &str = "multibeam-leader";

/// Makes a channel that connects when it is first used.
pub type Dial = Arc<dyn Fn() -> Channel + Send + Sync>;

/// A client's channels to several servers, one of which is used. Clones share the choice.
#[derive(Clone)]
pub struct Endpoints {
    servers: Arc<[Server]>,
    current: Arc<AtomicUsize>,
    /// Chosen when the service was ready, for the next call.
    ready: Option<(Used, Channel)>,
}

/// One address.
struct Server {
    url: String,
    /// The server's channel, and how many channels it has had before.
    channel: Mutex<(u64, Channel)>,
    dial: Option<Dial>,
}

/// A server, and which of its channels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Used {
    place: usize,
    channel: u64,
}

// === impl Server ===

impl Server {
    fn channel(&self) -> (u64, Channel) {
        self.channel.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Makes the next call use a new connection, unless somebody else has already done so. Calls in progress
    /// keep theirs.
    fn redial(&self, failed: u64) {
        let Some(dial) = &self.dial else { return };
        let mut channel = self.channel.lock().unwrap_or_else(PoisonError::into_inner);
        if channel.0 == failed {
            *channel = (failed + 1, dial());
        }
    }
}

// === impl Endpoints ===

impl Endpoints {
    /// The servers by their URLs, in the order in which they are tried.
    ///
    /// # Panics
    /// Without any.
    #[must_use]
    pub fn new(servers: impl IntoIterator<Item = (String, Channel)>) -> Self {
        Self::from_servers(servers.into_iter().map(|(url, channel)| (url, channel, None)))
    }

    /// Creates endpoints from addresses that may stand for several servers each.
    ///
    /// # Panics
    /// Without any.
    #[must_use]
    pub fn dialling(servers: impl IntoIterator<Item = (String, Dial)>) -> Self {
        Self::from_servers(servers.into_iter().map(|(url, dial)| (url, dial(), Some(dial))))
    }

    fn from_servers(servers: impl Iterator<Item = (String, Channel, Option<Dial>)>) -> Self {
        let server = |(url, channel, dial)| Server { url, channel: Mutex::new((0, channel)), dial };
        let servers: Arc<[_]> = servers.map(server).collect();
        assert!(!servers.is_empty(), "a client needs at least one server");
        Self { servers, current: Arc::default(), ready: None }
    }

    /// The URL of the server in use; empty for one without a URL.
    #[must_use]
    pub fn current(&self) -> &str {
        self.servers.get(self.current.load(Ordering::Relaxed)).map_or("", |server| &server.url)
    }

    /// Switches to the next server, because the current one is of no use to the caller. For streams, which
    /// end without an error.
    pub fn next(&self) {
        self.leave(self.take().0);
    }

    /// The server in use, and its channel.
    fn take(&self) -> (Used, Channel) {
        let place = self.current.load(Ordering::Relaxed);
        let (number, channel) = self.servers[place].channel();
        (Used { place, channel: number }, channel)
    }

    /// Switches to the next server, unless somebody else has already done so.
    fn leave(&self, used: Used) {
        let failed = used.place;
        self.servers[failed].redial(used.channel);
        let next = (failed + 1) % self.servers.len();
        let moved =
            self.current.compare_exchange(failed, next, Ordering::Relaxed, Ordering::Relaxed);
        if moved.is_ok() && next != failed {
            tracing::debug!(
                from = self.servers[failed].url,
                to = self.servers[next].url,
                "trying another server"
            );
        }
    }

    /// Reads in the headers of a response which server to use next.
    fn learn(&self, used: Used, headers: &HeaderMap) {
        let better = headers.get(BETTER).and_then(|url| url.to_str().ok());
        let place = better.and_then(|url| self.servers.iter().position(|server| server.url == url));
        let unavailable = tonic::Code::Unavailable as i32;
        let status = headers.get("grpc-status").and_then(|status| status.to_str().ok());
        match place {
            Some(place) => {
                let (from, to) = (used.place, place);
                let _ =
                    self.current.compare_exchange(from, to, Ordering::Relaxed, Ordering::Relaxed);
            }
            None if status == Some(unavailable.to_string().as_str()) => self.leave(used),
            None => {}
        }
    }
}

impl From<Channel> for Endpoints {
    fn from(channel: Channel) -> Self {
        Self::new([(String::new(), channel)])
    }
}

impl fmt::Debug for Endpoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoints").field("current", &self.current()).finish_non_exhaustive()
    }
}

impl Service<Request<Body>> for Endpoints {
    type Response = Response<Body>;
    type Error = tonic::transport::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        let current = self.take();
        if self.ready.as_ref().is_none_or(|(used, _)| *used != current.0) {
            self.ready = Some(current);
        }
        let Some((used, channel)) = &mut self.ready else { return Poll::Pending };
        let (used, ready) = (*used, channel.poll_ready(cx));
        if let Poll::Ready(Err(_)) = ready {
            self.ready = None;
            self.leave(used);
        }
        ready
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let (used, mut channel) = self.ready.take().unwrap_or_else(|| self.take());
        let this = self.clone();
        Box::pin(async move {
            let answer = channel.call(request).await;
            match &answer {
                Ok(answer) => this.learn(used, answer.headers()),
                Err(_) => this.leave(used),
            }
            answer
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn three() -> Endpoints {
        let channel = |port: u16| {
            let url = format!("http://127.0.0.1:{port}");
            let endpoint = tonic::transport::Endpoint::from_shared(url.clone()).unwrap();
            (url, endpoint.connect_lazy())
        };
        Endpoints::new([channel(1), channel(2), channel(3)])
    }

    #[tokio::test]
    async fn a_server_that_does_not_answer_is_replaced_by_the_next_one() {
        let mut endpoints = three();
        for expected in ["http://127.0.0.1:2", "http://127.0.0.1:3", "http://127.0.0.1:1"] {
            let ready = std::future::poll_fn(|cx| endpoints.poll_ready(cx)).await;
            let answer = match ready {
                Ok(()) => endpoints.call(Request::new(Body::empty())).await.map(drop),
                Err(error) => Err(error),
            };
            assert!(answer.is_err(), "nothing listens there");
            assert_eq!(endpoints.current(), expected);
        }
    }

    #[tokio::test]
    async fn responses_say_which_server_is_next() {
        let endpoints = three();
        let header = |key: &'static str, value: &'static str| {
            HeaderMap::from_iter([(http::HeaderName::from_static(key), value.parse().unwrap())])
        };
        let used = |place| Used { place, channel: 0 };
        endpoints.learn(used(0), &header(BETTER, "http://127.0.0.1:3"));
        assert_eq!(endpoints.current(), "http://127.0.0.1:3");
        endpoints.learn(used(2), &header(BETTER, "http://elsewhere"));
        assert_eq!(endpoints.current(), "http://127.0.0.1:3");
        endpoints.learn(used(2), &header("grpc-status", "14"));
        assert_eq!(endpoints.current(), "http://127.0.0.1:1");
        endpoints.learn(used(2), &header("grpc-status", "14"));
        assert_eq!(endpoints.current(), "http://127.0.0.1:1", "somebody was faster");
    }

    #[tokio::test]
    async fn after_a_failure_there_is_a_new_connection() {
        let dialled = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&dialled);
        let dial: Dial = Arc::new(move || {
            count.fetch_add(1, Ordering::Relaxed);
            tonic::transport::Endpoint::from_static("http://127.0.0.1:1").connect_lazy()
        });
        let endpoints = Endpoints::dialling([("http://127.0.0.1:1".to_owned(), dial)]);
        let (first, _) = endpoints.take();
        endpoints.next();
        let (second, _) = endpoints.take();
        assert_ne!(first, second);
        endpoints.leave(first);
        assert_eq!(endpoints.take().0, second, "somebody was faster");
        assert_eq!(dialled.load(Ordering::Relaxed), 2);
    }
}

//! Client-side failover between interchangeable gRPC servers: one is used until it fails, then the next.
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

/// The response header in which a server that had to forward a call gives the leader's URL, so that the client can call
/// the leader directly.
const LEADER_HEADER: &str = "multibeam-leader";

/// Makes a channel that connects when it is first used.
pub type Dial = Arc<dyn Fn() -> Channel + Send + Sync>;

/// A client's channels to several servers, of which one is in use at a time. A failover applies to all clones.
#[derive(Clone)]
pub struct Endpoints {
    servers: Arc<[Server]>,
    current: Arc<AtomicUsize>,
    /// The channel that `poll_ready` chose for the next call.
    ready: Option<(ChannelId, Channel)>,
}

/// One server address, and the channel to it.
struct Server {
    url: String,
    /// The server's channel, and its generation, which each redial increments.
    channel: Mutex<(u64, Channel)>,
    dial: Option<Dial>,
}

/// Identifies one generation of one server's channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ChannelId {
    server_index: usize,
    generation: u64,
}

// === impl Server ===

impl Server {
    fn channel(&self) -> (u64, Channel) {
        self.channel.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Makes the next call use a new connection, unless another caller has already redialled. Calls in progress keep
    /// their connection.
    fn redial(&self, failed_generation: u64) {
        let Some(dial) = &self.dial else { return };
        let mut channel = self.channel.lock().unwrap_or_else(PoisonError::into_inner);
        if channel.0 == failed_generation {
            *channel = (failed_generation + 1, dial());
        }
    }
}

// === impl Endpoints ===

impl Endpoints {
    /// The servers by their URLs, in the order in which they are tried.
    ///
    /// # Panics
    /// If `servers` is empty.
    #[must_use]
    pub fn new(servers: impl IntoIterator<Item = (String, Channel)>) -> Self {
        Self::from_servers(servers.into_iter().map(|(url, channel)| (url, channel, None)))
    }

    /// Like [`Self::new`], but makes a new connection after each failure. Use this for load-balanced addresses, where a
    /// new connection may reach another server.
    ///
    /// # Panics
    /// If `servers` is empty.
    #[must_use]
    #[doc(hidden)]
    pub fn from_dialers(servers: impl IntoIterator<Item = (String, Dial)>) -> Self {
        Self::from_servers(servers.into_iter().map(|(url, dial)| (url, dial(), Some(dial))))
    }

    fn from_servers(servers: impl Iterator<Item = (String, Channel, Option<Dial>)>) -> Self {
        let server = |(url, channel, dial)| Server { url, channel: Mutex::new((0, channel)), dial };
        let servers: Arc<[_]> = servers.map(server).collect();
        assert!(!servers.is_empty(), "a client needs at least one server");
        Self { servers, current: Arc::default(), ready: None }
    }

    /// The URL of the server in use; empty if these endpoints were made from a bare [`Channel`].
    #[must_use]
    #[doc(hidden)]
    pub fn current_url(&self) -> &str {
        self.servers.get(self.current.load(Ordering::Relaxed)).map_or("", |server| &server.url)
    }

    /// Switches to the next server. Callers need this for streams, whose end does not trigger a failover.
    #[doc(hidden)]
    pub fn switch_to_next(&self) {
        self.fail_over(self.current_channel().0);
    }

    /// The server in use, and its channel.
    fn current_channel(&self) -> (ChannelId, Channel) {
        let server_index = self.current.load(Ordering::Relaxed);
        let (generation, channel) = self.servers[server_index].channel();
        (ChannelId { server_index, generation }, channel)
    }

    /// Switches to the next server, unless another caller has already done so.
    fn fail_over(&self, channel_id: ChannelId) {
        let failed = channel_id.server_index;
        self.servers[failed].redial(channel_id.generation);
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

    /// Switches servers if a response names a leader, or has the status `UNAVAILABLE`.
    fn follow_response(&self, channel_id: ChannelId, headers: &HeaderMap) {
        let leader = headers.get(LEADER_HEADER).and_then(|url| url.to_str().ok());
        let server_index =
            leader.and_then(|url| self.servers.iter().position(|server| server.url == url));
        let unavailable = tonic::Code::Unavailable as i32;
        let status = headers.get("grpc-status").and_then(|status| status.to_str().ok());
        match server_index {
            Some(server_index) => {
                let (from, to) = (channel_id.server_index, server_index);
                let _ =
                    self.current.compare_exchange(from, to, Ordering::Relaxed, Ordering::Relaxed);
            }
            None if status == Some(unavailable.to_string().as_str()) => self.fail_over(channel_id),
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
        f.debug_struct("Endpoints").field("current", &self.current_url()).finish_non_exhaustive()
    }
}

impl Service<Request<Body>> for Endpoints {
    type Response = Response<Body>;
    type Error = tonic::transport::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        let current = self.current_channel();
        if self.ready.as_ref().is_none_or(|(channel_id, _)| *channel_id != current.0) {
            self.ready = Some(current);
        }
        let Some((channel_id, channel)) = &mut self.ready else { return Poll::Pending };
        let (channel_id, ready) = (*channel_id, channel.poll_ready(cx));
        if let Poll::Ready(Err(_)) = ready {
            self.ready = None;
            self.fail_over(channel_id);
        }
        ready
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let (channel_id, mut channel) = self.ready.take().unwrap_or_else(|| self.current_channel());
        let this = self.clone();
        Box::pin(async move {
            let response = channel.call(request).await;
            match &response {
                Ok(response) => this.follow_response(channel_id, response.headers()),
                Err(_) => this.fail_over(channel_id),
            }
            response
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn three_endpoints() -> Endpoints {
        let channel = |port: u16| {
            let url = format!("http://127.0.0.1:{port}");
            let endpoint = tonic::transport::Endpoint::from_shared(url.clone()).unwrap();
            (url, endpoint.connect_lazy())
        };
        Endpoints::new([channel(1), channel(2), channel(3)])
    }

    #[tokio::test]
    async fn a_server_that_does_not_answer_is_replaced_by_the_next_one() {
        let mut endpoints = three_endpoints();
        for expected in ["http://127.0.0.1:2", "http://127.0.0.1:3", "http://127.0.0.1:1"] {
            let ready = std::future::poll_fn(|cx| endpoints.poll_ready(cx)).await;
            let response = match ready {
                Ok(()) => endpoints.call(Request::new(Body::empty())).await.map(drop),
                Err(error) => Err(error),
            };
            assert!(response.is_err(), "nothing listens there");
            assert_eq!(endpoints.current_url(), expected);
        }
    }

    #[tokio::test]
    async fn responses_say_which_server_is_next() {
        let endpoints = three_endpoints();
        let header = |key: &'static str, value: &'static str| {
            HeaderMap::from_iter([(http::HeaderName::from_static(key), value.parse().unwrap())])
        };
        let channel_id = |server_index| ChannelId { server_index, generation: 0 };
        endpoints.follow_response(channel_id(0), &header(LEADER_HEADER, "http://127.0.0.1:3"));
        assert_eq!(endpoints.current_url(), "http://127.0.0.1:3");
        endpoints.follow_response(channel_id(2), &header(LEADER_HEADER, "http://elsewhere"));
        assert_eq!(endpoints.current_url(), "http://127.0.0.1:3");
        endpoints.follow_response(channel_id(2), &header("grpc-status", "14"));
        assert_eq!(endpoints.current_url(), "http://127.0.0.1:1");
        endpoints.follow_response(channel_id(2), &header("grpc-status", "14"));
        assert_eq!(endpoints.current_url(), "http://127.0.0.1:1", "somebody was faster");
    }

    #[tokio::test]
    async fn after_a_failure_there_is_a_new_connection() {
        let dialled = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&dialled);
        let dial: Dial = Arc::new(move || {
            count.fetch_add(1, Ordering::Relaxed);
            tonic::transport::Endpoint::from_static("http://127.0.0.1:1").connect_lazy()
        });
        let endpoints = Endpoints::from_dialers([("http://127.0.0.1:1".to_owned(), dial)]);
        let (first, _) = endpoints.current_channel();
        endpoints.switch_to_next();
        let (second, _) = endpoints.current_channel();
        assert_ne!(first, second);
        endpoints.fail_over(first);
        assert_eq!(endpoints.current_channel().0, second, "somebody was faster");
        assert_eq!(dialled.load(Ordering::Relaxed), 2);
    }
}

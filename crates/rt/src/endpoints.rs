//! Client-side failover between interchangeable gRPC servers: one is used until it fails, then the next.
//!
//! A failed call returns its error, and the next call goes to the next server. Only the caller knows which calls are safe
//! to repeat. It uses [`crate::replicas`] if any server can answer them, and [`Takeover`] if only the active one can.
//!
//! One address may stand for several servers, like that of a Kubernetes Service. A connection stays with the
//! server that it reached, so after a failure the next call makes a new connection.

mod takeover;

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use http::{HeaderMap, Request, Response};
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::body::Body;
use tonic::transport::Channel;
use tower::Service;
use tower::util::BoxCloneSyncService;

pub use self::takeover::Takeover;
use crate::position::{MISMATCH_HEADER, Position, Tracker};

/// The response header in which a server that had to forward a call gives the leader's URL, so that the client can call
/// the leader directly.
const LEADER_HEADER: &str = "multibeam-leader";

/// How long a leader that this client could not reach is called only through the other servers.
const DETOUR_TIME: Duration = Duration::from_secs(30);

/// Makes a channel that connects when it is first used.
pub type Dial = Arc<dyn Fn() -> Channel + Send + Sync>;

/// What carries calls to one server: a [`Channel`], or the server's own routes ([`crate::memory::direct`]).
pub(crate) type Transport =
    BoxCloneSyncService<Request<Body>, Response<Body>, tonic::transport::Error>;

/// A client's channels to several servers, of which one is in use at a time. A failover applies to all clones.
#[derive(Clone)]
pub struct Endpoints {
    servers: Arc<[Server]>,
    current: Arc<AtomicUsize>,
    /// The server that gets all calls of this clone, whichever one is in use.
    pinned: Option<usize>,
    takeover: Option<&'static Takeover>,
    /// What is known of the servers' ledger, if requests depend on it.
    pub(crate) tracker: Option<Arc<watch::Sender<Tracker>>>,
    /// The channel that `poll_ready` chose for the next call.
    ready: Option<(ChannelId, Transport)>,
}

/// One server address, and the channel to it.
struct Server {
    url: String,
    /// The server's channel, and its generation, which each redial increments.
    channel: Mutex<(u64, Transport)>,
    dial: Option<Dial>,
    /// When the server last failed to answer, unless it has answered since. Shared by all connections to it.
    unreachable_at: Arc<Mutex<Option<Instant>>>,
}

/// Identifies one generation of one server's channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ChannelId {
    server_index: usize,
    generation: u64,
}

impl Server {
    fn channel(&self) -> (u64, Transport) {
        self.channel.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_reachable(&self, is_reachable: bool) {
        *self.unreachable_at.lock().unwrap_or_else(PoisonError::into_inner) =
            (!is_reachable).then(Instant::now);
    }

    fn was_recently_unreachable(&self) -> bool {
        let at = *self.unreachable_at.lock().unwrap_or_else(PoisonError::into_inner);
        at.is_some_and(|at| at.elapsed() < DETOUR_TIME)
    }

    /// Makes the next call use a new connection, unless another caller has already redialled. Calls in progress keep
    /// their connection.
    fn redial(&self, failed_generation: u64) {
        let Some(dial) = &self.dial else { return };
        let mut channel = self.channel.lock().unwrap_or_else(PoisonError::into_inner);
        if channel.0 == failed_generation {
            *channel = (failed_generation + 1, Transport::new(dial()));
        }
    }
}

impl Endpoints {
    /// The servers by their URLs, in the order in which they are tried.
    ///
    /// # Panics
    /// If `servers` is empty.
    pub fn new(servers: impl IntoIterator<Item = (String, Channel)>) -> Self {
        Self::from_servers(
            servers.into_iter().map(|(url, channel)| (url, Transport::new(channel), None)),
        )
    }

    /// Like [`Self::new`], but makes a new connection after each failure. Use this for load-balanced addresses, where a
    /// new connection may reach another server.
    ///
    /// # Panics
    /// If `servers` is empty.
    pub fn from_dialers(servers: impl IntoIterator<Item = (String, Dial)>) -> Self {
        Self::from_servers(
            servers.into_iter().map(|(url, dial)| (url, Transport::new(dial()), Some(dial))),
        )
    }

    /// One server without a URL.
    pub(crate) fn from_transport(transport: Transport) -> Self {
        Self::from_servers(std::iter::once((String::new(), transport, None)))
    }

    fn from_servers(servers: impl Iterator<Item = (String, Transport, Option<Dial>)>) -> Self {
        let server = |(url, channel, dial)| Server {
            url,
            channel: Mutex::new((0, channel)),
            dial,
            unreachable_at: Arc::default(),
        };
        let servers: Arc<[_]> = servers.map(server).collect();
        assert!(!servers.is_empty(), "a client needs at least one server");
        Self {
            servers,
            current: Arc::default(),
            pinned: None,
            takeover: None,
            tracker: None,
            ready: None,
        }
    }

    /// The same servers, over new connections. A stream that nobody reads, or a large one, delays all other calls on
    /// its connection. Both clients still switch servers together.
    pub fn with_own_connections(&self) -> Self {
        let reconnect = |server: &Server| Server {
            url: server.url.clone(),
            channel: Mutex::new((
                0,
                server
                    .dial
                    .as_ref()
                    .map_or_else(|| server.channel().1, |dial| Transport::new(dial())),
            )),
            dial: server.dial.clone(),
            unreachable_at: Arc::clone(&server.unreachable_at),
        };
        Self { servers: self.servers.iter().map(reconnect).collect(), ready: None, ..self.clone() }
    }

    /// Makes the next calls use new connections. Behind one address, those may reach another server.
    pub fn reconnect(&self) {
        self.servers.iter().for_each(|server| server.redial(server.channel().0));
    }

    /// A client for each server, which calls only that one.
    pub fn each_server(&self) -> impl Iterator<Item = Self> {
        (0..self.servers.len()).map(|index| self.pinned_to(index))
    }

    /// A client that calls only the server that is in use now.
    pub fn current_server(&self) -> Self {
        self.pinned_to(self.current_index())
    }

    /// Makes calls wait for a takeover, except those to one particular server.
    #[must_use]
    pub fn with_takeover(self, takeover: &'static Takeover) -> Self {
        Self { takeover: Some(takeover), ..self }
    }

    /// Makes each call depend on all that the servers' ledger has confirmed to this client. The owner has to run
    /// [`crate::replicas::Replicas::monitor`], and to start again after a [`crate::position::LedgerChange`].
    #[must_use]
    pub fn tracking_ledger(self) -> Self {
        let tracker = Tracker::new(self.servers.iter().map(|server| server.url.clone()));
        Self { tracker: Some(Arc::new(watch::Sender::new(tracker))), ..self }
    }

    pub(crate) fn pinned_to(&self, server_index: usize) -> Self {
        Self { pinned: Some(server_index), takeover: None, ready: None, ..self.clone() }
    }

    /// The indexes of all servers, starting with the one in use.
    pub(crate) fn indexes_from_current(&self) -> impl Iterator<Item = usize> + use<> {
        let current = self.current_index();
        let count = self.servers.len();
        (0..count).map(move |offset| (current + offset) % count)
    }

    /// The URL of the server in use; empty if these endpoints were made from a bare [`Channel`].
    pub fn current_url(&self) -> &str {
        &self.servers[self.current_index()].url
    }

    /// Switches to the next server. Callers need this for streams, whose end does not trigger a failover.
    pub fn switch_to_next(&self) {
        self.on_unreachable(self.current_channel().0);
    }

    /// Like [`Self::switch_to_next`], but keeps the connection, for a server that is slow or has failed one call.
    pub fn avoid_current(&self) {
        let server_index = self.current_index();
        self.servers[server_index].set_reachable(false);
        self.leave(server_index);
    }

    fn current_index(&self) -> usize {
        self.pinned.unwrap_or_else(|| self.current.load(Ordering::Relaxed))
    }

    /// The server in use, and its channel.
    fn current_channel(&self) -> (ChannelId, Transport) {
        let server_index = self.current_index();
        let (generation, channel) = self.servers[server_index].channel();
        (ChannelId { server_index, generation }, channel)
    }

    fn on_unreachable(&self, channel_id: ChannelId) {
        self.servers[channel_id.server_index].set_reachable(false);
        self.fail_over(channel_id);
    }

    fn fail_over(&self, channel_id: ChannelId) {
        self.servers[channel_id.server_index].redial(channel_id.generation);
        self.leave(channel_id.server_index);
    }

    /// Switches to the next server, unless another caller has already done so.
    fn leave(&self, failed: usize) {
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

    /// Switches servers if a response names a leader that this client can reach, or has the status `UNAVAILABLE`.
    fn follow_response(&self, channel_id: ChannelId, headers: &HeaderMap) {
        self.servers[channel_id.server_index].set_reachable(true);
        let leader = headers.get(LEADER_HEADER).and_then(|url| url.to_str().ok());
        let is_usable_leader = |server: &Server| {
            leader == Some(server.url.as_str()) && !server.was_recently_unreachable()
        };
        match self.servers.iter().position(is_usable_leader) {
            Some(server_index) => {
                let from = channel_id.server_index;
                let to = server_index;
                let _ =
                    self.current.compare_exchange(from, to, Ordering::Relaxed, Ordering::Relaxed);
            }
            None if is_unavailable(headers) => self.fail_over(channel_id),
            None => {}
        }
    }
}

/// Whether a response with these headers has the status `UNAVAILABLE`.
fn is_unavailable(headers: &HeaderMap) -> bool {
    let status = headers.get("grpc-status");
    status.is_some_and(|status| {
        tonic::Code::from_bytes(status.as_bytes()) == tonic::Code::Unavailable
    })
}

impl From<Channel> for Endpoints {
    fn from(channel: Channel) -> Self {
        Self::from_transport(Transport::new(channel))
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
        let channel_id = *channel_id;
        let ready = channel.poll_ready(cx);
        if let Poll::Ready(Err(_)) = ready {
            self.ready = None;
            self.on_unreachable(channel_id);
        }
        ready
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if let Some(takeover) = self.takeover.filter(|takeover| takeover.applies_to(&request)) {
            self.ready = None;
            return Box::pin(takeover.call(self.clone(), request));
        }
        let (channel_id, mut channel) = self.ready.take().unwrap_or_else(|| self.current_channel());
        let this = self.clone();
        let basis = self.tracker.as_ref().map(|tracker| tracker.borrow().basis());
        if let Some(basis) = &basis {
            basis.confirmed.write(request.headers_mut());
        }
        Box::pin(async move {
            let response = channel.call(request).await;
            if let (Some(tracker), Some(basis), Ok(response)) = (&this.tracker, basis, &response)
                && let Some(found) = Position::read(response.headers())
            {
                let is_mismatch = response.headers().contains_key(MISMATCH_HEADER);
                tracker.send_if_modified(|tracker| {
                    tracker.on_answer(channel_id.server_index, basis, found, is_mismatch);
                    is_mismatch
                });
            }
            match &response {
                Ok(response) => this.follow_response(channel_id, response.headers()),
                Err(_) => this.on_unreachable(channel_id),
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

    #[tokio::test(start_paused = true)]
    async fn a_leader_that_cannot_be_reached_is_called_through_a_follower_for_a_while() {
        let endpoints = three_endpoints();
        let leader =
            (http::HeaderName::from_static(LEADER_HEADER), "http://127.0.0.1:1".parse().unwrap());
        let (forwarded, follower) =
            (HeaderMap::from_iter([leader]), ChannelId { server_index: 1, generation: 0 });
        endpoints.avoid_current();
        endpoints.follow_response(follower, &forwarded);
        assert_eq!(endpoints.current_url(), "http://127.0.0.1:2");
        tokio::time::advance(DETOUR_TIME).await;
        endpoints.follow_response(follower, &forwarded);
        assert_eq!(endpoints.current_url(), "http://127.0.0.1:1");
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

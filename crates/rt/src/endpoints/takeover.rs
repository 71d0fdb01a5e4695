//! Repeats a call whose server fails, until a standby has taken over.

use std::time::Duration;

use http::{HeaderMap, Request, Response};
use http_body_util::{BodyExt as _, Full};
use tokio::time::Instant;
use tonic::body::Body;
use tower::ServiceExt as _;

use super::{Endpoints, is_unavailable};

/// The pause after each server was asked.
const ROUND_PAUSE: Duration = Duration::from_millis(500);

/// How many servers are asked at least. Behind one address, a second call may reach another one.
const MIN_CALLS: usize = 2;

/// How calls survive a takeover, for a service with one active server and its standbys.
#[derive(Debug)]
pub struct Takeover {
    /// Whether the method at this path is safe to repeat. Its request must not be a stream.
    pub is_repeatable: fn(&str) -> bool,
    /// Whether the refusal with these headers is from a standby that is able to take over.
    pub is_ready_standby: fn(&HeaderMap) -> bool,
    /// How long to wait for a standby to become active.
    pub timeout: Duration,
}

impl Takeover {
    pub(super) fn applies_to(&self, request: &Request<Body>) -> bool {
        (self.is_repeatable)(request.uri().path())
    }

    /// Returns the first answer other than `UNAVAILABLE`. Fails when no server is left that could take over, with the
    /// first reason that a server has given.
    pub(super) async fn call(
        &self,
        endpoints: Endpoints,
        request: Request<Body>,
    ) -> Result<Response<Body>, tonic::transport::Error> {
        let (head, body) = request.into_parts();
        let body = match body.collect().await {
            Ok(body) => body.to_bytes(),
            Err(status) => return Ok(status.into_http()),
        };
        let deadline = Instant::now() + self.timeout;
        let servers = endpoints.servers.len();
        let mut calls = 0;
        let mut calls_without_standby = 0;
        let mut first_refusal = None;
        loop {
            let request = Request::from_parts(head.clone(), Body::new(Full::new(body.clone())));
            let result = endpoints.current_server().oneshot(request).await;
            calls += 1;
            calls_without_standby += 1;
            match &result {
                Ok(response) if !is_unavailable(response.headers()) => return result,
                Ok(response) if (self.is_ready_standby)(response.headers()) => {
                    calls_without_standby = 0
                }
                _ => {}
            }
            if calls_without_standby >= servers.max(MIN_CALLS) || Instant::now() >= deadline {
                return first_refusal.map_or(result, Ok);
            }
            if first_refusal.is_none() && calls_without_standby > 0 {
                first_refusal = result.ok();
            } else {
                drop(result);
            }
            if calls % servers == 0 {
                tokio::time::sleep(ROUND_PAUSE).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
    use multibeam_proto::aggregator::v1::{ProposeRequest, ReportRequest};
    use tonic::Status;
    use tonic::service::InterceptorLayer;

    use super::*;
    use crate::memory;
    use crate::tasks::TaskGroup;
    use crate::tests::echo::{Echo, rules};

    static TAKEOVER: Takeover = Takeover {
        is_repeatable: |path| path.ends_with("/Propose"),
        is_ready_standby: |headers| headers.contains_key("standby"),
        timeout: Duration::from_secs(60),
    };

    /// A client of a server that has exited, and of a standby that is active once `is_active` is set.
    fn client(tasks: &TaskGroup, is_active: Arc<AtomicBool>) -> LedgerClient<Endpoints> {
        let refuse_on_standby = move |request| {
            let mut status = Status::unavailable("on standby");
            status.metadata_mut().insert("standby", 1.into());
            if is_active.load(Ordering::Relaxed) { Ok(request) } else { Err(status) }
        };
        let ((exited, _), (standby, incoming)) = (memory::duplex(), memory::duplex());
        let mut server =
            memory::server().layer(InterceptorLayer::new(refuse_on_standby)).layer(rules());
        let served = server.add_service(Echo::default().server()).serve_with_incoming(incoming);
        tasks.spawner().spawn("standby", async move { served.await.unwrap() });
        let servers = [("a".to_owned(), exited.channel()), ("b".to_owned(), standby.channel())];
        LedgerClient::new(Endpoints::new(servers).with_takeover(&TAKEOVER))
    }

    #[tokio::test(start_paused = true)]
    async fn a_repeatable_call_waits_for_the_standby_for_a_limited_time() {
        let (tasks, is_active) = (TaskGroup::new(), Arc::new(AtomicBool::new(false)));
        let (mut client, started) = (client(&tasks, Arc::clone(&is_active)), Instant::now());
        client.report(ReportRequest::default()).await.unwrap_err();
        assert_eq!(started.elapsed(), Duration::ZERO, "other calls are not repeated");
        client.propose(ProposeRequest::default()).await.unwrap_err();
        assert_eq!(started.elapsed().as_secs(), TAKEOVER.timeout.as_secs());

        let take_over = async {
            tokio::time::sleep(Duration::from_secs(15)).await;
            is_active.store(true, Ordering::Relaxed);
        };
        let commands = vec![b"command".to_vec().into()];
        let (answer, ()) =
            tokio::join!(client.propose(ProposeRequest { commands: commands.clone() }), take_over);
        assert_eq!(answer.unwrap().into_inner().replies, commands);
    }
}

//! Tests retries against an API server that is busy, breaks connections, or loses its etcd.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use crate::fake_server::{FakeApiServer, FakeServerAccess, Reply, connect_error, long_timeouts};
use http::Method;
use multibeam_kubernetes::{
    Baseline, Cluster, ClusterError, LockMember, LockSettings, LockWaitPolicy, Readiness, RunLock,
    Timeouts,
};

const TOKEN: &str = "{token: sesame-open}";
const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/multibeam-run";

fn transient_failures() -> [Reply; 6] {
    [
        Reply::text(429, "Too many requests, please try again later.").retry_after("0"),
        Reply::failure(503, "ServiceUnavailable", "the server is currently unable")
            .retry_after("0"),
        Reply::failure(500, "InternalError", "etcdserver: request timed out"),
        Reply::failure(504, "Timeout", "the server was unable to return a response in time"),
        Reply::text(502, "<html>Bad Gateway</html>"),
        Reply::disconnect(),
    ]
}

#[tokio::test]
async fn slow_every_request_survives_every_temporary_problem() {
    let server = FakeApiServer::start().await;
    for failure in transient_failures() {
        // Every path fails once.
        let mut failed_paths = std::collections::BTreeSet::new();
        let reply = failure.clone();
        server.on(move |request, _| {
            (request.method == Method::GET && failed_paths.insert(request.path.clone()))
                .then(|| reply.clone())
        });
        let cluster = Cluster::connect(&server.access(TOKEN), long_timeouts()).await.unwrap();
        cluster.identify().await.unwrap();
        Baseline::take(&cluster).await.unwrap();
    }
}

#[tokio::test]
async fn a_persistent_failure_is_eventually_reported() {
    let server = FakeApiServer::start().await;
    let brief = Timeouts { request: Duration::from_millis(1500), ..long_timeouts() };
    server.on(|_, _| Some(Reply::failure(503, "ServiceUnavailable", "etcd is away")));
    let error = connect_error(&server.access(TOKEN), brief).await;
    let text = error.to_string();
    assert!(
        matches!(&error, ClusterError::Api { status: 503, tries, .. } if tries.count > 1),
        "{text}"
    );
    assert!(text.contains("asked ") && text.contains("etcd is away"), "{text}");
    assert!(error.is_transient());

    let cluster = Cluster::open(&server.access(TOKEN), long_timeouts()).await.unwrap();
    let before = server.log().len();
    let readiness = cluster.check_readiness(Duration::from_secs(30)).await;
    assert!(matches!(readiness, Readiness::NotReady { status: 503, .. }), "{readiness:?}");
    assert_eq!(server.log().len(), before + 1, "readiness checks are not retried");
}

#[tokio::test]
async fn a_lock_that_may_have_been_written_is_read_again() {
    let server = FakeApiServer::start().await;
    for (is_written, reply) in [
        (true, Reply::disconnect()),
        (true, Reply::failure(504, "Timeout", "request timed out")),
        (false, Reply::failure(500, "InternalError", "etcdserver: leader changed")),
    ] {
        let cluster = Cluster::connect(&server.access(TOKEN), long_timeouts()).await.unwrap();
        let posts = Arc::new(AtomicU32::new(0));
        let count = Arc::clone(&posts);
        let failure = reply.clone();
        server.on(move |request, objects| {
            let first = request.method == Method::POST && count.fetch_add(1, Ordering::SeqCst) == 0;
            if first && is_written {
                objects.answer(request);
            }
            first.then(|| failure.clone())
        });
        let settings = LockSettings { poll: Duration::from_millis(5), ..LockSettings::default() };
        let me = LockMember { run: "r1".into(), host: "h".into(), worker: "w".into() };
        let lock =
            RunLock::acquire(&cluster, settings, me, LockWaitPolicy::Fail, |_| {}).await.unwrap();
        assert_eq!(posts.load(Ordering::SeqCst), if is_written { 1 } else { 2 }, "{reply:?}");
        assert!(server.objects(|objects| objects.has(LEASE)));
        lock.release().await.unwrap();
        assert!(!server.objects(|objects| objects.has(LEASE)));
    }
}

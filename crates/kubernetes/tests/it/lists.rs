//! Lists give every object once, or an error.

use multibeam_kubernetes::doctor::capacity::{ClusterActivity, PodAllowance};
use multibeam_kubernetes::doctor::load::{NodeRequests, NodeSnapshot};
use multibeam_kubernetes::inspect::list;
use serde_json::json;

use crate::fake_server::{FakeApiServer, FakeServerAccess, Reply};

const PODS: &str = "/api/v1/pods";

async fn busy_cluster() -> FakeApiServer {
    let server = FakeApiServer::start().await;
    server.objects(|objects| {
        let status = json!({"conditions": [{"type": "Ready", "status": "True"}], "allocatable": {"cpu": "32", "pods": "110"}});
        objects.put("/api/v1/nodes/a", json!({"status": status}));
        for number in 1..=5 {
            objects.put(&format!("/api/v1/namespaces/shop/pods/p{number}"), json!({"spec": {"nodeName": "a"}}));
        }
    });
    server
}

#[tokio::test]
async fn a_list_that_is_throttled_and_expires_has_each_object_once() {
    let server = busy_cluster().await;
    server.set_awkward(true);
    let cluster = server.connect().await;
    let requested = NodeRequests::read(&cluster).await.unwrap();
    let queries = Vec::from_iter(server.log().into_iter().filter(|request| request.path == PODS));
    assert_eq!(queries.len(), 5, "throttled, two pages, expired, and in one piece");
    let nodes = NodeSnapshot::read(&cluster).await.unwrap();
    assert_eq!(nodes.free_capacity(Some(&requested)).unwrap().pods, 105);
    assert_eq!(nodes.free_capacity(None).unwrap().millicores, 2000);
    assert_eq!(list(&cluster, PODS, 3).await.unwrap().len(), 3);
    assert_eq!(list(&cluster, "/api/v1/services", 3).await.unwrap().len(), 0);
}

#[tokio::test]
async fn a_failed_read_is_never_an_empty_list() {
    let server = busy_cluster().await;
    let cluster = server.connect().await;
    assert!(!PodAllowance::read(&cluster, ClusterActivity::SpecsRunning).await.is_zero());
    for reply in [
        Reply::json(200, &json!({"kind": "Status"})),
        Reply::text(200, "<html>"),
        Reply::json(200, &json!({"items": [], "metadata": {"continue": "again"}})),
        Reply::failure(410, "Expired", "too old"),
        Reply::failure(429, "TooManyRequests", "later").retry_after("3600"),
    ] {
        for path in [PODS, "/api/v1/nodes"] {
            let answer = reply.clone();
            server.on(move |request, _| (request.path == path).then(|| answer.clone()));
            assert!(list(&cluster, path, 10).await.is_err(), "{reply:?}");
            assert!(
                PodAllowance::read(&cluster, ClusterActivity::SpecsRunning).await.is_zero(),
                "{reply:?}"
            );
        }
    }
}

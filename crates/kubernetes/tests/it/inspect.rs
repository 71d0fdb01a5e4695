//! Tests listing objects, reading logs, and watching for changes.

use multibeam_kubernetes::ClusterError;
use multibeam_kubernetes::inspect::{LogOptions, list, node_log, pod_log};
use multibeam_kubernetes::watch::{Change, Kind, watch};
use serde_json::json;

use crate::fake_server::{FakeApiServer, FakeServerAccess as _, Reply};

const OPTIONS: LogOptions =
    LogOptions { previous: true, has_times: true, since: None, lines: 9, bytes: 30 };

#[tokio::test]
async fn a_list_is_read_page_by_page_up_to_its_limit_and_masked() {
    let server = FakeApiServer::start().await;
    server.objects(|objects| {
        for number in 0..600 {
            let pod = json!({"spec": {"env": [{"name": "TOKEN", "value": "sesame"}]}});
            objects.put(&format!("/api/v1/namespaces/a/pods/p{number}"), pod);
        }
    });
    let pods = list(&server.connect().await, "/api/v1/pods", 550).await.unwrap();
    assert_eq!(pods.len(), 550);
    assert_eq!(pods[549]["spec"]["env"][0]["value"], "[redacted]");
}

#[tokio::test]
async fn a_long_log_is_truncated_to_its_last_whole_lines() {
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    server.on(|request, _| {
        let log = "old\n".repeat(99_999) + "password=cut-off-secret\ntoken=sesame\nlast\n";
        let is_log_request =
            request.path.ends_with("/pods/p/log") && request.query.contains("previous=true");
        is_log_request.then(|| Reply::text(200, &log))
    });
    let log = pod_log(&cluster, "a", "p", "c", OPTIONS).await.unwrap();
    assert_eq!(log, "token=[redacted]\nlast\n");
    let error = pod_log(&cluster, "a", "gone", "c", OPTIONS).await.unwrap_err();
    assert!(matches!(error, ClusterError::Api { status: 404, .. }), "{error}");
}

#[tokio::test]
async fn only_a_node_that_offers_its_log_is_asked_for_it() {
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    server.on(|request, _| {
        let settings =
            json!({"kubeletconfig": {"enableSystemLogQuery": request.path.contains("/on/")}});
        Some(if request.path.ends_with("configz") {
            Reply::json(200, &settings)
        } else {
            Reply::text(200, "a line\n")
        })
    });
    assert_eq!(node_log(&cluster, "off", "kubelet", OPTIONS).await.unwrap(), None);
    assert_eq!(node_log(&cluster, "on", "kubelet", OPTIONS).await.unwrap().unwrap(), "a line\n");
}

#[tokio::test]
async fn slow_a_watch_lists_again_after_it_has_missed_changes_and_ends_without_rights() {
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    let pod = |version: &str| json!({"metadata": {"name": version, "resourceVersion": version}});
    let mut versions = ["1", "5"].into_iter();
    let mut version = "";
    server.on(move |request, _| {
        let line = |kind, object| format!("{}\n", json!({"type": kind, "object": object}));
        Some(match request.query.split_once("resourceVersion=").map(|(_, version)| version) {
            Some("1") => Reply::text(200, &(line("ADDED", pod("2")) + &line("DELETED", pod("3")))),
            Some("3") => Reply::text(200, &line("ERROR", json!({"code": 410, "metadata": {}}))),
            Some(_) => Reply::failure(403, "Forbidden", "no"),
            None => {
                if request.path == "/api/v1/pods" {
                    version = versions.next().unwrap();
                }
                let list =
                    json!({"metadata": {"resourceVersion": version}, "items": [pod(version)]});
                Reply::json(200, &list)
            }
        })
    });
    let mut changes = Vec::new();
    let record = |change| {
        changes.push(match change {
            Change::Put(pod) => format!("put {}", pod["metadata"]["name"]),
            Change::Deleted(pod) => format!("deleted {}", pod["metadata"]["name"]),
            other => format!("{other:?}"),
        });
    };
    let pods = Kind { group: "/api/v1", plural: "pods" };
    let error = watch(&cluster, pods, || Some(vec!["a".to_owned()]), record).await;
    assert_eq!(changes.join(", "), r#"Listing, put "1", Listed, put "2", deleted "3""#);
    assert!(matches!(error, ClusterError::Forbidden { .. }), "{error}");
}

//! Tests for audit logs in cloud providers' export formats, with line prefixes, and in archives.

use std::fs;
use std::io::{Cursor, Write as _};
use std::path::Path;

use serde_json::{Value, json};

use crate::answers::{Cell, UsageFilter};
use crate::events::LineError;
use crate::store::{ImportSummary, Store};
use crate::tests::store::{event, events, log, suite_user_agent};

fn add(path: &Path) -> (ImportSummary, Store) {
    let mut store = Store::empty().unwrap();
    (store.add(&log(path, "x")).unwrap(), store)
}

fn add_bytes(bytes: &[u8]) -> (ImportSummary, Store) {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, bytes).unwrap();
    add(file.path())
}

/// Each test's operation usage, including requests made through helpers, as comparable text.
fn usage_text(store: &Store) -> String {
    format!(
        "{:?}",
        store.operation_usage(&store.resolve_scope(None, None).unwrap(), UsageFilter::Any).unwrap()
    )
}

/// A row of the table AKSAudit.
fn row(event: &str, object: fn(&Value) -> Value) -> Value {
    let event: Value = serde_json::from_str(event).unwrap();
    json!({
        "AuditId": event["auditID"], "Verb": event["verb"], "RequestUri": event["requestURI"], "UserAgent": event["userAgent"],
        "ObjectRef": object(&event["objectRef"]), "ResponseStatus": object(&event["responseStatus"]),
        "User": "None", "RequestReceivedTime": event["requestReceivedTimestamp"], "TableName": "PrimaryResult",
    })
}

#[test]
fn slow_all_export_formats_match_the_plain_log() {
    // Format detection differs between logs that fit in the inspected prefix and longer ones.
    for more in [0, 500] {
        let mut all = events();
        all.extend(
            (0..more).map(|id| event(100 + id, &suite_user_agent("a"), "list", "/api/v1/pods", "")),
        );
        let all: Vec<&str> = all.iter().map(|line| line.trim_end()).collect();
        let each =
            |form: &dyn Fn(&str) -> Value| Value::from_iter(all.iter().map(|event| form(event)));
        let lines =
            |form: &dyn Fn(&str) -> String| all.iter().map(|event| form(event)).collect::<String>();
        let aws = each(
            &|event| json!({"logStreamName": "kube-apiserver-audit-1", "timestamp": 1, "message": event}),
        );
        let azure = |event: &str| json!({"category": "kube-audit", "properties": {"log": event, "stream": "stdout"}});
        let fields = |event: &str| json!([{"field": "@timestamp", "value": "1"}, {"field": "@message", "value": event}]);
        let documents = [
            json!({"events": aws, "searchedLogStreams": []}),
            json!({"results": each(&fields), "statistics": {"recordsMatched": 1}, "status": "Complete"}),
            json!({"records": each(&azure)}),
            each(&|event| event.into()),
            each(&|event| json!({"Category": "kube-audit", "log_s": event})),
            each(&|event| row(event, |object| object.to_string().into())),
        ];
        let forms = [
            lines(&|event| format!("control-0.example.com {event}\n")),
            lines(&|event| format!("[pod/kube-apiserver-a/kube-apiserver] {event}\n")),
            lines(&|event| format!("2026-12-20T02:00:01Z {{job=\"audit\"}} {event}\r\n")),
            lines(&|event| format!("EVENTS\t1\tstream\t{event}\t1766196001000\n")),
            all.join("\t"),
            lines(&|event| format!("{}\n", azure(event))),
            lines(&|event| format!("{:#}\n", azure(event))),
            lines(&|event| {
                format!("{}\n", json!({"properties": json!({"log": event}).to_string()}))
            }),
            lines(&|event| {
                format!("{}\n", json!({"log": format!("{event}\n"), "stream": "stdout"}))
            }),
            lines(&|event| format!("{}\n", row(event, Value::clone))),
            lines(&|event| {
                json!({"messageType": "DATA_MESSAGE", "logEvents": [{"message": event}]})
                    .to_string()
            }),
        ];
        let (plain, expected) = add_bytes(all.join("\n").as_bytes());
        let documents =
            documents.iter().flat_map(|document| [format!("{document}"), format!("{document:#}")]);
        for text in documents.chain(forms) {
            let (added, store) = add_bytes(text.as_bytes());
            assert_eq!((added.requests, added.problems), (plain.requests, 0), "{}", &text[..300]);
            assert_eq!(usage_text(&store), usage_text(&expected), "{}", &text[..300]);
        }
    }
}

#[test]
fn non_events_in_an_export_are_reported() {
    let good = &events()[0];
    let lines = [
        format!("node {}", good.trim_end()),
        format!("node {}", &good[..80]),
        json!({"category": "guard", "properties": {"log": "I1218 hello"}}).to_string(),
        json!({"events": [{"message": good}, {"message": &good[..80]}]}).to_string(),
        json!({"protoPayload": {"serviceName": "compute.googleapis.com", "methodName": "v1.a.get"}}).to_string(),
        format!("{}{}{}", "[".repeat(1000), good.trim_end(), "]".repeat(1000)),
    ];
    let (added, _) = add_bytes(lines.join("\n").as_bytes());
    let problems: Vec<_> = added.lines.iter().map(|(_, line, problem)| (*line, *problem)).collect();
    use LineError::{Cut, Other, Syntax};
    assert_eq!(
        (added.events, problems),
        (2, vec![(2, Cut), (3, Syntax), (4, Cut), (5, Other), (6, Other)])
    );
}

#[test]
fn entries_of_gke_name_their_operations() {
    let pod = "core/v1/namespaces/a/pods/p";
    let cases = [
        ("core.v1.namespaces.create", "core/v1/namespaces/a", "createCoreV1Namespace"),
        ("core.v1.namespaces.delete", "core/v1/namespaces/a", "deleteCoreV1Namespace"),
        ("core.v1.namespaces.get", "core/v1/namespaces/a/namespaces/a", "readCoreV1Namespace"),
        (
            "core.v1.namespaces.finalize.update",
            "core/v1/namespaces/a/finalize",
            "replaceCoreV1NamespaceFinalize",
        ),
        ("core.v1.pods.create", pod, "createCoreV1NamespacedPod"),
        ("core.v1.pods.get", pod, "readCoreV1NamespacedPod"),
        ("core.v1.pods.watch", pod, "listCoreV1NamespacedPod"),
        ("core.v1.pods.list", "core/v1/pods", "listCoreV1PodForAllNamespaces"),
        ("core.v1.pods.exec.create", &format!("{pod}/exec"), "connectCoreV1PostNamespacedPodExec"),
        (
            "core.v1.pods.eviction.create",
            &format!("{pod}/eviction/p"),
            "createCoreV1NamespacedPodEviction",
        ),
        (
            "apps.v1.deployments.deletecollection",
            "apps/v1/namespaces/a/deployments",
            "deleteAppsV1CollectionNamespacedDeployment",
        ),
        (
            "authorization.rbac.v1.clusterroles.patch",
            "rbac.authorization.k8s.io/v1/clusterroles/r",
            "patchRbacAuthorizationV1ClusterRole",
        ),
        ("get", "apis/apps/v1", "getAppsV1APIResources"),
    ];
    let entry = |id: usize, method: &str, name: &str, agent: &str| {
        json!({
            "insertId": id.to_string(), "timestamp": "2026-12-20T02:00:01.1Z",
            "protoPayload": {
                "serviceName": "k8s.io", "methodName": format!("io.k8s.{method}"), "resourceName": name, "status": {},
                "requestMetadata": {"callerSuppliedUserAgent": agent},
            },
        })
    };
    let entries = cases
        .iter()
        .enumerate()
        .map(|(id, case)| entry(id, case.0, case.1, &suite_user_agent(case.2)));
    let entries =
        Value::from_iter(entries.chain([entry(99, "core.v1.pods.patch", pod, "kubectl")]));
    let (added, store) = add_bytes(format!("{entries:#}").as_bytes());
    assert_eq!((added.requests, added.problems), (cases.len() as u64 + 1, 0));
    let query = "select coalesce(endpoint, 'none'), coalesce(credited_to, test) from audit_event
                 where endpoint is not test";
    let helper = ["patchCoreV1NamespacedPod", "createCoreV1Namespace"]
        .map(|name| Cell::Text(name.to_owned()));
    assert_eq!(store.query(query).unwrap().rows, [helper]);
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut out = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    out.write_all(bytes).unwrap();
    out.finish().unwrap()
}

fn tar(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, bytes) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        archive.append_data(&mut header, name, *bytes).unwrap();
    }
    archive.into_inner().unwrap()
}

fn zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in files {
        archive.start_file(*name, zip::write::SimpleFileOptions::default()).unwrap();
        archive.write_all(bytes).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

#[test]
fn the_logs_in_an_archive_are_read() {
    let all = events();
    let (first, last) = (all[..3].concat() + "noise", all[6..].concat());
    let inner = gzip(&tar(&[("audit.log", last.as_bytes())]));
    let files = [
        ("build.log", &vec![b'x'; 1 << 20][..]),
        ("logs/audit.log", first.as_bytes()),
        ("logs/audit-1.log.gz", &gzip(all[3..6].concat().as_bytes())),
        ("logs/audit-2.log.xz", b"\xfd7zXZ\0"),
        ("other.tgz", &inner),
    ];
    let (plain, expected) = add_bytes(all.concat().as_bytes());
    for bytes in [tar(&files), gzip(&tar(&files)), zip(&files)] {
        let directory = tempfile::tempdir().unwrap();
        let archive = directory.path().join("artifacts");
        fs::write(&archive, bytes).unwrap();
        for path in [&archive, directory.path()] {
            let (added, store) = add(path);
            assert_eq!((added.requests, added.files, added.cut.len()), (plain.requests, 3, 0));
            assert_eq!(added.lines, [(archive.join("logs/audit.log"), 4, LineError::Syntax)]);
            assert_eq!(added.skipped, [archive.join("logs/audit-2.log.xz")]);
            assert_eq!(usage_text(&store), usage_text(&expected));
        }
    }

    let mut damaged = gzip(&tar(&files));
    assert_eq!(add_bytes(&[&damaged[..], &[0; 512]].concat()).0.cut.len(), 0, "padding");
    let checksum = damaged.len() - 8;
    damaged[checksum] ^= 1;
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("logs.tgz");
    fs::write(&path, damaged).unwrap();
    let error = Store::empty().unwrap().add(&log(&path, "x")).map(drop).unwrap_err();
    assert!(format!("{error:?}").contains("checksum"), "{error:?}");

    let (cut, _) = add_bytes(&tar(&[files[1], files[0]])[..100_000]);
    assert_eq!((cut.events, cut.cut.len()), (3, 1));
    let deep = (0..3).fold(inner.clone(), |inner, _| tar(&[("a.tar", &inner), files[1]]));
    assert!(add_bytes(&deep).0.cut[0].error.to_string().contains("inside one another"));
}

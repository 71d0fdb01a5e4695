//! Tests for adding audit logs to a coverage store and querying it.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_conformance::MinorRelease;

use crate::answers::{Cell, UsageFilter, changes, gate_failures, summary};
use crate::events::{LineError, redact_to_log_lines};
use crate::live::{CoverageUpdate, LiveCoverage};
use crate::store::{AuditLogSet, Store, StoreError};

const RELEASE: MinorRelease = MinorRelease::new(1, 36);
const SPEC: &str = "[sig-node] Pods should be submitted and removed [Conformance]";
const OTHER: &str = "[sig-cli] Kubectl should create -- a pod";

/// One event as an API server writes it, with a secret in the body.
pub(crate) fn event(id: usize, agent: &str, verb: &str, uri: &str, name: &str) -> String {
    format!(
        "{{\"kind\":\"Event\",\"apiVersion\":\"audit.k8s.io/v1\",\"level\":\"RequestResponse\",\"auditID\":\"{id}\",\
         \"stage\":\"ResponseComplete\",\"requestURI\":\"{uri}\",\"verb\":\"{verb}\",\"userAgent\":\"{agent}\",\
         \"objectRef\":{{\"resource\":\"namespaces\",\"name\":\"{name}\"}},\"responseStatus\":{{\"code\":201}},\
         \"requestObject\":{{\"data\":\"hunter2\"}},\"requestReceivedTimestamp\":\"2026-12-18T17:{:02}:00.{id:06}Z\"}}\n",
        id / 3 % 60
    )
}

pub(crate) fn suite_user_agent(spec: &str) -> String {
    format!("e2e.test.mb-1-1-1-1/v1.36.2 (linux/amd64) kubernetes/98b3519 -- {spec}")
}

/// Audit events of two specs, each in its own namespace, and of the other clients that act there.
pub(crate) fn events() -> Vec<String> {
    let (pods, kubectl) = (suite_user_agent(SPEC), suite_user_agent(OTHER));
    let controller = "kube-controller-manager/v1.36.2 (linux/amd64) kubernetes/98b3519";
    let namespace_controller =
        format!("{controller}/system:serviceaccount:kube-system:namespace-controller");
    [
        (pods.as_str(), "create", "/api/v1/namespaces", "pods-1"),
        (kubectl.as_str(), "create", "/api/v1/namespaces", "kubectl-2"),
        (pods.as_str(), "create", "/api/v1/namespaces/pods-1/pods?token=hunter2", ""),
        (pods.as_str(), "get", "/api/v1/nodes/n/proxy/login/hunter2", ""),
        ("kubectl/v1.36.2", "create", "/api/v1/namespaces/kubectl-2/configmaps", ""),
        ("kubectl/v1.36.2", "get", "/api/v1/namespaces/default/secrets/s", ""),
        (controller, "update", "/api/v1/namespaces/pods-1/resourcequotas/q/status", ""),
        (
            namespace_controller.as_str(),
            "deletecollection",
            "/api/v1/namespaces/pods-1/secrets",
            "",
        ),
        (pods.as_str(), "list", "/apis/example.com/v1/namespaces/pods-1/things", ""),
        (pods.as_str(), "list", "/apis/storage.k8s.io/v1beta1/csistoragecapacities", ""),
        ("e2e.test/v1.36.2 (linux/amd64) kubernetes/98b3519", "list", "/api/v1/nodes", ""),
    ]
    .iter()
    .enumerate()
    .map(|(id, (agent, verb, uri, name))| event(id, agent, verb, uri, name))
    .collect()
}

pub(crate) fn log(path: &Path, run: &str) -> AuditLogSet {
    AuditLogSet {
        paths: vec![path.to_owned()],
        run: run.to_owned(),
        release: None,
        has_default_name: false,
    }
}

/// Creates a store with these events in a temporary directory.
pub(crate) fn store(events: &[String]) -> (tempfile::TempDir, PathBuf, Store) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("audit.log");
    fs::write(&file, events.concat()).unwrap();
    let mut store = Store::create(&directory.path().join("coverage.db")).unwrap();
    store.add(&log(&file, "night")).unwrap();
    (directory, file, store)
}

#[test]
fn requests_of_helpers_are_counted_separately() {
    let (_directory, _, store) = store(&events());
    let scope = store.resolve_scope(None, None).unwrap();
    assert_eq!(scope.release, RELEASE);
    let all = store.coverage(&scope).unwrap();
    let flags_of = |name: &str| {
        let row = all.iter().find(|row| row.operation == name).unwrap();
        [row.tested, row.conformance, row.credited, row.credited_conformance]
    };
    for (name, expected) in [
        ("createCoreV1NamespacedPod", [true, true, false, false]),
        ("createCoreV1Namespace", [true, true, false, false]),
        ("createCoreV1NamespacedConfigMap", [false, false, true, false]),
        ("replaceCoreV1NamespacedResourceQuotaStatus", [false, false, true, true]),
        ("readCoreV1NamespacedSecret", [false; 4]),
        ("deleteCoreV1CollectionNamespacedSecret", [false; 4]),
        ("listCoreV1Node", [true, false, false, false]),
    ] {
        assert_eq!(flags_of(name), expected, "{name}");
    }
    let summary = summary(scope.clone(), &all);
    let stable = summary.stable;
    assert_eq!((stable.operations, stable.tested, stable.conformance), (664, 4, 3));
    assert_eq!((stable.tested_with_helpers, stable.conformance_with_helpers), (6, 4));

    let usages = store.operation_usage(&scope, UsageFilter::Test("kubectl SHOULD")).unwrap();
    let callers: Vec<_> = usages
        .iter()
        .map(|usage| (usage.operation.as_str(), usage.by.as_deref(), usage.requests))
        .collect();
    let kubectl = ("createCoreV1NamespacedConfigMap", Some("kubectl"), 1);
    assert_eq!(callers, [("createCoreV1Namespace", None, 1), kubectl]);
    assert!(usages.iter().all(|usage| usage.test == OTHER), "{usages:?}");
    assert_eq!(
        store
            .operation_usage(&scope, UsageFilter::Operation("createcorev1namespace"))
            .unwrap()
            .len(),
        2
    );
    let error = store
        .operation_usage(&scope, UsageFilter::Operation("NamespacedPodE"))
        .unwrap_err()
        .to_string();
    assert!(error.contains("createCoreV1NamespacedPodEviction"), "{error}");

    let unmatched = store.unmatched(&scope).unwrap();
    let reasons: Vec<_> =
        unmatched.iter().map(|row| (row.request.as_str(), row.reason.as_str())).collect();
    assert_eq!(
        reasons,
        [
            (
                "list /apis/example.com/v1/namespaces/{namespace}/things",
                "custom resource or aggregated API"
            ),
            ("list /apis/storage.k8s.io/v1beta1/csistoragecapacities", "not in this release"),
        ]
    );
}

#[test]
fn the_same_log_changes_nothing_and_a_longer_one_adds_the_rest() {
    let events = events();
    let (directory, file, mut store) = store(&events[..6]);
    let dump =
        |store: &Store| store.query("select * from audit_event order by 1, 3, 4, 6").unwrap();
    let before = dump(&store);
    let compressed = directory.path().join("copy.zst");
    fs::write(&compressed, zstd::encode_all(events[..6].concat().as_bytes(), 1).unwrap()).unwrap();
    for path in [&file, &compressed] {
        let added = store.add(&log(path, "again")).unwrap();
        assert_eq!((added.events, added.requests), (6, 0));
    }
    assert_eq!(dump(&store), before);
    assert_eq!(store.run_names().unwrap(), ["night"]);
    let bytes = || fs::read(directory.path().join("coverage.db")).unwrap();
    let before = bytes();
    store.add(&log(&file, "night")).unwrap();
    assert!(bytes() == before, "not even a byte changes");

    fs::write(&file, [&events[3..], &events[..1]].concat().concat()).unwrap();
    assert_eq!(store.add(&log(&file, "night")).unwrap().requests, 5);
    let (_whole, _, whole) = self::store(&events);
    let requests = "select endpoint, error, useragent, requests, credited_to from audit_event order by 3, 1, 2";
    assert_eq!(store.query(requests).unwrap(), whole.query(requests).unwrap());
}

#[test]
fn no_body_and_no_query_is_stored() {
    let (directory, _, store) = store(&events());
    drop(store);
    let bytes = fs::read(directory.path().join("coverage.db")).unwrap();
    assert!(!bytes.windows(7).any(|part| part == b"hunter2"));
}

#[test]
fn a_store_stays_only_if_something_was_added() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("coverage.db");
    let file = directory.path().join("file");
    let unknown = event(1, "curl/7", "get", "/healthz", "");
    let newer = event(1, "kube-apiserver/v1.99.0", "get", "/healthz", "");
    for (text, expected) in [
        ("hello\n", "no audit event"),
        (unknown.as_str(), "cannot tell the release"),
        (newer.as_str(), "the operations of v1.99 are unknown"),
    ] {
        fs::write(&file, text).unwrap();
        let error = Store::create(&path).unwrap().add(&log(&file, "x")).unwrap_err();
        assert!(error.to_string().starts_with(expected) && error.is_user_error(), "{error}");
        assert!(!path.exists(), "{text}");
    }
    fs::write(&path, "something else, and longer than a header").unwrap();
    assert!(matches!(Store::create(&path), Err(StoreError::Foreign(_))));
    assert!(matches!(Store::open(&file.join("none")), Err(StoreError::Missing(_))));
}

#[test]
fn the_gate_asks_for_tests_of_new_operations() {
    let name = "/apis/resource.k8s.io/v1/deviceclasses";
    let event = |agent: &str| event(1, &agent.replace("v1.36", "v1.34"), "list", name, "");
    let (_before, _, before) = store(&[event(&suite_user_agent(OTHER))]);
    let (_after, _, after) = store(&[event(&suite_user_agent(SPEC))]);
    let [before, after] = [before, after].map(|store| {
        let scope = store.resolve_scope(None, None).unwrap();
        assert_eq!(scope.release, MinorRelease::new(1, 34));
        store.coverage(&scope).unwrap()
    });
    let failing = |coverage| gate_failures(coverage, MinorRelease::new(1, 34)).len();
    assert_eq!(failing(&before), failing(&after) + 1);
    let group = after.iter().find(|row| row.operation == "getResourceAPIGroup").unwrap();
    assert_eq!(group.since, MinorRelease::new(1, 34), "it is older, but was not stable");
    let changes = changes(&before, &after);
    assert_eq!(changes.len(), 1);
    assert!(changes[0].gained && changes[0].conformance && !changes[0].only_there);
}

#[test]
fn a_new_test_can_be_watched() {
    let (_directory, _, store) = store(&events());
    let coverage = store.coverage(&store.resolve_scope(None, None).unwrap()).unwrap();
    let mut live = LiveCoverage::new(coverage, "live-test");
    let live_event = |id, verb, uri| event(id, "live-test/v1", verb, uri, "");
    let pods_uri = "/api/v1/namespaces/a/pods";
    let first = live_event(1, "create", pods_uri)
        + &live_event(2, "list", pods_uri)
        + &event(3, "x", "list", "/api", "");
    let describe = |updates: Vec<CoverageUpdate>| -> Vec<String> {
        let text = |item| match item {
            CoverageUpdate::Uses(item) => format!("{} {}", item.operation, item.tested),
            CoverageUpdate::Unmatched(request, _) => request,
            CoverageUpdate::Deprecated(name) => format!("{name} is deprecated"),
        };
        updates.into_iter().map(text).collect()
    };
    let expected = ["createCoreV1NamespacedPod true", "listCoreV1NamespacedPod false"];
    assert_eq!(describe(live.read(first.as_bytes()).unwrap()), expected);
    let [fourth, fifth] = [live_event(4, "get", "/healthz"), live_event(5, "list", pods_uri)];
    let list = format!("{{\"items\":[{},{}]}}", fourth.trim_end(), fifth.trim_end());
    assert_eq!(describe(live.read(list.as_bytes()).unwrap()), ["get /healthz"]);
    let watched = live.read(live_event(6, "watch", "/api/v1/watch/pods").as_bytes()).unwrap();
    assert_eq!(describe(watched), ["watchCoreV1PodListForAllNamespaces is deprecated"]);
    assert_eq!(live.stable_operation_counts(), [4, 1, 664]);
    assert_eq!(live.read(b"{}"), Err(LineError::Other));
}

#[test]
fn all_documented_relations_can_be_queried() {
    let (directory, _, store) = store(&events());
    drop(store);
    let store = Store::open_for_queries(&directory.path().join("coverage.db")).unwrap();
    let relations = store.query("select name from describe_relations").unwrap().rows;
    assert!(relations.len() > 14);
    for relation in relations {
        let [Cell::Text(name)] = &relation[..] else { panic!("{relation:?}") };
        let answer = store.query(&format!("select * from {name}")).unwrap();
        assert!(!answer.columns.is_empty(), "{name}");
    }
    let rows_of = |query: &str| store.query(query).unwrap().rows;
    let tested =
        "select count(*) from conformance.eligible_endpoint_coverage where first_test is not null";
    assert_eq!(rows_of(tested), [[Cell::Integer(2)]]);
    assert_eq!(rows_of(&tested.replace("first_test", "first_conformance_test")), rows_of(tested));
    let agent =
        "select data->>'userAgent' from public.audit_event where endpoint = 'listCoreV1Node'";
    assert_eq!(rows_of(agent).len(), 1);
    let untested = "select count(*) from testing.untested_stable_endpoint where release = '1.36.0'";
    assert_eq!(rows_of(untested), [[Cell::Integer(660)]]);
    assert!(matches!(store.query("delete from hits"), Err(StoreError::Query(_))));
    let tests = "select count(*), min(release) from conformance.test where release != '1.9.0'";
    assert_eq!(rows_of(tests)[0][1], Cell::Text("1.10.0".to_owned()));
    assert_eq!(rows_of("select count(*) from conformance.test"), [[Cell::Integer(446)]]);
    let twice = store.query("select 1 as a, 2 as a, 3 as a").unwrap();
    assert_eq!(twice.columns, ["a", "a:2", "a:3"]);
    let progress = store.progress().unwrap();
    assert_eq!(progress.len(), 11);
    // New operations without coverage become debt in the next release.
    let [.., before, last] = &progress[..] else { panic!() };
    assert_eq!(last.old_debt + last.old_debt_paid, before.old_debt + before.still_untested);
    assert!(last.old_debt > 500 && last.covered_later == 0, "{last:?}");
}

#[test]
fn webhook_lists_give_the_same_coverage_as_a_log() {
    let mut webhook_store = Store::empty().unwrap();
    for event in events() {
        let item = event.replace("\"kind\":\"Event\",\"apiVersion\":\"audit.k8s.io/v1\",", "");
        // A request and its answer may come in different lists.
        for item in [item.replace("\"code\":201", ""), item] {
            let list = format!("{{\"apiVersion\":\"audit.k8s.io/v1\",\"items\":[7,{item}]}}");
            let lines = redact_to_log_lines(list.as_bytes()).unwrap();
            assert!(!lines.contains("hunter2"), "{lines}");
            webhook_store.add_lines(&log(Path::new("webhook"), "night"), lines.as_bytes()).unwrap();
        }
    }
    let all = "select * from audit_event order by audit_id";
    assert_eq!(webhook_store.query(all).unwrap(), store(&events()).2.query(all).unwrap());
    assert_eq!(
        redact_to_log_lines(br#"{"apiVersion":"audit.k8s.io/v1","items":[]}"#),
        Ok(String::new())
    );
    assert_eq!(redact_to_log_lines(br#"{"apiVersion":"v1","items":[{}]}"#), Err(LineError::Other));
}

#[test]
fn the_creator_does_not_delete_a_store_that_others_use() {
    let (directory, file, _) = store(&events());
    for creator_closes_first in [true, false] {
        let path = directory.path().join(format!("{creator_closes_first}.db"));
        let mut creator = Some(Store::create(&path).unwrap());
        let mut other = Store::create(&path).unwrap();
        drop(creator.take_if(|_| creator_closes_first));
        other.add(&log(&file, "night")).unwrap();
        drop((other, creator));
        assert_eq!(Store::open(&path).unwrap().run_names().unwrap(), ["night"]);
    }
}

#[test]
fn a_store_can_be_created_concurrently() {
    let directory = tempfile::tempdir().unwrap();
    let path = &directory.path().join("coverage.db");
    let start = &std::sync::Barrier::new(4);
    std::thread::scope(|scope| {
        for (number, event) in events().into_iter().take(4).enumerate() {
            scope.spawn(move || {
                start.wait();
                let log = log(path, &number.to_string());
                Store::create(path).unwrap().add_lines(&log, event.as_bytes()).unwrap();
            });
        }
    });
    assert_eq!(Store::open(path).unwrap().run_names().unwrap().len(), 4);
}

#[test]
fn a_store_can_be_read_after_its_writer_was_killed() {
    let (directory, ..) = store(&events());
    let path_of = |name: &str| directory.path().join(name);
    let writer = rusqlite::Connection::open(path_of("coverage.db")).unwrap();
    writer.execute_batch("begin; delete from runs").unwrap();
    writer.cache_flush().unwrap();
    fs::copy(path_of("coverage.db"), path_of("left.db")).unwrap();
    fs::copy(path_of("coverage.db-journal"), path_of("left.db-journal")).unwrap();
    assert_eq!(Store::open(&path_of("left.db")).unwrap().run_names().unwrap(), ["night"]);
}

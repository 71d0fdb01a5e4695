//! Tests for modifying a coverage store: removing runs, adding OpenAPI descriptions later, and migrating the format.

use std::fs;

use multibeam_conformance::MinorRelease;

use crate::answers::{SqlQueryResult, UsageFilter};
use crate::operations::{OpenApiDescription, built_in};
use crate::store::{AuditLogSet, ReleaseFallback, Store, StoreError};
use crate::tests::store::{event, events, log, store, suite_user_agent};

/// A store as format 1 wrote it, with the log of [`events`] as `night`.
const FORMAT_1: &[u8] = include_bytes!("format-1.db.zst");

fn requests(store: &Store) -> SqlQueryResult {
    store.query("select * from audit_event order by audit_id").unwrap()
}

#[test]
fn a_removed_run_can_be_added_again_and_others_stay() {
    let (directory, file, mut store) = store(&events());
    let original = requests(&store);
    // In the same minute as requests of the first one.
    let other = directory.path().join("other.log");
    fs::write(&other, event(181, &suite_user_agent("other"), "list", "/api/v1/secrets", ""))
        .unwrap();
    for name in ["nightly", "night/west"] {
        assert_eq!(store.add(&log(&other, name)).unwrap().requests, 1);
        assert_eq!(store.remove_run("night").unwrap().len(), if name == "nightly" { 1 } else { 2 });
        assert_eq!(store.add(&log(&file, "night")).unwrap().requests, 11);
        if name == "nightly" {
            assert_eq!(store.add(&log(&other, "again")).unwrap().requests, 0);
            assert_eq!(store.remove_run("nightly").unwrap(), ["nightly"]);
        }
    }
    assert_eq!(requests(&store), original);
    assert!(matches!(store.remove_run("nig"), Err(StoreError::Run(..))));
}

#[test]
fn a_release_that_the_log_contradicts_is_reported() {
    let (_directory, file, mut store) = store(&events());
    let mut add =
        |release| store.add(&AuditLogSet { release, ..log(&file, "x") }).unwrap().other_release;
    assert_eq!(add(Some(MinorRelease::new(1, 35))), Some(MinorRelease::new(1, 36)));
    assert_eq!(add(None), None);
}

#[test]
fn a_description_adds_to_a_release_and_to_its_earlier_logs() {
    let (_directory, _, mut store) = store(&events());
    let scope = store.resolve_scope(None, None).unwrap();
    let before = store.coverage(&scope).unwrap().len();
    for (group, name) in [("example.com", "listThing"), ("example.org", "listOther")] {
        let path = format!("/apis/{group}/v1/namespaces/{{namespace}}/things");
        let text = serde_json::json!({"paths": {path: {"get": {"operationId": name}}}});
        let parsed = OpenApiDescription::parse(text.to_string().as_bytes()).unwrap();
        store.add_operations(scope.release, &parsed.operations).unwrap();
    }
    assert_eq!(store.coverage(&scope).unwrap().len(), before + 2, "nothing is dropped");
    assert_eq!(
        store.operation_usage(&scope, UsageFilter::Operation("listThing")).unwrap()[0].requests,
        1
    );
    assert_eq!(store.unmatched(&scope).unwrap().len(), 1);

    let next = MinorRelease::new(1, 99);
    for operations in built_in(scope.release).chunks(600) {
        store.add_operations(next, operations).unwrap();
    }
    assert_eq!(
        store.coverage(&store.resolve_scope(Some(next), None).unwrap()).unwrap().len(),
        before
    );
}

#[test]
fn links_in_a_directory_are_read_and_skipped_logs_are_named() {
    let (directory, file, _) = store(&events());
    let logs = directory.path().join("logs");
    fs::create_dir(&logs).unwrap();
    std::os::unix::fs::symlink(&file, logs.join("audit.log")).unwrap();
    std::os::unix::fs::symlink(&logs, logs.join("again")).unwrap();
    fs::write(logs.join("audit.log.1.xz"), b"\xfd7zXZ\0").unwrap();
    fs::write(logs.join("audit-policy.yaml"), "rules: []").unwrap();
    let added = Store::empty().unwrap().add(&log(&logs, "x")).unwrap();
    assert_eq!((added.requests, added.skipped), (11, vec![logs.join("audit.log.1.xz")]));
}

#[test]
fn a_reader_does_not_hold_up_a_shared_store() {
    let (directory, file, _) = store(&events());
    let path = directory.path().join("shared.db");
    Store::create(&path).unwrap().enable_wal_mode().unwrap();
    assert!(!path.exists(), "nothing was added");
    let mut store = Store::create(&path).unwrap();
    store.enable_wal_mode().unwrap();
    let reader = rusqlite::Connection::open(&path).unwrap();
    let mode: String = reader.query_row("pragma journal_mode", [], |row| row.get(0)).unwrap();
    assert_eq!(mode, "wal", "or else the next step would wait for minutes");
    reader.execute_batch("begin; select count(*) from runs").unwrap();
    store.add(&log(&file, "night")).unwrap();
    assert_eq!(Store::open(&path).unwrap().run_names().unwrap(), ["night"]);
    drop(store);
    drop(reader);
    drop(Store::create(&path).unwrap());
    assert_eq!(Store::open(&path).unwrap().run_names().unwrap(), ["night"]);
    assert!(!directory.path().join("shared.db-wal").exists(), "the next writer has ended it");
}

#[test]
fn format_1_is_read_and_converted() {
    let (directory, file, new) = store(&events());
    let path = directory.path().join("old.db");
    fs::write(&path, zstd::decode_all(FORMAT_1).unwrap()).unwrap();
    assert_eq!(requests(&Store::open(&path).unwrap()), requests(&new));
    // Another cluster was tested at the same time.
    let other = "insert into runs select 2, 'west', release, 0, begins, ends from runs";
    rusqlite::Connection::open(&path).unwrap().execute(other, []).unwrap();
    let mut old = Store::create(&path).unwrap();
    assert_eq!(old.add(&log(&file, "again")).unwrap().requests, 0);
    assert_eq!(requests(&old), requests(&new));
    let tests = "select * from test order by 1";
    assert_eq!(old.query(tests).unwrap(), new.query(tests).unwrap());
    old.remove_run("night").unwrap();
    assert_eq!(old.add(&log(&file, "again")).unwrap().requests, 11);
}

#[test]
fn a_new_release_borrows_operations_until_it_is_described() {
    let (directory, _, mut store) = store(&events());
    let (release, file) = (MinorRelease::new(1, 99), directory.path().join("new.log"));
    let agent = "e2e.test/v1.99.0 -- a";
    let new = [
        event(100, agent, "list", "/api/v1/pods", ""),
        event(101, agent, "list", "/api/v1/things", ""),
    ];
    fs::write(&file, new.concat()).unwrap();
    store.allow_release_fallback();
    let older = AuditLogSet { release: Some(MinorRelease::new(1, 20)), ..log(&file, "old") };
    assert!(matches!(store.add(&older), Err(StoreError::Operations(_))));
    assert_eq!(store.add(&log(&file, "new")).unwrap().requests, 2);
    let newest = *crate::operations::built_in_releases().last().unwrap();
    let outdated = store.release_fallback(release).unwrap();
    assert!(
        matches!(outdated, Some(ReleaseFallback::Operations { earlier, .. }) if earlier == newest)
    );
    assert!(store.ensure_new_operations_known(release).is_err(), "nobody knows what is new");
    let tested = |store: &Store| {
        let all = store.coverage(&store.resolve_scope(Some(release), None).unwrap()).unwrap();
        (
            all.len(),
            all.into_iter().filter(|row| row.tested).map(|row| row.operation).collect::<Vec<_>>(),
        )
    };
    assert_eq!(tested(&store).1, ["listCoreV1PodForAllNamespaces"]);

    let text = r#"{"paths": {"/api/v1/things": {"get": {"operationId": "listThing"}}}}"#;
    store
        .add_operations(release, &OpenApiDescription::parse(text.as_bytes()).unwrap().operations)
        .unwrap();
    assert_eq!(tested(&store), (1, vec!["listThing".to_owned()]));
    assert!(matches!(
        store.release_fallback(release).unwrap(),
        Some(ReleaseFallback::Exceptions { .. })
    ));
    store.ensure_new_operations_known(release).unwrap();
    assert_eq!(store.release_fallback(MinorRelease::new(1, 36)).unwrap(), None);
}

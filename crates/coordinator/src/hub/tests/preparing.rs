//! Tests for target preparation, in which workers discover the suite and may fail or disagree.

use multibeam_model::link::{DiscoverySummary, PrepareError};

use super::*;

/// Reports that a worker has prepared the run's only target, with `digest` for both its suite and its catalog.
fn report_prepared(hub: &mut HubTask, name: &str, number: u64, digest: &str) {
    let prepared = DiscoverySummary {
        suite_digest: digest.to_owned(),
        catalog_digest: digest.to_owned(),
        cluster: None,
    };
    let (run, target) = (RunId("r".into()), TargetId(0));
    send_from_worker(
        hub,
        name,
        number,
        WorkerMessage::Prepared { run, target, result: Ok(prepared) },
    );
}

/// Reports that a worker cannot prepare the run's only target.
fn report_prepare_error(hub: &mut HubTask, name: &str, number: u64, message: &str) {
    let error = PrepareError { input: false, message: message.to_owned() };
    let (run, target) = (RunId("r".into()), TargetId(0));
    send_from_worker(
        hub,
        name,
        number,
        WorkerMessage::Prepared { run, target, result: Err(error) },
    );
}

/// Whether the run is over, and its warnings.
fn finished_and_warnings(hub: &mut HubTask) -> (bool, Vec<String>) {
    let run = hub.runs.get(&RunId("r".into())).unwrap();
    (run.is_scheduling_finished(), run.subscribe().status.warnings)
}

#[tokio::test]
async fn a_worker_with_a_different_suite_is_refused_and_the_others_continue() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    start_run(&mut hub, "r", &["a"]);
    report_prepared(&mut hub, "a-1", 1, "old");
    let mut stream = listen(&mut hub, "a-2");
    report_prepared(&mut hub, "a-2", 1, "new");
    let (over, warnings) = finished_and_warnings(&mut hub);
    assert!(!over);
    let [warning] = &warnings[..] else { panic!("{warnings:?}") };
    for part in ["worker a-2 cannot serve target t", "SHA-256 new", "worker a-1 has old", "hint"] {
        assert!(warning.contains(part), "{part:?} in {warning}");
    }
    // The first worker is lost before it sends its catalog, so the second one may choose the suite.
    let mut take_requests = || {
        let sent = sent(&mut stream).into_iter();
        sent.filter(|message| !matches!(message, CoordinatorMessage::Welcome { .. }))
            .collect::<Vec<_>>()
    };
    let before = take_requests();
    assert!(matches!(before[..], [CoordinatorMessage::Prepare(_)]), "{before:?}");
    let now = hub.clock.now();
    hub.with_run(&RunId("r".into()), |run| run.on_worker_lost(&worker("a-1"), "silent", now));
    assert_eq!(take_requests(), before, "it is asked again");
    report_prepared(&mut hub, "a-2", 2, "new");
    assert_eq!((finished_and_warnings(&mut hub).1.len(), refused(&mut hub).len()), (0, 0));
    let catalog = take_requests();
    assert!(matches!(catalog[..], [CoordinatorMessage::SendCatalog { .. }]), "{catalog:?}");
}

/// The workers that may not serve the run's only target.
fn refused(hub: &mut HubTask) -> Vec<String> {
    let run = hub.runs.get(&RunId("r".into())).unwrap();
    let target = run.subscribe().status.targets.remove(0);
    target.refused.into_iter().map(|refused| refused.worker).collect()
}

/// A hub with workers a-1, a-2, ... of one cluster, and a run that expects all of them, and possibly a
/// certain suite.
fn hub_with_workers(workers: u32, expected: Option<&str>) -> HubTask {
    let mut hub = hub();
    (1..=workers).for_each(|number| connect(&mut hub, &format!("a-{number}"), "a"));
    let mut setup = run_setup("r", &["a"]);
    setup.spec.clusters[0].workers = workers;
    setup.spec.targets[0].suite_digest = expected.map(str::to_owned);
    start_run_with(&mut hub, setup);
    hub
}

#[tokio::test]
async fn a_worker_cannot_override_the_suite_that_the_run_specifies() {
    let mut hub = hub_with_workers(2, Some("named"));
    report_prepared(&mut hub, "a-1", 1, "other");
    assert_eq!(
        (finished_and_warnings(&mut hub).0, refused(&mut hub)),
        (false, vec!["a-1".to_owned()])
    );
    report_prepared(&mut hub, "a-2", 1, "named");
    assert_eq!(
        (finished_and_warnings(&mut hub).0, refused(&mut hub)),
        (false, vec!["a-1".to_owned()])
    );

    let mut hub = hub_with_workers(1, Some("named"));
    report_prepared(&mut hub, "a-1", 1, "other");
    let (over, warnings) = finished_and_warnings(&mut hub);
    assert!(over && warnings[0].contains("that of the run has named"), "{warnings:?}");
}

#[tokio::test]
async fn the_majority_decides_and_not_the_first_worker() {
    let mut hub = hub_with_workers(3, None);
    for (worker, suite) in [("a-1", "old"), ("a-2", "new"), ("a-3", "new")] {
        assert_eq!(refused(&mut hub), [] as [&str; 0]);
        report_prepared(&mut hub, worker, 1, suite);
    }
    assert_eq!(
        (finished_and_warnings(&mut hub).0, refused(&mut hub)),
        (false, vec!["a-1".to_owned()])
    );
}

#[tokio::test]
async fn a_tie_between_suites_refuses_the_target() {
    let mut hub = hub_with_workers(2, None);
    report_prepared(&mut hub, "a-1", 1, "old");
    assert!(!finished_and_warnings(&mut hub).0);
    report_prepared(&mut hub, "a-2", 1, "new");
    assert!(finished_and_warnings(&mut hub).0);
}

#[tokio::test]
async fn a_missing_worker_has_no_vote() {
    let mut hub = hub_with_workers(2, None);
    let now = hub.clock.now();
    hub.with_run(&RunId("r".into()), |run| run.on_worker_lost(&worker("a-2"), "silent", now));
    report_prepared(&mut hub, "a-1", 1, "suite");
    let chosen = |hub: &mut HubTask| {
        let run = hub.runs.get(&RunId("r".into())).unwrap();
        run.has_suite(TargetId(0))
    };
    assert!(!chosen(&mut hub), "it may be on its way");
    let later = hub.clock.now() + Duration::from_secs(6);
    hub.with_run(&RunId("r".into()), |run| run.tick(later));
    assert!(chosen(&mut hub));
}

#[tokio::test]
async fn a_target_without_a_worker_that_has_its_suite_ends() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    connect(&mut hub, "b-1", "b");
    let setup = RunSetup {
        prior_record: Some(record_with_catalog("old").into()),
        ..run_setup("r", &["a", "b"])
    };
    start_run_with(&mut hub, setup);
    report_prepared(&mut hub, "a-1", 1, "new");
    assert!(!finished_and_warnings(&mut hub).0, "the other worker may have the old suite");
    report_prepared(&mut hub, "b-1", 1, "newer");
    let (over, warnings) = finished_and_warnings(&mut hub);
    assert!(over && warnings.len() == 2, "{warnings:?}");
    assert!(warnings[1].contains("has changed since the run started"), "{warnings:?}");
}

#[tokio::test]
async fn the_others_continue_without_a_worker_that_cannot_prepare() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    let mut stream = listen(&mut hub, "a-2");
    start_run(&mut hub, "r", &["a"]);
    report_prepare_error(&mut hub, "a-1", 1, "its disk is full");
    let worker_warning = "worker a-1 cannot serve target t: its disk is full";
    assert_eq!(finished_and_warnings(&mut hub), (false, vec![worker_warning.to_owned()]));
    report_prepared(&mut hub, "a-2", 1, "suite");
    let is_catalog_request =
        |message: &CoordinatorMessage| matches!(message, CoordinatorMessage::SendCatalog { .. });
    assert!(
        sent(&mut stream).iter().any(is_catalog_request),
        "it takes the place of the first one"
    );
    // Only the one that cannot prepare the target is left.
    let now = hub.clock.now();
    hub.with_run(&RunId("r".into()), |run| run.on_worker_lost(&worker("a-2"), "silent", now));
    assert_eq!(
        finished_and_warnings(&mut hub),
        (true, vec![worker_warning.to_owned()]),
        "the cause has the rest"
    );
}

#[tokio::test]
async fn a_cluster_is_refused_if_none_of_its_workers_can_prepare() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    connect(&mut hub, "b-1", "b");
    start_run(&mut hub, "r", &["a", "b"]);
    report_prepare_error(&mut hub, "b-1", 1, "no API server");
    let cluster_warning = "cluster b cannot serve target t: no API server".to_owned();
    assert_eq!(finished_and_warnings(&mut hub), (false, vec![cluster_warning]), "a is still there");
    report_prepare_error(&mut hub, "a-1", 1, "nor here");
    assert!(finished_and_warnings(&mut hub).0);
}

#[tokio::test]
async fn expected_workers_are_waited_for_for_a_while() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    let mut setup = run_setup("r", &["a"]);
    setup.spec.clusters[0].workers = 2;
    start_run_with(&mut hub, setup);
    report_prepare_error(&mut hub, "a-1", 1, "its disk is full");
    assert!(!finished_and_warnings(&mut hub).0);
    let later = hub.clock.now() + Duration::from_secs(6);
    hub.with_run(&RunId("r".into()), |run| run.tick(later));
    assert!(finished_and_warnings(&mut hub).0);
}

#[tokio::test]
async fn a_cluster_is_not_refused_while_its_good_worker_restarts() {
    let run = RunId("r".into());
    let hub_with_one_usable_worker = || {
        let mut hub = hub_with_workers(1, None);
        report_prepared(&mut hub, "a-1", 1, "suite");
        connect(&mut hub, "a-2", "a");
        report_prepare_error(&mut hub, "a-2", 1, "its disk is full");
        assert!(!finished_and_warnings(&mut hub).0);
        hub
    };
    let mut hub = hub_with_one_usable_worker();
    let now = hub.clock.now();
    hub.with_run(&run, |run| run.on_worker_lost(&worker("a-1"), "silent", now));
    assert!(finished_and_warnings(&mut hub).0, "the other one is of no use");

    let mut hub = hub_with_one_usable_worker();
    let (now, timeout) = (hub.clock.now(), hub.worker_timeout());
    let until = now + timeout;
    hub.with_run(&run, |run| run.on_worker_stopped(&worker("a-1"), until, now));
    assert!(!finished_and_warnings(&mut hub).0, "its successor may come");
    let late = until + Duration::from_secs(1);
    for run in hub.runs.values_mut() {
        run.report_silent_workers(&hub.workers, timeout, late);
    }
    assert!(finished_and_warnings(&mut hub).0, "nobody came");
}

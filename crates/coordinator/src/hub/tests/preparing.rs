//! Tests for target preparation, in which workers discover the suite and may fail or disagree.

use multibeam_model::link::{DiscoverySummary, PrepareError};

use super::*;

/// A worker has prepared the run's only target. Its suite and catalog have this digest.
fn prepared(hub: &mut HubTask, name: &str, number: u64, digest: &str) {
    let prepared = DiscoverySummary {
        suite_digest: digest.to_owned(),
        catalog_digest: digest.to_owned(),
        cluster: None,
    };
    let (run, target) = (RunId("r".into()), TargetId(0));
    say(hub, name, number, WorkerMessage::Prepared { run, target, result: Ok(prepared) });
}

/// A worker cannot prepare the run's only target.
fn unable(hub: &mut HubTask, name: &str, number: u64, message: &str) {
    let error = PrepareError { input: false, message: message.to_owned() };
    let (run, target) = (RunId("r".into()), TargetId(0));
    say(hub, name, number, WorkerMessage::Prepared { run, target, result: Err(error) });
}

/// Whether the run is over, and its warnings.
fn stand(hub: &mut HubTask) -> (bool, Vec<String>) {
    let run = hub.runs.get(&RunId("r".into())).unwrap();
    (run.is_over(), run.watch().status.warnings)
}

#[tokio::test]
async fn a_worker_with_a_different_suite_is_refused_and_the_others_continue() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    begin(&mut hub, "r", &["a"]);
    prepared(&mut hub, "a-1", 1, "old");
    let mut stream = listen(&mut hub, "a-2");
    prepared(&mut hub, "a-2", 1, "new");
    let (over, warnings) = stand(&mut hub);
    assert!(!over);
    let [warning] = &warnings[..] else { panic!("{warnings:?}") };
    for part in ["worker a-2 cannot serve target t", "SHA-256 new", "worker a-1 has old", "hint"] {
        assert!(warning.contains(part), "{part:?} in {warning}");
    }
    // The first one goes before it has sent its catalog. Then the other one may decide.
    let mut asked = || {
        let sent = sent(&mut stream).into_iter();
        sent.filter(|message| !matches!(message, CoordinatorMessage::Welcome { .. }))
            .collect::<Vec<_>>()
    };
    let before = asked();
    assert!(matches!(before[..], [CoordinatorMessage::Prepare(_)]), "{before:?}");
    let now = hub.clock.now();
    hub.with_run(&RunId("r".into()), |run| run.on_worker_lost(&worker("a-1"), "silent", now));
    assert_eq!(asked(), before, "it is asked again");
    prepared(&mut hub, "a-2", 2, "new");
    assert_eq!((stand(&mut hub).1.len(), refused(&mut hub).len()), (0, 0));
    let catalog = asked();
    assert!(matches!(catalog[..], [CoordinatorMessage::SendCatalog { .. }]), "{catalog:?}");
}

/// The workers that may not serve the run's only target.
fn refused(hub: &mut HubTask) -> Vec<String> {
    let run = hub.runs.get(&RunId("r".into())).unwrap();
    let target = run.watch().status.targets.remove(0);
    target.refused.into_iter().map(|refused| refused.worker).collect()
}

/// A hub with workers a-1, a-2, ... of one cluster, and a run that expects all of them, and possibly a
/// certain suite.
fn crew(workers: u32, expected: Option<&str>) -> HubTask {
    let mut hub = hub();
    (1..=workers).for_each(|number| connect(&mut hub, &format!("a-{number}"), "a"));
    let mut begin = a_run("r", &["a"]);
    begin.spec.clusters[0].workers = workers;
    begin.spec.targets[0].suite_digest = expected.map(str::to_owned);
    begin_as(&mut hub, begin);
    hub
}

#[tokio::test]
async fn a_worker_cannot_override_the_suite_that_the_run_specifies() {
    let mut hub = crew(2, Some("named"));
    prepared(&mut hub, "a-1", 1, "other");
    assert_eq!((stand(&mut hub).0, refused(&mut hub)), (false, vec!["a-1".to_owned()]));
    prepared(&mut hub, "a-2", 1, "named");
    assert_eq!((stand(&mut hub).0, refused(&mut hub)), (false, vec!["a-1".to_owned()]));

    let mut hub = crew(1, Some("named"));
    prepared(&mut hub, "a-1", 1, "other");
    let (over, warnings) = stand(&mut hub);
    assert!(over && warnings[0].contains("that of the run has named"), "{warnings:?}");
}

#[tokio::test]
async fn the_majority_decides_and_not_the_first_worker() {
    let mut hub = crew(3, None);
    for (worker, suite) in [("a-1", "old"), ("a-2", "new"), ("a-3", "new")] {
        assert_eq!(refused(&mut hub), [] as [&str; 0]);
        prepared(&mut hub, worker, 1, suite);
    }
    assert_eq!((stand(&mut hub).0, refused(&mut hub)), (false, vec!["a-1".to_owned()]));
}

#[tokio::test]
async fn a_tie_between_suites_refuses_the_target() {
    let mut hub = crew(2, None);
    prepared(&mut hub, "a-1", 1, "old");
    assert!(!stand(&mut hub).0);
    prepared(&mut hub, "a-2", 1, "new");
    assert!(stand(&mut hub).0);
}

#[tokio::test]
async fn a_missing_worker_has_no_vote() {
    let mut hub = crew(2, None);
    let now = hub.clock.now();
    hub.with_run(&RunId("r".into()), |run| run.on_worker_lost(&worker("a-2"), "silent", now));
    prepared(&mut hub, "a-1", 1, "suite");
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
    let begin = RunSetup { prior_record: Some(a_past("old").into()), ..a_run("r", &["a", "b"]) };
    begin_as(&mut hub, begin);
    prepared(&mut hub, "a-1", 1, "new");
    assert!(!stand(&mut hub).0, "the other worker may have the old suite");
    prepared(&mut hub, "b-1", 1, "newer");
    let (over, warnings) = stand(&mut hub);
    assert!(over && warnings.len() == 2, "{warnings:?}");
    assert!(warnings[1].contains("has changed since the run started"), "{warnings:?}");
}

#[tokio::test]
async fn the_others_continue_without_a_worker_that_cannot_prepare() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    let mut stream = listen(&mut hub, "a-2");
    begin(&mut hub, "r", &["a"]);
    unable(&mut hub, "a-1", 1, "its disk is full");
    let of_worker = "worker a-1 cannot serve target t: its disk is full";
    assert_eq!(stand(&mut hub), (false, vec![of_worker.to_owned()]));
    prepared(&mut hub, "a-2", 1, "suite");
    let asked =
        |message: &CoordinatorMessage| matches!(message, CoordinatorMessage::SendCatalog { .. });
    assert!(sent(&mut stream).iter().any(asked), "it takes the place of the first one");
    // Only the one that cannot prepare the target is left.
    let now = hub.clock.now();
    hub.with_run(&RunId("r".into()), |run| run.on_worker_lost(&worker("a-2"), "silent", now));
    assert_eq!(stand(&mut hub), (true, vec![of_worker.to_owned()]), "the cause has the rest");
}

#[tokio::test]
async fn a_cluster_is_refused_if_none_of_its_workers_can_prepare() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    connect(&mut hub, "b-1", "b");
    begin(&mut hub, "r", &["a", "b"]);
    unable(&mut hub, "b-1", 1, "no API server");
    let of_cluster = "cluster b cannot serve target t: no API server".to_owned();
    assert_eq!(stand(&mut hub), (false, vec![of_cluster]), "a is still there");
    unable(&mut hub, "a-1", 1, "nor here");
    assert!(stand(&mut hub).0);
}

#[tokio::test]
async fn expected_workers_are_waited_for_for_a_while() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    let mut begin = a_run("r", &["a"]);
    begin.spec.clusters[0].workers = 2;
    begin_as(&mut hub, begin);
    unable(&mut hub, "a-1", 1, "its disk is full");
    assert!(!stand(&mut hub).0);
    let later = hub.clock.now() + Duration::from_secs(6);
    hub.with_run(&RunId("r".into()), |run| run.tick(later));
    assert!(stand(&mut hub).0);
}

#[tokio::test]
async fn a_cluster_is_not_refused_while_its_good_worker_restarts() {
    let run = RunId("r".into());
    let one_is_left = || {
        let mut hub = crew(1, None);
        prepared(&mut hub, "a-1", 1, "suite");
        connect(&mut hub, "a-2", "a");
        unable(&mut hub, "a-2", 1, "its disk is full");
        assert!(!stand(&mut hub).0);
        hub
    };
    let mut hub = one_is_left();
    let now = hub.clock.now();
    hub.with_run(&run, |run| run.on_worker_lost(&worker("a-1"), "silent", now));
    assert!(stand(&mut hub).0, "the other one is of no use");

    let mut hub = one_is_left();
    let (now, patience) = (hub.clock.now(), hub.worker_timeout());
    let until = now + patience;
    hub.with_run(&run, |run| run.on_worker_stopped(&worker("a-1"), until, now));
    assert!(!stand(&mut hub).0, "its successor may come");
    let late = until + Duration::from_secs(1);
    for run in hub.runs.values_mut() {
        run.report_silent_workers(&hub.workers, patience, late);
    }
    assert!(stand(&mut hub).0, "nobody came");
}

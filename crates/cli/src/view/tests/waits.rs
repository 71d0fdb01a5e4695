//! Tests the output for runs that are queued, blocked, or cancelled.

use super::*;

#[test]
fn queueing_is_printed_live_and_after_attaching() {
    let mut script = ScriptedRun::new(&[("t", &["east"])]);
    let behind = multibeam_model::ids::RunId::from("20260101-000000-0001");
    script.at(0.1).push_event(EventKind::Queued { behind, cluster: ClusterId(0) });
    let waits = "queued: waits for run 20260101-000000-0001, which also needs cluster east\n";
    let text = plain(&script);
    assert!(text.ends_with(&format!("[    0.1s] {waits}")), "{text}");
    let mut out = Vec::new();
    PlainView::new(&mut out, Style::PLAIN).update(&script.status(), None).unwrap();
    let text = String::from_utf8(out).unwrap();
    assert_eq!(text, format!("following run 20260101-000000-ab12 (nightly)\n{waits}"));
    script.at(9.0).push_event(EventKind::Dequeued);
    assert!(plain(&script).ends_with("[    9.0s] no longer queued: its clusters are free\n"));
}

#[test]
fn an_unresponsive_worker_and_its_recovery_are_printed() {
    let mut script = ScriptedRun::new(&[("t", &["east"])]);
    let (worker, cluster) = ("w0".to_owned(), ClusterId(0));
    let (since, until) = (at(10.0), at(81.0));
    script.at(26.0).push_event(EventKind::WorkerSilent {
        worker: worker.clone(),
        cluster,
        since,
        until,
    });
    script.at(40.0).push_event(EventKind::WorkerHeard { worker, cluster });
    let text = plain(&script);
    let lines: Vec<&str> = text.lines().skip(1).collect();
    assert_eq!(
        lines,
        [
            "[   26.0s] east  worker w0 unresponsive for 16s, times out in 55s",
            "[   40.0s] east  worker w0 is responding again",
        ]
    );
}

#[test]
fn specs_interrupted_by_a_cancel_are_one_line_and_not_failures() {
    let mut script = ScriptedRun::new(&[("v1.36", &["a"]), ("v1.35", &["b"])]);
    for target in 0..2 {
        script.prepared(target, 9, 0, 60).session(target + 1, target, target, 2);
    }
    script.done(1, "is broken", SpecState::Failed, "no");
    script.push_event(EventKind::Cancelling { force: false });
    for spec in ["one", "two"] {
        let why = "Interrupted by User";
        script.done(1, spec, SpecState::Interrupted, why).done(
            2,
            spec,
            SpecState::Interrupted,
            why,
        );
    }
    let log = plain(&script);
    assert!(log.contains(" interrupted: one (a, 3.2s)\n") && !log.contains("by User"), "{log}");
    let mut status = script.status();
    // A permanently lost spec counts as a failure even if the run is cancelled.
    let mut lost = status.targets[1].failures.remove(1);
    lost.lost = true;
    status.targets[1].failures.push(lost);
    let text = summary(&status, Style::PLAIN);
    let (_, after_table) = text.split_once("\n\n").unwrap();
    let expected = "\
1 spec failed, 1 spec lost
  failed is broken
    fails in v1.36
    | no

  lost two
    fails in v1.35
    | Interrupted by User

3 specs interrupted by the cancellation

run ";
    assert!(after_table.starts_with(expected), "{text}");
}

#[test]
fn attaching_shows_why_a_cluster_is_unavailable() {
    let mut script = ScriptedRun::new(&[("t", &["east", "west"])]);
    let (cluster, detail) = (ClusterId(1), "10.0.0.1:6443 refuses connections".to_owned());
    script.at(0.1).push_event(EventKind::ClusterReady { cluster, ready: false, detail });
    script
        .at(4.0)
        .push_event(EventKind::ClusterGivenUp { cluster, reason: "it is too late".to_owned() });
    let mut out = Vec::new();
    PlainView::new(&mut out, Style::PLAIN).update(&script.status(), None).unwrap();
    let text = String::from_utf8(out).unwrap();
    assert_eq!(
        text.lines().skip(1).collect::<Vec<_>>(),
        [
            "[    4.0s] west  is unavailable: 10.0.0.1:6443 refuses connections",
            "[    4.0s] west  given up: it is too late",
        ]
    );
}

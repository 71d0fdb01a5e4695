//! Each step of an `Ordered` container has its own ending, and no ending hides a failure.

use nix::sys::signal::Signal;
use serde_json::json;

use crate::nightly_runs::assert_has;
use crate::support::generated::{GeneratedSuite, it, marked, node, ordered, synchronized};
use crate::support::interrupted::{Case, Event};

#[test]
fn slow_a_stop_in_a_later_step_is_no_failure() {
    Case::new(Event::Stop).check();
}

#[test]
fn slow_a_cancel_keeps_the_steps_that_have_finished() {
    Case::new(Event::Cancel).check();
}

#[test]
fn slow_a_step_that_reaches_its_time_limit_fails_and_holds_back_the_next() {
    Case::new(Event::TimeLimit).check();
    let case = Case { has_failed: true, ..Case::new(Event::TimeLimit) };
    case.check();
    Case { later_steps: 0, has_pending_step: true, ..case }.check();
}

#[test]
fn slow_a_failure_stays_if_its_clean_up_outlasts_a_stop() {
    let case = Case { has_failed: true, ..Case::new(Event::Stop) };
    case.check();
    Case { earlier_steps: Vec::new(), later_steps: 0, ..case }.check();
}

#[test]
fn slow_a_failure_stays_if_a_second_signal_ends_its_clean_up() {
    let suite = GeneratedSuite::new(&[it("keeps its data", &["stick", "pass"])]);
    suite.run_file(|file| file.target("t", &["a"]));
    let run = suite.start_paused("run -f run.yaml");
    run.signal(Signal::SIGTERM);
    run.wait_for_output("cleaning up");
    run.signal_again(Signal::SIGTERM);
    let _ = run.wait().expect(2);
    suite.output("run --resume", 1);
    assert_eq!(suite.results().report("t").spec("keeps its data").message(), "node 1 fails");
}

#[test]
fn slow_a_spec_is_not_skipped_if_the_only_cluster_that_can_run_it_dies() {
    let case = Case { earlier_steps: Vec::new(), later_steps: 0, ..Case::new(Event::Outage) };
    Case { has_skipping_cluster: true, ..case }.check();
}

#[test]
fn a_stop_during_an_offer_is_no_success() {
    let device = marked("Serial", it("allocates a device", &["skip", "pause"]));
    let suite = GeneratedSuite::new(&[it("mounts a volume", &["pass"]), device]);
    suite.run_file(|file| file.target("t", &["a", "b"]));
    let run = suite.start_paused("run -f run.yaml");
    run.signal(Signal::SIGTERM);
    let _ = run.wait().expect(2);
    let results = suite.results();
    assert_eq!(results.junit("t").case("allocates a device").status, "interrupted");
    assert!(results.log("t").contains("FAIL!"));
}

#[test]
fn only_the_step_that_was_running_is_lost_and_each_cluster_is_torn_down() {
    Case { has_skipping_cluster: true, ..Case::new(Event::Kill) }.check();
}

#[test]
fn slow_a_lost_serial_spec_does_not_run_again_for_the_teardown() {
    Case { is_serial: true, ..Case::new(Event::Kill) }.check();
}

#[test]
fn a_failure_on_a_second_cluster_is_counted_and_shown() {
    let steps = [it("sets up IPv6", &["skip"]), it("is upgraded", &["fail", "panic"])];
    let suite = GeneratedSuite::new(&[ordered("operator", &steps)]);
    suite.run_file(|file| file.target("t", &["a", "b"]));
    assert_has(&suite.output("run -f run.yaml", 1), &["on cluster a, b"]);
    assert_has(&suite.output("merge results --results merged", 1), &["on cluster a, b"]);
    let results = suite.results();
    let rows = &results.summary()["byCluster"][0]["clusters"];
    assert_eq!(json!([rows[0]["failed"], rows[1]["failed"]]), json!([1, 1]));
    for file in ["t/report.json", "t/junit_01.xml"] {
        assert_has(&results.read(file), &["node 3 fails", "node 3 panics"]);
    }
}

#[test]
fn fail_fast_sees_a_failed_step_of_a_container_that_is_lost() {
    let steps = [it("keeps its data", &["fail", "pass"]), it("can be detached", &["kill", "pass"])];
    let mut container = ordered("volume", &steps);
    container["marks"] = json!(["Ordered", "ContinueOnFailure"]);
    let wipes = marked("Serial", it("wipes the cluster", &["pass"]));
    let before = synchronized("SynchronizedBeforeSuite", &["pass"], &["pass"]);
    let suite = GeneratedSuite::new(&[container, wipes, before, node("AfterSuite", &["pass"])]);
    suite.run_file(|file| file.target("t", &["a"]).set(&["failFast"], true));
    suite.output("run -f run.yaml", 2);
    assert_eq!((suite.runs_of("It").len(), suite.runs_of("AfterSuite").len()), (2, 1));
}

#[test]
fn slow_a_teardown_that_is_always_killed_is_given_up() {
    let spec = marked("Serial", it("lists a million objects", &["kill"]));
    let suite = GeneratedSuite::new(&[spec, node("AfterSuite", &["kill"])]);
    suite.run_file(|file| file.target("t", &["a"]));
    suite.output("run -f run.yaml", 2);
    assert_eq!((suite.runs_of("It").len(), suite.runs_of("AfterSuite").len()), (3, 3));
}

#[test]
fn slow_fail_fast_does_not_interrupt_the_next_step_of_a_serial_container() {
    let mut container =
        ordered("volume", &[it("keeps its data", &["fail"]), it("can be detached", &["wait=2s"])]);
    container["marks"] = json!(["Ordered", "ContinueOnFailure", "Serial"]);
    let suite = GeneratedSuite::new(&[container]);
    suite.run_file(|file| file.target("t", &["a"]).set(&["failFast"], true));
    suite.output("run -f run.yaml", 1);
    assert_eq!(suite.results().target("t")["specs"]["states"], json!({"passed": 1, "failed": 1}));
}

#[test]
fn slow_a_known_failure_that_hangs_in_its_clean_up_is_not_excused() {
    let suite = GeneratedSuite::new(&[it("keeps its data", &["stick"])]);
    suite.run_file(|file| {
        file.target("t", &["a"])
            .set(&["specTimeout", "default"], "1s")
            .set(&["limits", "grace"], "1s")
    });
    suite.scratch.write("known.txt", "known keeps its data\n");
    suite.output("run -f run.yaml --notes known.txt", 1);
    let gate = suite.start("grid results --gate").wait();
    assert_ne!(gate.code(), 0, "{gate:?}");
}

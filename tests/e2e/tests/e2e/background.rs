//! Detached runs, which continue without a terminal.

use multibeam_e2e::{RunFile, Scratch, suites, wait_for};
use nix::unistd::{Pid, getsid};
use serde_json::{Value, json};

use crate::support::processes::{self, DetachedRunGuard};

/// The conformance-shaped suite. All of its specs pass.
fn shaped(scale: u32) -> RunFile {
    RunFile::new(&suites::shaped(suites::KUBERNETES))
        .processes(4)
        .env("SHAPED_SCALE", &scale.to_string())
        .target("t", &["a"])
}

fn state(scratch: &Scratch) -> String {
    let runs = scratch.run(["runs", "--json"]).expect(0).stdout;
    let runs: Value = serde_json::from_str(&runs).unwrap();
    runs[0]["state"].as_str().unwrap().to_owned()
}

#[test]
fn a_detached_run_is_found_stopped_and_resumed() {
    let scratch = Scratch::new();
    let _background = DetachedRunGuard(&scratch);
    let file = scratch.run_file("run.yaml", scratch.gated(shaped(1000)));
    let detached = scratch.run(["run", "--detach", "-f", file.to_str().unwrap()]).expect(0);
    let run = scratch.results().run();
    assert_eq!(detached.stdout, format!("{run}\n"));
    assert!(
        detached.stderr.contains(&format!("  multibeam attach {run}\n")),
        "{}",
        detached.stderr
    );
    assert_eq!(state(&scratch), "running");

    let process = processes::background(scratch.path()).expect("a process in the background");
    let pid = Pid::from_raw(process.pid);
    assert_eq!(getsid(Some(pid)), Ok(pid), "it has a session of its own");
    let again = scratch.run(["run", "--resume", &run, "--detach"]).expect(3);
    assert!(again.stderr.contains("is in progress"), "{}", again.stderr);

    scratch.wait_for_a_spec("a");
    let attached = scratch.start(["attach", "--plain"]);
    attached.wait_for_output("following run");
    // `stop` is idempotent.
    for _ in 0..2 {
        let stopped = scratch.run(["stop"]);
        assert!(stopped.code() == 0 || stopped.stderr.contains("not running"), "{stopped:?}");
    }
    let attached = attached.wait().expect(2);
    assert!(attached.stderr.contains("was stopped"), "{}", attached.stderr);
    wait_for("the end of the program", || (state(&scratch) == "left").then_some(()));
    let listed = scratch.run(["runs"]).expect(0).stdout;
    assert_eq!(listed.split_whitespace().nth(1), Some("stopped"), "{listed}");

    let resumed = scratch.run(["run", "--resume", "--detach"]).expect(0);
    assert_eq!(resumed.stdout, format!("{run}\n"));
    let attached = scratch.start(["attach", "--plain"]);
    attached.wait_for_output("following run");
    scratch.open_gate();
    let attached = attached.wait().expect(0);
    assert!(attached.stdout.contains(&format!("run {run}: passed")), "{}", attached.stdout);
    // All files are there as soon as the command has ended.
    let results = scratch.results();
    assert_eq!(results.summary()["verdict"], "passed");
    assert_eq!(results.report("t").count("passed"), 402);
    assert_eq!(results.target("t")["lostAttempts"], json!([]));
    results.assert_timed_from_before_the_checks();
    let time = attached.stdout.split_once("1 target in ").unwrap().1.lines().next().unwrap();
    assert!(time.ends_with(" since it was resumed"), "{time}");
    assert!(results.read("index.html").contains(&format!("took {time}")), "{time}");
}

#[test]
fn slow_mistakes_of_a_detached_run_are_shown_at_once() {
    let scratch = Scratch::new();
    let _background = DetachedRunGuard(&scratch);
    let missing = scratch.write("run.yaml", &shaped(1).set(&["suite", "binary"], "no.test").text());
    let refused = scratch.run(["run", "--detach", "-f", missing.to_str().unwrap()]).expect(3);
    assert!(
        refused.stderr.contains("run.yaml:") && refused.stderr.contains("no.test"),
        "{refused:?}"
    );
    assert_eq!((refused.stdout.as_str(), scratch.runs().len()), ("", 0));

    let file = scratch.run_file("run.yaml", shaped(300));
    let _ = scratch.run(["run", "--detach", "-f", file.to_str().unwrap()]).expect(0);
    scratch.wait_for_a_spec("a");
    let _ = scratch.run(["cancel"]).expect(0);
    wait_for("the end of the program", || (state(&scratch) == "ended").then_some(()));
    wait_for("its socket", || processes::background(scratch.path()).is_none().then_some(()));
    // Errors of the background process are shown too.
    let refused = scratch.run(["run", "--detach", "--resume", &scratch.results().run()]).expect(3);
    assert!(refused.stderr.contains("was cancelled"), "{}", refused.stderr);
}

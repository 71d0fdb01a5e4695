//! Evidence, causes, and the timeline outlive every service.

use std::fs;
use std::path::PathBuf;

use multibeam_e2e::{Results, RunFile, Scratch, suites, wait_for};
use serde_json::{Value, json};

use crate::evidence::{offer_watches, one_failure, wait_until_seen};
use crate::report_dir::writing_suite;
use crate::support::lab::{Lab, shaped};
use crate::support::system::System;

fn fetch(system: &System<'_>, scratch: &Scratch, to: &str) -> (Results, String) {
    let output = system.run(&["results", "--to", to]).expect(0);
    (Results::at(scratch.path().join(to)), output.stderr)
}

/// A copy of the shaped suite whose failure messages report a timeout, so that a cause can match them.
fn suite_with_timeout_message(scratch: &Scratch) -> PathBuf {
    let path = scratch.path().join("waits.test");
    fs::copy(suites::shaped(suites::KUBERNETES), &path).unwrap();
    let mut bytes = fs::read(&path).unwrap();
    let message = b"asks for a failure here";
    let offset = bytes.windows(message.len()).position(|window| window == message).unwrap();
    bytes[offset..][..message.len()].copy_from_slice(b"timed out waiting a lot");
    fs::write(&path, bytes).unwrap();
    path
}

#[test]
fn slow_a_cause_is_in_the_html_report_from_a_restored_backup() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("a");
    offer_watches(&cluster);
    let mut system = System::without_workers(&scratch);
    let flags = ["--kubeconfig", cluster.kubeconfig.to_str().unwrap()];
    let _worker = system.worker_with("a", "a", "data", &flags);
    let file = one_failure(&cluster)
        .set(&["suite", "binary"], json!(suite_with_timeout_message(&scratch)));
    let run = system.submit(scratch.gated(file));
    cluster.add_namespace_of_running_spec("own", &scratch);
    wait_until_seen(&cluster, "/api/v1/namespaces");
    let pod = json!({
        "spec": {"nodeName": "west-1"},
        "status": {"phase": "Failed", "reason": "Evicted", "message": "low on memory"},
    });
    cluster.server.objects(|objects| objects.put("/api/v1/namespaces/own/pods/web", pod));
    wait_until_seen(&cluster, "/api/v1/pods");
    let timeline = |results: &Results| {
        let text = fs::read(results.path().join("timeline.json")).ok()?;
        serde_json::from_slice::<Value>(&text).ok()
    };
    wait_for("the plan", || timeline(&fetch(&system, &scratch, "early").0));
    scratch.write("gate.parallel", "");
    let before = system.finish(&run, 1);
    let cause = "A kubelet evicted or refused pods";
    assert!(before.read("index.html").contains(cause), "{}", before.summary());

    system.replace_aggregator("restored", || {
        let _ = scratch.run(["aggregator", "backup", "ledger", "backup"]).expect(0);
        let _ = scratch.run(["aggregator", "restore", "restored", "--from", "backup"]).expect(0);
    });
    system.replace_coordinator();
    let (after, stderr) = fetch(&system, &scratch, "after");
    assert!(!stderr.contains("warning"), "{stderr}");
    assert!(after.read("index.html").contains(cause));
    assert_eq!(after.summary()["causes"], before.summary()["causes"]);
    assert_eq!(timeline(&after).unwrap(), timeline(&before).unwrap());
    // The restored results have the same files, without duplicates.
    assert_eq!(after.read("checksums.sha256"), before.read("checksums.sha256"));
    let _ = system.run(&["attach", "--json"]).expect(1);
}

#[test]
fn slow_a_worker_that_has_left_is_still_in_the_timeline_of_the_next_coordinator() {
    let scratch = Scratch::new();
    let mut system = System::start(&scratch);
    let file = shaped(5000).env("SHAPED_NEEDS_API", "");
    let file = file.set(&["suite", "focus"], json!(["should get a host IP"]));
    let run = system.submit(scratch.gated(file).target("t", &["b"]));
    scratch.wait_for_a_spec("b");
    let leaving_worker = system.workers.pop().unwrap();
    leaving_worker.signal(nix::sys::signal::Signal::SIGTERM);
    let _ = leaving_worker.wait();
    scratch.open_gate();
    let _worker = system.worker("b", "b", "b-2");
    let before = system.finish(&run, 0).read("timeline.json");
    assert!(before.contains("worker-left"), "{before}");
    system.replace_coordinator();
    assert_eq!(fetch(&system, &scratch, "after").0.read("timeline.json"), before);
}

#[test]
fn slow_files_that_do_not_fit_in_the_ledger_are_named_when_they_are_lost() {
    let scratch = Scratch::new();
    let mut system = System::start(&scratch);
    let mut rng = fastrand::Rng::with_seed(1);
    let noise = scratch.path().join("noise");
    fs::write(&noise, Vec::from_iter((0..900_000).map(|_| rng.u8(..)))).unwrap();
    let file = RunFile::new(&writing_suite(&scratch)).target("t", &["b"]);
    let path = scratch.run_file("run.yaml", file.env("COPIES", noise.to_str().unwrap()));
    let args = ["run", "--plain", "-f", path.to_str().unwrap(), "--report-dir", "out"];
    let output = system.run(&args).expect(0);
    let printed = output.stdout + &output.stderr;
    assert!(printed.contains("no space for some files of suites (3 MiB for each run"), "{printed}");
    let files = |results: &Results| {
        (1..=4).filter(|n| results.path().join(format!("t/files/{n}.bin")).exists()).count()
    };
    assert_eq!(files(&scratch.results()), 4);
    let (before, _) = fetch(&system, &scratch, "before");

    system.replace_coordinator();
    let (after, printed) = fetch(&system, &scratch, "after");
    assert_eq!(files(&after), 3);
    let lost = "the ledger did not keep 1 file of workers (900 kB)";
    assert!(printed.contains(lost), "{printed}");
    assert!(after.read("index.html").contains(lost));
    let again = system.run(&["results"]).expect(0);
    assert!(!again.stderr.contains(lost), "the first copy has all files");

    // Another run replaces only the copy that has nothing more than the ledger.
    let next = system.submit(RunFile::new(&writing_suite(&scratch)).target("t", &["b"]));
    let _ = system.finish(&next, 0);
    let refusal = system.run(&["results", &next, "--to", "before"]).expect(3).stderr;
    assert!(refusal.contains(".bin would be lost"), "{refusal}");
    assert_eq!(files(&before), 4);
    let _ = system.run(&["results", &next, "--to", "after"]).expect(0);
    assert_eq!(files(&after), 0);
}

#[test]
fn slow_a_worker_that_leaves_during_a_takeover_tells_the_next_coordinator() {
    let scratch = Scratch::new();
    let mut system = System::start(&scratch);
    let file = shaped(5000).env("SHAPED_NEEDS_API", "");
    let file = file.set(&["suite", "focus"], json!(["should get a host IP"]));
    let run = system.submit(scratch.gated(file).target("t", &["b"]));
    scratch.wait_for_a_spec("b");
    system.kill_coordinator(0);
    let leaving_worker = system.workers.pop().unwrap();
    leaving_worker.signal(nix::sys::signal::Signal::SIGTERM);
    wait_for("its wait", || {
        leaving_worker.stderr().contains("waiting for a coordinator, ").then_some(())
    });
    system.restart_coordinator();
    let stderr = leaving_worker.wait().expect(0).stderr;
    assert!(!stderr.contains("no coordinator could be told"), "{stderr}");
    scratch.open_gate();
    let _worker = system.worker("b", "b", "b-2");
    let timeline = system.finish(&run, 0).read("timeline.json");
    assert!(timeline.contains("worker-left"), "{timeline}");
}

#[test]
fn slow_the_grid_knows_the_clusters_and_skips_of_detached_runs() {
    let lab = Lab::new();
    let scratch = Scratch::new();
    let cluster = lab.cluster("a");
    let mut system = System::without_workers(&scratch);
    let flags = ["--kubeconfig", cluster.kubeconfig.to_str().unwrap()];
    let _worker = system.worker_with("a", "a", "data", &flags);
    for (kernel, fails, status) in [("6.1", "^$", 0), ("6.8", ".", 1)] {
        let node = json!({"status": {"nodeInfo": {"kernelVersion": kernel}}});
        cluster.server.objects(|objects| objects.put("/api/v1/nodes/n", node));
        let file = shaped(20_000).set(&["suite", "focus"], json!(["mount an API token"]));
        let file = file.set(&["probe"], "off").env("SHAPED_FAIL", fails).target_json(json!({
            "name": "t",
            "clusters": [{"name": "a"}],
            "alsoSkip": [{"pattern": "host IP", "reason": "it has none"}],
        }));
        let _ = system.run(&["attach", &system.submit(file)]).expect(status);
    }
    system.replace_coordinator();
    // The second time, the runs come from the cache.
    for _ in 0..2 {
        let gate_report = system.run(&["grid", "--gate", "--json"]).expect(0).stdout;
        let gate_report: Value = serde_json::from_str(&gate_report).unwrap();
        let changes = json!([{"what": "cluster's kernel", "before": "6.1", "now": "6.8"}]);
        assert_eq!(gate_report["targets"][0]["changes"], changes);
    }
    let stdout = system.run(&["grid", "--gate"]).expect(0).stdout;
    assert!(stdout.contains("host IP: it has none"), "{stdout}");
    let results = fetch(&system, &scratch, "last").0;
    let context: Value = serde_json::from_str(&results.read("t/context.json")).unwrap();
    assert_eq!(context["cluster"]["kernel"], json!(["6.8"]));
    assert_eq!(context["skips"][0]["reason"], "it has none");
}

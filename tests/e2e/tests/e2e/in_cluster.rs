//! Runs whose workers are pods. The fake API server runs each pod as a process, and supports exec and port forwarding
//! as a real one does.

use std::collections::BTreeMap;
use std::process::Command;

use multibeam_apiserver::Reply;
use multibeam_e2e::{Program, RunFile, Scratch, program_path, suites, trace, wait_for};
use nix::sys::signal::Signal;
use serde_json::json;

use crate::support::lab::{Cluster, Lab, shaped, target};
use crate::support::processes::{self, DetachedRunGuard};

/// 40 specs, 8 of them Serial.
const FOCUS: &str = r"\[sig-(auth|cli|instrumentation|scheduling)\]";

/// A run in pods whose image has the shaped suite. The run file names no local suite binary.
fn in_cluster_run_file(scale: u32, clusters: &[&Cluster<'_>]) -> RunFile {
    shaped(scale)
        .without_binary()
        .set(&["suite", "focus"], json!([FOCUS]))
        .set(&["pods"], json!({"suite": suites::shaped(suites::KUBERNETES), "patience": "30s"}))
        .set(&["limits"], json!({"grace": "2s", "lease": "10s", "heartbeat": "1s"}))
        .target_json(target("t", clusters))
}

fn start(scratch: &Scratch, file: RunFile) -> Program {
    start_without_launcher(scratch, with_launcher(scratch, file))
}

/// Gives the pods a tiny launcher that executes `multibeam` from this host. Uploading an unoptimised binary takes
/// longer than most of these runs; `host` and `switching::scripts` do upload it.
pub(crate) fn with_launcher(scratch: &Scratch, file: RunFile) -> RunFile {
    let source = format!(
        "#include <unistd.h>\nint main(int count, char **words) {{ return execv({:?}, words); }}",
        program_path()
    );
    with_c_program(scratch, file, &source)
}

/// Compiles `source`, and has it uploaded to the pods in place of `multibeam`.
fn with_c_program(scratch: &Scratch, file: RunFile, source: &str) -> RunFile {
    let source = scratch.write("launcher.c", source);
    let program = scratch.path().join("multibeam");
    let compiled = Command::new("cc").arg("-o").arg(&program).arg(source).status();
    assert!(compiled.unwrap().success(), "cc");
    file.set(&["pods", "program"], program.to_str())
}

fn start_without_launcher(scratch: &Scratch, file: RunFile) -> Program {
    let path = scratch.run_file("run.yaml", file);
    scratch.start(["run".as_ref(), "--plain".as_ref(), "-f".as_ref(), path.as_os_str()])
}

/// The paths of all objects outside kube-system, which has the cluster's own objects and the run lock.
fn objects(cluster: &Cluster<'_>) -> Vec<String> {
    let is_outside_kube_system = |path: &&String| !path.contains("/kube-system");
    cluster
        .server
        .objects(|objects| objects.all.keys().filter(is_outside_kube_system).cloned().collect())
}

fn pods(cluster: &Cluster<'_>) -> Vec<String> {
    objects(cluster).into_iter().filter(|path| path.contains("/pods/")).collect()
}

fn wait_for_specs(scratch: &Scratch, cluster: &str, count: usize) {
    let finished_specs =
        || scratch.trace(cluster).iter().filter(|line| line.event == "end").count();
    wait_for("specs to end", || (finished_specs() >= count).then_some(()));
}

#[test]
fn slow_workers_in_pods_rejoin_after_multibeam_was_paused() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("a");
    cluster.server.run_pods();
    // The Serial specs wait, so the run cannot end before the pause.
    scratch.write("gate.parallel", "");
    let program = start(&scratch, scratch.gated(in_cluster_run_file(100, &[&cluster])));
    wait_for_specs(&scratch, "a", 2);
    // The pause has to outlast the lease and its margin, and a paused coordinator cannot show when it has.
    program.signal(Signal::SIGSTOP);
    std::thread::sleep(std::time::Duration::from_secs(13));
    program.signal(Signal::SIGCONT);
    scratch.open_gate();
    let _ = program.wait().expect(0);
    assert_eq!(scratch.results().report("t").count("passed"), 40);
    assert_eq!(objects(&cluster), [""; 0]);
}

/// Every spec has passed in the report, and nothing is left in the cluster.
fn assert_complete(scratch: &Scratch, cluster: &Cluster<'_>) {
    let report = scratch.results().report("t");
    assert!(report.suite_succeeded);
    assert_eq!(report.count("passed"), 40);
    trace::assert_serial_alone(cluster.name, &trace::executions(&scratch.trace(cluster.name)));
    assert_eq!(objects(cluster), [""; 0]);
    assert_eq!(cluster.lock_holder(), None);
}

#[test]
fn slow_a_run_in_pods_continues_when_streams_break_and_pods_are_lost() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    east.server.run_pods();
    let scratch = Scratch::new();
    let program =
        start(&scratch, in_cluster_run_file(60, &[&east]).set(&["defaults", "workers"], 2));
    wait_for_specs(&scratch, east.name, 3);
    assert_eq!(pods(&east).len(), 2);
    east.server.cut_streams();
    let before = trace::executions(&scratch.trace(east.name)).len();
    wait_for_specs(&scratch, east.name, before + 3);
    let first = pods(&east);
    east.server.delete(&first[0]);
    let output = program.wait().expect(0);
    assert!(output.stderr.contains("registry.k8s.io/conformance:v1.36.2"), "{}", output.stderr);
    assert_complete(&scratch, &east);
    // The broken streams cost nothing: specs ran again only because of the deleted pod. Each of its two processes may
    // have had one spec running, and one that had just started.
    let mut runs: BTreeMap<String, usize> = BTreeMap::new();
    for execution in trace::executions(&scratch.trace(east.name)) {
        *runs.entry(execution.start.text).or_default() += 1;
    }
    let repeated = runs.values().filter(|runs| **runs > 1).count();
    assert!(repeated <= 4, "{runs:#?}");
}

#[test]
fn slow_a_killed_run_finds_its_pods_again() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    east.server.run_pods();
    let scratch = Scratch::new();
    let program = start(&scratch, in_cluster_run_file(60, &[&east]));
    wait_for_specs(&scratch, east.name, 3);
    program.signal(Signal::SIGKILL);
    let _ = program.wait().expect(128 + 9);
    let surviving_pods = pods(&east);
    assert_eq!(surviving_pods.len(), 1, "{surviving_pods:?}");
    let run = scratch.results().run();
    let resumed = scratch.start(["run", "--plain", "--resume", &run]);
    wait_for_specs(&scratch, east.name, 6);
    assert_eq!(pods(&east), surviving_pods, "it has started another one");
    let _ = resumed.wait().expect(0);
    assert_complete(&scratch, &east);
}

#[test]
fn slow_a_detached_run_keeps_its_pods_and_removes_them_in_the_end() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    east.server.run_pods();
    let scratch = Scratch::new();
    let _background = DetachedRunGuard(&scratch);
    let file =
        scratch.run_file("run.yaml", with_launcher(&scratch, in_cluster_run_file(60, &[&east])));
    let args = ["run", "--detach", "--in-cluster", "-f", file.to_str().unwrap()];
    let detached = scratch.run(args).expect(0);
    let run = scratch.results().run();
    assert_eq!(detached.stdout, format!("{run}\n"));
    // The command has ended, and the pods are still served.
    wait_for_specs(&scratch, east.name, 3);
    assert_eq!(pods(&east).len(), 1);
    let attached = scratch.run(["attach", "--plain"]).expect(0);
    assert!(attached.stdout.contains(&format!("run {run}: passed")), "{}", attached.stdout);
    wait_for("its end", || processes::background(scratch.path()).is_none().then_some(()));
    assert_complete(&scratch, &east);
}

#[test]
fn slow_abandoned_pods_remove_themselves_and_new_ones_clean_up() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    east.server.run_pods();
    let scratch = Scratch::new();
    let program = start(&scratch, in_cluster_run_file(60, &[&east]));
    east.add_namespace_of_running_spec("left-behind", &scratch);
    program.signal(Signal::SIGKILL);
    let _ = program.wait().expect(128 + 9);
    let is_empty = || objects(&east) == ["/api/v1/namespaces/left-behind"];
    wait_for("a cluster without our objects", || is_empty().then_some(()));

    let _ = scratch.run(["run", "--plain", "--resume"]).expect(0);
    assert!(!east.has_namespace("left-behind"));
    let cleaned = scratch.results().summary()["cleaned"].to_string();
    assert_eq!(cleaned.matches("removed namespace left-behind").count(), 1, "{cleaned}");
}

#[test]
fn a_pod_that_cannot_start_is_named_and_nothing_is_left() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    east.server.run_pods();
    let scratch = Scratch::new();
    // A binary that fails in the pod.
    let file = in_cluster_run_file(60, &[&east]).set(&["pods", "program"], "/bin/false");
    // An in-cluster run does not need the local suite binary to exist.
    let file = file.set(&["suite", "binary"], "/nowhere/e2e.test");
    let output = start_without_launcher(&scratch, file).wait().expect(4);
    for text in ["cluster `east`", "registry.k8s.io/conformance:v1.36.2", "a static binary"] {
        assert!(output.stderr.contains(text), "{text:?} in {}", output.stderr);
    }
    assert_eq!(objects(&east), [""; 0]);
    assert!(scratch.runs().is_empty(), "a run that did not start can be resumed");
}

#[test]
fn a_run_that_is_interrupted_while_its_pods_start_leaves_nothing() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    east.server.run_pods();
    // The pod is stored but never started, so the signal always arrives while it is pending.
    east.server.on(|request, objects| {
        (request.method == "POST" && request.path.ends_with("/pods"))
            .then(|| objects.answer(request))
    });
    let scratch = Scratch::new();
    let program = start(&scratch, in_cluster_run_file(60, &[&east]));
    wait_for("a pod", || pods(&east).first().cloned());
    program.signal(Signal::SIGINT);
    let output = program.wait().expect(2);
    assert!(output.stderr.contains("interrupted"), "{}", output.stderr);
    assert_eq!(objects(&east), [""; 0]);
    assert!(scratch.trace(east.name).is_empty(), "a spec has run");
}

#[test]
fn a_run_that_is_interrupted_while_it_installs_its_binary_leaves_nothing() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    east.server.run_pods();
    let scratch = Scratch::new();
    // The installation runs the uploaded binary once. This one blocks until the scratch directory is deleted.
    let started = scratch.path().join("started");
    let source = format!(
        "#include <fcntl.h>\n#include <unistd.h>\n\
         int main() {{ creat({started:?}, 0600); while (!access({started:?}, F_OK)) usleep(50000); }}"
    );
    let file = with_c_program(&scratch, in_cluster_run_file(60, &[&east]), &source);
    let program = start_without_launcher(&scratch, file);
    wait_for("the uploaded binary to start", || started.exists().then_some(()));
    program.signal(Signal::SIGINT);
    let output = program.wait().expect(2);
    assert!(output.stderr.contains("interrupted"), "{}", output.stderr);
    assert_eq!(objects(&east), [""; 0]);
}

#[test]
fn missing_permissions_are_reported_and_nothing_is_left() {
    for kind in ["/namespaces", "/clusterrolebindings", "/pods"] {
        let lab = Lab::new();
        let east = lab.cluster("east");
        east.server.run_pods();
        east.server.on(move |request, _| {
            let is_refused = request.method == "POST" && request.path.ends_with(kind);
            is_refused.then(|| Reply::failure(403, "Forbidden", "not you"))
        });
        let scratch = Scratch::new();
        let file = in_cluster_run_file(60, &[&east]).set(&["pods", "program"], "/bin/false");
        let output = start_without_launcher(&scratch, file).wait().expect(4);
        for text in ["cluster `east`", "not allowed to", "not you", "hint: "] {
            assert!(output.stderr.contains(text), "{kind}: {text:?} in {}", output.stderr);
        }
        assert_eq!(objects(&east), [""; 0], "{kind}");
        assert!(scratch.runs().is_empty(), "{kind}");
    }
}

#[test]
fn slow_a_prepared_namespace_is_enough_and_a_cluster_that_refuses_is_left_out() {
    let lab = Lab::new();
    let (east, west) = (lab.cluster("east"), lab.cluster("west"));
    east.server.run_pods();
    let refusal = || Reply::failure(403, "Forbidden", "not you");
    east.server.on(move |request, _| request.path.contains("/serviceaccounts/").then(refusal));
    west.server.on(move |request, _| request.path.contains("/prepared/").then(refusal));
    let scratch = Scratch::new();
    let file = in_cluster_run_file(1000, &[&east, &west]).set(&["pods", "namespace"], "prepared");
    let output = start(&scratch, file).wait().expect(0);
    for text in
        ["cluster `west`: not allowed", "the run continues without west", "delete pods -n prepared"]
    {
        assert!(output.stderr.contains(text), "{text:?} in {}", output.stderr);
    }
    assert_complete(&scratch, &east);
}

#[test]
fn slow_a_pod_that_is_pending_is_withdrawn_for_the_serial_specs() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    east.server.run_pods();
    // The replacement pod is never scheduled.
    east.server.on(|request, objects| {
        (request.body["metadata"]["name"] == "worker-2-2").then(|| objects.answer(request))
    });
    let scratch = Scratch::new();
    let file = scratch.gated(in_cluster_run_file(1000, &[&east]));
    let program = start(&scratch, file.set(&["defaults", "workers"], 2));
    wait_for("a spec", || trace::executions(&scratch.trace(east.name)).pop());
    east.server.delete(&pods(&east)[1]);
    let is_pending = || pods(&east).iter().any(|pod| pod.ends_with("/worker-2-2"));
    wait_for("another pod", || is_pending().then_some(()));
    scratch.write("gate.parallel", "");
    wait_for("its deletion", || (!is_pending()).then_some(()));
    scratch.open_gate();
    let _ = program.wait().expect(0);
    assert_complete(&scratch, &east);
}

#[test]
fn pods_get_the_release_and_the_registry_credentials_of_the_run_file() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    east.server.run_pods();
    let scratch = Scratch::new();
    std::fs::write(scratch.path().join("logins.json"), r#"{"auths": {}}"#).unwrap();
    let file = in_cluster_run_file(60, &[&east])
        .set(&["suite", "release"], "v1.36.1")
        .set(&["suite", "focus"], [r"\[Conformance\]"])
        .set(&["images", "dockerConfig"], "./logins.json")
        // Only what is created matters here.
        .set(&["pods", "program"], "/bin/false");
    let _ = start_without_launcher(&scratch, file).wait().expect(4);
    let sent = |kind| {
        east.server.log().into_iter().find(|request| request.body["kind"] == kind).unwrap().body
    };
    let pod = &sent("Pod")["spec"];
    assert_eq!(pod["containers"][0]["image"], "registry.k8s.io/conformance:v1.36.1");
    assert_eq!(pod["imagePullSecrets"], json!([{"name": "worker-1"}]));
    let secret = &sent("Secret")["metadata"];
    assert_eq!([&secret["name"], &secret["ownerReferences"][0]["name"]], ["worker-1"; 2]);
}

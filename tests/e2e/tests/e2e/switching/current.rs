//! How Sonobuoy-style commands find a cluster's current run, and what `delete` waits for.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use multibeam_apiserver::Reply;
use multibeam_e2e::{Program, ProgramOutput, Scratch, program_path};
use multibeam_fixtures::wait_for;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::{scratch_with_tools, sh};
use crate::support::lab::{Cluster, Lab};

const RUN: &str = "sonobuoy run -p e2e --mode quick --wait";

/// Changes the cluster's UID, so that it looks like a new cluster at the same address.
fn set_cluster_uid(cluster: &Cluster<'_>, uid: &str) {
    let system = json!({"metadata": {"uid": uid}});
    cluster.server.objects(|objects| objects.put("/api/v1/namespaces/kube-system", system));
}

fn assert_no_run(scratch: &Scratch, cluster: &Cluster<'_>, command: &str) {
    let status = match command.rsplit(' ').next() {
        Some("logs") => 0,
        Some("retrieve") => 2,
        _ => 1,
    };
    let ProgramOutput { stdout, stderr, .. } = sh(scratch, cluster, command).expect(status);
    assert!(stdout.is_empty() && stderr.contains("there is no run"), "{command}: {stdout}{stderr}");
}

#[test]
fn slow_a_new_cluster_does_not_get_the_run_of_the_old_one() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    let _ = sh(&scratch, &east, &format!("{RUN}; cp -a state/multibeam/current links")).expect(0);
    set_cluster_uid(&east, "another");
    let restore = "cp -a links/* state/multibeam/current";
    for command in ["status", "status --json", "wait", "logs", "retrieve"] {
        assert_no_run(&scratch, &east, &format!("{restore}; sonobuoy {command}"));
    }
    // Runs of earlier releases have only their snapshot.
    let _ = sh(&scratch, &east, "rm state/multibeam/results/*/.*/cluster-uid").expect(0);
    assert_no_run(&scratch, &east, &format!("{restore}; sonobuoy status"));
    set_cluster_uid(&east, "uid-of-east");
    let stderr = sh(&scratch, &east, &format!("{restore}; sonobuoy status")).expect(0).stderr;
    assert_eq!(stderr, "");
}

#[test]
fn slow_a_run_is_shown_if_its_cluster_is_down_but_not_if_access_is_denied() {
    let lab = Lab::new();
    let mut east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    let _ = sh(&scratch, &east, RUN).expect(0);
    east.refuse_all();
    assert_eq!(sh(&scratch, &east, "sonobuoy status").expect(1).stdout, "");
    east.die();
    let ProgramOutput { stdout, stderr, .. } = sh(&scratch, &east, "sonobuoy status").expect(0);
    assert!(stdout.contains("Sonobuoy has completed"), "{stdout}");
    assert!(stderr.contains("this is the last run at the cluster's address"), "{stderr}");
    for command in ["sonobuoy logs -n other", "sonobuoy retrieve -n other", "sonobuoy delete"] {
        let stderr = sh(&scratch, &east, command).expect(1).stderr;
        assert!(!stderr.contains("there is no run"), "{command}: {stderr}");
    }
    // A `delete` that has failed has deleted nothing.
    let _ = sh(&scratch, &east, "sonobuoy retrieve").expect(0);
}

#[test]
fn slow_delete_cancels_a_run_and_does_not_wait_for_a_cluster_that_is_gone() {
    let lab = Lab::new();
    let mut east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    let _ = sh(&scratch, &east, "SHAPED_GATE=$PWD/gate sonobuoy run -p e2e -m quick").expect(0);
    east.die();
    let stderr = sh(&scratch, &east, "sonobuoy delete --wait").expect(1).stderr;
    assert!(stderr.contains("cancelling") && !stderr.contains("results of the run"), "{stderr}");
    let script = "touch gate.parallel gate.serial; sonobuoy wait >&2 || true
        cat state/multibeam/current/*/run.json";
    let run: Value = serde_json::from_str(&sh(&scratch, &east, script).expect(0).stdout).unwrap();
    assert!(run["cancelledBy"].is_string(), "{run}");
}

#[test]
fn only_commands_that_wait_for_a_run_say_after_an_interrupt_that_it_continues() {
    let scratch = Scratch::new();
    for (command, has_hint) in [("wait", true), ("version", false), ("delete", false)] {
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = format!("http://{}", silent.local_addr().unwrap());
        let kubeconfig = json!({"current-context": "c", "users": [{"name": "u", "user": {}}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
            "clusters": [{"name": "c", "cluster": {"server": server}}]});
        scratch.write("kubeconfig", &kubeconfig.to_string());
        let words = ["sonobuoy", command, "--kubeconfig", "kubeconfig"];
        let mut program = Program::start(scratch.multibeam_at(&program_path(), words));
        silent.set_nonblocking(true).unwrap();
        let _connection = wait_for("a connection", || {
            assert!(!program.has_ended(), "{command}: {}", program.stderr());
            silent.accept().ok()
        });
        program.signal(Signal::SIGINT);
        let stderr = program.wait().expect(130).stderr;
        assert!(stderr.contains("interrupted"), "{command}: {stderr}");
        assert_eq!(stderr.contains("continues"), has_hint, "{command}: {stderr}");
    }
}

#[test]
fn version_asks_the_cluster_only_once() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    let version = || sh(&scratch, &east, "sonobuoy version --kubeconfig $KUBECONFIG").expect(0);
    assert!(version().stdout.contains("API Version:  v1."));
    east.server.on(|_, _| Some(Reply::failure(503, "ServiceUnavailable", "down")));
    assert!(version().stdout.contains("API Version check skipped"));
    assert_eq!(east.server.log().iter().filter(|request| request.path == "/version").count(), 2);
}

#[test]
fn slow_a_refused_run_does_not_get_the_results_of_the_last_one() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    let script = format!(
        "{RUN}; cp -a state/multibeam/current links
        sonobuoy run -n other --new-switch || sonobuoy status --new-switch || sonobuoy status"
    );
    let _ = sh(&scratch, &east, &script).expect(0);
    for line in
        ["run --new-switch", "--new-switch run", "run -Z", "run --config c", "run -p no.yaml"]
    {
        let script = format!("cp -a links/* state/multibeam/current; sonobuoy {line}");
        assert_eq!(sh(&scratch, &east, &script).expect(1).stdout, "", "{line}");
        assert_no_run(&scratch, &east, "sonobuoy retrieve");
    }
}

#[test]
fn slow_a_dry_run_neither_proves_conformance_nor_adds_timing_history() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    let script = r#"
        export MULTIBEAM_TRACE=$PWD/trace MULTIBEAM_RESULTS=$PWD/results
        hydrophone --conformance --dry-run -o one >&2
        hydrophone --focus 'Kubectl diff' --extra-args=--ginkgo.dry-run -o two >&2
        sonobuoy run --mode certified-conformance --plugin-env e2e.E2E_DRYRUN=true >&2
        sonobuoy status
        sonobuoy logs | grep 'Ran 402 of'
        sonobuoy retrieve -f dry.tar.gz
        sonobuoy results dry.tar.gz"#;
    let stdout = sh(&scratch, &east, script).expect(0).stdout;
    for expected in ["Sonobuoy has completed", "Passed: 402\n", "Plugin: systemd-logs\n"] {
        assert!(stdout.contains(expected), "{expected}: {stdout}");
    }
    let text = |name: &str| fs::read_to_string(scratch.path().join(name)).unwrap_or_default();
    assert!(text("two/e2e.log").contains("Ran 1 of 402"), "{}", text("two/e2e.log"));
    assert!(!text("trace").contains(r#""start""#), "a spec has run");
    assert!(!scratch.path().join("results").exists());

    let multibeam =
        |line: &str| sh(&scratch, &east, &format!("{} {line}", program_path().display()));
    for results in ["one", "dry.tar.gz"] {
        let stdout = multibeam(&format!("verify {results}")).expect(1).stdout;
        assert!(stdout.contains("DryRun is"), "{stdout}");
    }
    let product = multibeam("init --example product").expect(0).stdout;
    scratch.write("product.yaml", &product);
    let run = "$(readlink state/multibeam/current/*)";
    let stdout =
        multibeam(&format!("bundle {run} --product product.yaml --to out")).expect(1).stdout;
    assert!(stdout.contains("DryRun is") && !scratch.path().join("out").exists(), "{stdout}");
    let _ = multibeam(&format!("history import --results results one dry.tar.gz {run} || true"))
        .expect(0);
    assert!(!text("results/history.csv").contains("[sig-"), "{}", text("results/history.csv"));
}

#[test]
fn slow_a_plugin_comes_from_a_url_and_really_runs_beside_a_dry_suite() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    east.server.run_pods();
    scratch.write("word", "data\n");
    let generate = "sonobuoy gen plugin -n mine -i i -c sh -a=-c --configmap word \
                    -a 'cp $SONOBUOY_CONFIG_DIR/word $SONOBUOY_RESULTS_DIR/out'";
    let plugin = sh(&scratch, &east, generate).expect(0).stdout;
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
            let (status, body) = match head[0].split(' ').nth(1) {
                Some("/old?token=sesame") => ("302 Found\r\nLocation: /mine.yaml", ""),
                Some("/mine.yaml") => ("200 OK", plugin.as_str()),
                _ => ("404 Not Found", plugin.as_str()),
            };
            let length = body.len();
            let _ = write!(
                stream,
                "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
            );
        }
    });
    let script = format!(
        "sonobuoy run -p 'http://me:sesame@{server}/absent' && exit 1
        sonobuoy run --wait -p e2e -p 'http://{server}/old?token=sesame' -m quick --plugin-env e2e.E2E_DRYRUN=1
        sonobuoy retrieve -x out
        sonobuoy results out"
    );
    let ProgramOutput { stdout, stderr, .. } = sh(&scratch, &east, &script).expect(0);
    assert!(stderr.contains("/absent: status 404") && !stderr.contains("sesame"), "{stderr}");
    for plugin in ["e2e", "mine"] {
        assert!(stdout.contains(&format!("Plugin: {plugin}\nStatus: passed")), "{stdout}");
    }
    let out = fs::read_to_string(scratch.path().join("out/plugins/mine/results/global/out"));
    assert_eq!(out.unwrap(), "data\n");
}

#[test]
fn slow_delete_waits_until_the_namespaces_of_its_runs_are_deleted() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    let script = format!("{RUN} >&2; basename $(readlink state/multibeam/current/*)");
    let run = sh(&scratch, &east, &script).expect(0).stdout;
    // Simulate the leftovers of a killed run, and a stuck namespace of another run.
    east.server.objects(|objects| {
        objects.linger = 6;
        for (name, run, phase) in
            [("ours", run.trim(), "Active"), ("theirs", "other", "Terminating")]
        {
            let labels =
                json!({"app.kubernetes.io/managed-by": "multibeam", "multibeam.dev/run": run});
            let namespace = json!({"metadata": {"labels": labels}, "status": {"phase": phase}});
            objects.put(&format!("/api/v1/namespaces/{name}"), namespace);
        }
    });
    let exists = || east.server.objects(|objects| objects.has("/api/v1/namespaces/ours"));
    let _ = sh(&scratch, &east, "sonobuoy delete").expect(0);
    assert!(exists() && !east.has_namespace("ours"), "it should be terminating");
    let _ = sh(&scratch, &east, "sonobuoy delete --wait").expect(0);
    assert!(!exists());
}

//! Diagnostics for failed specs, from watching the cluster to the evidence files and the HTML report.

use std::collections::BTreeSet;

use multibeam_apiserver::{ReceivedRequest, Reply};
use multibeam_e2e::{RunFile, Scratch, wait_for};
use serde_json::{Value, json};

use crate::support::lab::{Cluster, Lab, shaped, target};

/// A run of one spec, which fails.
pub(crate) fn one_failure(cluster: &Cluster<'_>) -> RunFile {
    let file = shaped(1000).set(&["suite", "focus"], json!(["should get a host IP"]));
    file.env("SHAPED_FAIL", ".").target_json(target("t", &[cluster]))
}

/// Lets each watch repeat all objects of its kind, and gives every container a log.
pub(crate) fn offer_watches(cluster: &Cluster<'_>) {
    offer_watches_with(cluster, |_| Reply::text(200, "logging in with password=sesame\n"));
}

fn offer_watches_with(
    cluster: &Cluster<'_>,
    mut log: impl FnMut(&ReceivedRequest) -> Reply + Send + 'static,
) {
    cluster.server.objects(|objects| objects.list_version = Some("1"));
    cluster.server.on(move |request, objects| {
        if request.path.ends_with("/log") {
            return Some(log(request));
        }
        if !request.query.contains("watch=true") {
            return None;
        }
        let body: Value = serde_json::from_str(&objects.answer(request).body).ok()?;
        let items = body["items"].as_array()?.iter();
        let lines = items.map(|object| format!("{}\n", json!({"type": "ADDED", "object": object})));
        Some(Reply::text(200, &lines.collect::<String>()))
    });
}

/// Waits until the worker has seen the objects of a kind as they are now.
pub(crate) fn wait_until_seen(cluster: &Cluster<'_>, path: &str) {
    let watches = || {
        cluster
            .server
            .log()
            .iter()
            .filter(|request| request.path == path && request.query.contains("watch"))
            .count()
    };
    let before = watches();
    wait_for("more watches", || (watches() >= before + 3).then_some(()));
}

#[test]
fn slow_a_failure_has_the_objects_and_logs_of_its_own_namespace_without_secrets() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("lab-a");
    offer_watches(&cluster);
    let file = scratch.run_file("run.yaml", scratch.gated(one_failure(&cluster)));
    let program = scratch.start(["run", "--plain", "-f", file.to_str().unwrap()]);

    cluster.add_namespace_of_running_spec("own", &scratch);
    cluster.add_namespace("foreign", "kubectl");
    wait_until_seen(&cluster, "/api/v1/namespaces");
    let pod = json!({
        "spec": {"nodeName": "west-1", "containers": [{"env": [{"name": "API_TOKEN", "value": "sesame"}]}]},
        "status": {"phase": "Running", "containerStatuses": [{"name": "main", "state": {"running": {}}}]},
    });
    let node = json!({"status": {"conditions": [{"type": "Ready", "status": "Unknown", "message": "silent"}]}});
    cluster.server.objects(|objects| {
        objects.put("/api/v1/namespaces/own/pods/web", pod.clone());
        objects.put("/api/v1/namespaces/foreign/pods/other", pod);
        objects.put("/api/v1/nodes/west-1", node);
    });
    wait_until_seen(&cluster, "/api/v1/pods");
    wait_until_seen(&cluster, "/api/v1/nodes");
    scratch.write("gate.parallel", "");
    let output = program.wait().expect(1);
    assert!(!output.stdout.contains("less evidence"), "{}", output.stdout);
    assert!(
        output.stdout.contains("seen meanwhile: node west-1 was not ready (silent)"),
        "{}",
        output.stdout
    );

    let results = scratch.results();
    let entries = std::fs::read_dir(results.target_dir("t").join("evidence")).unwrap();
    let mut names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let dir = format!("t/evidence/{}", names.find(|name| name.starts_with("own-")).unwrap());
    assert_eq!(
        results.read(&format!("{dir}/logs/web.main.log")),
        "logging in with password=[redacted]\n"
    );
    let pods = results.read(&format!("{dir}/pods.json"));
    assert!(
        pods.contains("API_TOKEN") && !pods.contains("sesame") && !pods.contains("other"),
        "{pods}"
    );
    let html = results.read("index.html");
    let link = format!("href=\"./{dir}/logs/web.main.log\"");
    for part in [&link, "web on west-1: Running, not ready", "node west-1 was not ready (silent)"] {
        assert!(html.contains(part), "the page lacks {part}");
    }
    assert_eq!(
        results.summary()["causes"],
        Value::Null,
        "the failure has nothing to do with the node"
    );
}

#[test]
fn slow_the_logs_of_a_late_spec_outlive_its_pods() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("lab-a");
    let mut read = BTreeSet::new();
    // Each log can be read only once, as if the pod were then deleted.
    let logs = move |request: &ReceivedRequest| match (
        read.insert(request.query.contains("quiet")),
        &request.query,
    ) {
        (false, _) => Reply::failure(404, "NotFound", "pods \"web\" not found"),
        (true, query) if query.contains("quiet") => Reply::text(200, ""),
        (true, _) => Reply::text(200, "retrying\n"),
    };
    offer_watches_with(&cluster, logs);
    let file = scratch.run_file("run.yaml", scratch.gated(one_failure(&cluster)));
    let program = scratch.start(["run", "--plain", "-f", file.to_str().unwrap()]);
    cluster.add_namespace_of_running_spec("own", &scratch);
    wait_until_seen(&cluster, "/api/v1/namespaces");
    let containers =
        ["main", "quiet", "last"].map(|name| json!({"name": name, "state": {"running": {}}}));
    let pod = json!({"status": {"phase": "Running", "containerStatuses": containers}});
    cluster.server.objects(|objects| objects.put("/api/v1/namespaces/own/pods/web", pod));
    let has_read_all =
        || cluster.server.log().iter().any(|request| request.query.contains("container=last"));
    wait_for("the logs", || has_read_all().then_some(()));
    scratch.write("gate.parallel", "");
    let _ = program.wait().expect(1);

    let entries = std::fs::read_dir(scratch.results().target_dir("t").join("evidence")).unwrap();
    let mut paths = entries.map(|entry| entry.unwrap().path().join("logs"));
    let logs = paths.find(|path| path.exists()).unwrap();
    let log = |name| std::fs::read_to_string(logs.join(format!("web.{name}.log"))).unwrap();
    assert!(log("main").starts_with("retrying\n[this log was read before the spec failed"));
    assert!(log("quiet").starts_with("[this log was empty"));
}

#[test]
fn slow_without_permission_to_watch_a_run_warns_once_and_continues() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("lab-a");
    cluster.server.on(|request, _| {
        request.query.ends_with("limit=1").then(|| Reply::failure(403, "Forbidden", "no"))
    });
    let file = scratch.run_file("run.yaml", scratch.gated(one_failure(&cluster)));
    let program = scratch.start(["run", "--json", "-f", file.to_str().unwrap()]);
    let warning = "and services: the user may not list and watch them";
    wait_for("the warning", || {
        scratch.run(["status", "--json"]).stdout.contains(warning).then_some(())
    });
    scratch.write("gate.parallel", "");
    assert_eq!(program.wait().expect(1).stdout.matches(warning).count(), 1);
    assert!(!scratch.results().target_dir("t").join("evidence").exists());
}

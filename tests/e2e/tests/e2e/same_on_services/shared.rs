//! Services that a nightly job shares with people: one-off runs, the metrics of the last runs, and a site's clusters.

use multibeam_e2e::{Program, wait_for};
use serde_json::json;

use crate::support::admin;
use crate::support::generated::{GeneratedSuite, it};
use crate::support::lab::Lab;
use crate::support::system::{System, certificate_args, strings};

/// Starts a coordinator with an admin port, which takes over, and returns that port's address.
fn take_over(system: &mut System<'_>) -> String {
    let flags = [strings(&["--aggregator", &system.aggregator]), strings(&admin::ARGS)].concat();
    system.add_active_coordinator(&flags);
    admin::address(system.coordinator(0))
}

fn wait_for_exit_status(address: &str, name: &str, status: Option<u64>) {
    let metric = format!("multibeam_last_run_exit_status{{name=\"{name}\"}}");
    wait_for(&metric, || (admin::metric(address, &metric) == status).then_some(()));
}

#[test]
fn slow_the_gate_and_the_metrics_of_a_name_follow_only_its_runs() {
    let suite =
        GeneratedSuite::without_test_main(&[it("known", &["fail"]), it("new", &["pass", "fail"])]);
    let scratch = &suite.scratch;
    let mut system = System::without_workers(scratch);
    let first = take_over(&mut system);
    let _worker = system.worker("a", "a", "a");
    scratch.write("known.txt", "known known\n");
    let named = |name: &str| suite.file().set(&["name"], name);
    let nightly = || named("nightly").set(&["notes"], "known.txt").target("t", &["a"]);

    // The verdict is "failed", but the conclusion is that the job passes.
    let _ = system.run(&["attach", "--plain", &system.submit(nightly())]).expect(0);
    wait_for_exit_status(&first, "nightly", Some(0));
    let experiment = system.submit(named("experiment").target("t", &["b"]));
    let _ = system.run(&["cancel", &experiment]).expect(0);
    wait_for_exit_status(&first, "experiment", Some(2));

    let mixed = system.run(&["grid", "--gate"]).expect(2).stdout;
    assert!(mixed.contains("`multibeam grid --name NAME` selects one"), "{mixed}");
    let own = system.run(&["grid", "--gate", "--name", "nightly"]).expect(0).stdout;
    assert!(own.contains("1 of 1"), "{own}");
    let mistyped = system.run(&["grid", "--gate", "--name", "night"]).expect(3).stderr;
    assert!(mistyped.contains("the names are experiment, nightly"), "{mistyped}");
    for run in [&[][..], &[&*experiment]] {
        let _ = system.run(&[&["results"], run].concat());
    }
    suite.output("grid --gate --name experiment", 2);

    let _ = system.run(&["attach", "--plain", &system.submit(nightly())]).expect(1);
    wait_for_exit_status(&first, "nightly", Some(1));
    let ended = |address| {
        admin::metric(address, "multibeam_last_run_end_timestamp_seconds{name=\"nightly\"}")
            .unwrap()
    };
    let ended_at = ended(&first);
    let second = take_over(&mut system);
    wait_for_exit_status(&second, "nightly", Some(1));
    assert_eq!(ended(&second), ended_at);
    wait_for_exit_status(&first, "nightly", None);
}

#[test]
fn slow_a_run_without_clusters_uses_those_of_the_site() {
    let (suite, lab) = (GeneratedSuite::new(&[it("passes", &["pass"])]), Lab::new());
    let (scratch, hub) = (&suite.scratch, lab.cluster("hub"));
    let mut system = System::without_workers(scratch);
    suite.output("pki issue coordinator --name site --host coordinator --host 127.0.0.1", 0);
    let flags = strings(&["--aggregator", &system.aggregator]);
    system.add_active_coordinator(&[flags, certificate_args("coordinator-site")].concat());
    system.coordinators.truncate(1);
    // The fake API server forwards to the port that a pod's container `worker` logs.
    let port = system.coordinators[0].rsplit(':').next().unwrap();
    let script = format!("echo waiting for connections port={port}; exec /bin/sleep 3600");
    let labels =
        json!({"app.kubernetes.io/name": "coordinator", "app.kubernetes.io/part-of": "multibeam"});
    let container = json!({"name": "worker", "image": "any", "command": ["/bin/sh", "-c", script]});
    let pod =
        json!({"metadata": {"name": "one", "labels": labels}, "spec": {"containers": [container]}});
    hub.server.run_pods();
    hub.server.create("/api/v1/namespaces/default/pods", pod);
    scratch.write("endpoint.yaml", "namespace: default\n");

    let kubeconfig = std::fs::read_to_string(&hub.kubeconfig).unwrap();
    let submit = |current_cluster: &str| {
        let path = hub.kubeconfig.with_file_name("current");
        std::fs::write(&path, kubeconfig.replace("lab", current_cluster)).unwrap();
        let line =
            "run --mode quick --detach --endpoint . --cert pki/user-me.pem --key pki/user-me.key";
        let mut command = suite.command(line);
        command.env("KUBECONFIG", path);
        Program::start(command).wait()
    };
    let refused = submit("hub").expect(4).stderr;
    assert!(refused.contains("the site has no worker"), "{refused}");
    let _workers =
        ["a", "b"].map(|name| system.worker_with(name, name, name, &["--suite", "s.test"]));
    let log = || system.coordinator(0).stderr();
    wait_for("both workers", || (log().matches("worker joined").count() == 2).then_some(()));
    let all = submit("hub").expect(0).stderr;
    assert!(
        all.contains("a: mode quick, on a\n") && all.contains("b: mode quick, on b\n"),
        "{all}"
    );
    assert!(!all.contains("current context") && !all.contains("Ctrl-C"), "{all}");
    let current = submit("b").expect(0).stderr;
    let first = "using the workers that are named after kubectl's current context b, because";
    assert!(current.starts_with(first), "{current}");
    assert!(current.contains("mode quick, on b\n") && !current.contains("on a"), "{current}");
    // The worker of this cluster is deployed, but not connected.
    let labels = json!({"multibeam.dev/cluster": "c"});
    let container = json!({"name": "worker", "image": "any", "command": ["/bin/sleep", "3600"]});
    let pod =
        json!({"metadata": {"name": "two", "labels": labels}, "spec": {"containers": [container]}});
    hub.server.create("/api/v1/namespaces/default/pods", pod);
    let starting = submit("c").expect(0).stderr;
    assert!(!starting.contains("on a"), "{starting}");
}

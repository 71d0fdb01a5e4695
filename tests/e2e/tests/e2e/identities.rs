//! A cluster is known by its UID, whatever address and kubeconfig lead to it.

use multibeam_apiserver::Reply;
use multibeam_e2e::{Program, wait_for};
use nix::sys::signal::Signal;
use serde_json::json;

use crate::support::generated::{GeneratedSuite, it, marked};
use crate::support::lab::{Cluster, Lab, target};
use crate::support::vendor::{Build, Vendor};

/// Writes a kubeconfig beside that of the cluster, with a context of the same name for each token.
fn kubeconfig(cluster: &Cluster<'_>, file: &str, tokens: &[&str]) -> String {
    let each = |entry: fn(&str) -> serde_json::Value| {
        Vec::from_iter(tokens.iter().map(|token| entry(token)))
    };
    let text = json!({
        "current-context": tokens[0],
        "clusters": [{"name": "c", "cluster": {"server": cluster.server.url(), "certificate-authority": "ca.crt"}}],
        "contexts": each(|name| json!({"name": name, "context": {"cluster": "c", "user": name}})),
        "users": each(|name| json!({"name": name, "user": {"token": name}})),
    });
    let path = cluster.kubeconfig.with_file_name(file);
    std::fs::write(&path, text.to_string()).unwrap();
    path.display().to_string()
}

#[test]
fn slow_clusters_behind_one_gateway_are_told_apart_by_their_uids() {
    let lab = Lab::new();
    let gateway = lab.cluster("gateway");
    gateway.server.on(|request, _| {
        let is_west = request.authorization.as_deref() == Some("Bearer west");
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"uid": "uid-of-west"}});
        (is_west && request.path == "/api/v1/namespaces/kube-system")
            .then(|| Reply::json(200, &namespace))
    });
    let file = kubeconfig(&gateway, "gateway", &["east", "west", "east-again"]);
    let suite = GeneratedSuite::new(&[it("passes", &[])]);
    for (second, with_flags, with_file) in [("west", 0, 0), ("east-again", 3, 4), ("east", 3, 3)] {
        suite.output(
            &format!("run --suite ./s.test --kubeconfig {file} --context east --context {second}"),
            with_flags,
        );
        let clusters = [("a", "east"), ("b", second)];
        let clusters = clusters
            .map(|(name, context)| json!({"name": name, "kubeconfig": file, "context": context}));
        suite.run_file(|file| file.target_json(json!({"name": "t", "clusters": clusters})));
        suite.output("run -f run.yaml", with_file);
    }
}

#[test]
fn an_upgrade_during_the_last_spec_is_recorded() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let suite = GeneratedSuite::new(&[it("waits", &["pause"])]);
    suite.run_file(|file| file.target_json(target("t", &[&cluster])));
    let run = suite.start_paused("run -f run.yaml");
    cluster.server.objects(|objects| objects.git_version = "v1.36.3".to_owned());
    suite.unpause();
    assert!(
        run.wait().expect(0).stdout.contains("cluster a runs v1.36.3, but ran v1.36.2 earlier")
    );
    assert!(suite.results().read("t/junit_01.xml").contains("multibeam-several-builds"));
}

fn accept_only_the_new_token(cluster: &Cluster<'_>) {
    cluster.server.on(|request, _| {
        (request.authorization.as_deref() != Some("Bearer new"))
            .then(|| Reply::failure(401, "Unauthorized", ""))
    });
}

#[test]
fn slow_a_resume_takes_a_new_kubeconfig_or_context_of_the_same_cluster() {
    for flags in ["--kubeconfig NEW", "--context new"] {
        let lab = Lab::new();
        let (cluster, stranger) = (lab.cluster("a"), lab.cluster("b"));
        let (old, new) =
            (kubeconfig(&cluster, "old", &["old", "new"]), kubeconfig(&cluster, "new", &["new"]));
        let suite = GeneratedSuite::new(&[
            it("fails", &["request+fail", "request"]),
            marked("Serial", it("asks", &["pause+request"])),
        ]);
        let run = suite
            .start_paused(&format!("run --suite ./s.test --confirm-failures --kubeconfig {old}"));
        run.signal(Signal::SIGTERM);
        let _ = run.wait().expect(2);
        suite.unpause();
        accept_only_the_new_token(&cluster);

        let refused = suite.output(
            &format!("run --resume --kubeconfig {}", kubeconfig(&stranger, "new", &["new"])),
            3,
        );
        assert!(refused.contains("leads to another one"), "{refused}");
        let output = suite.output(&format!("run --resume {}", flags.replace("NEW", &new)), 1);
        assert!(output.contains("is now reached with"), "{output}");
        let runs = |node: u32| suite.runs_of("It").iter().filter(|run| run["node"] == node).count();
        // The three tries of the failed spec need the new token too.
        assert_eq!((runs(1), runs(2)), (4, 2), "{output}");
        assert_eq!(suite.results().summary()["targets"][0]["specs"]["states"]["passed"], 1);
    }
}

#[test]
fn slow_a_run_that_took_kubeconfig_from_the_environment_takes_it_again() {
    let (vendor, lab, mut build) = (Vendor::new(), Lab::new(), Build::new(36, 2, ""));
    build.tests.truncate(110);
    let (cluster, stranger, suite) =
        (lab.cluster("a"), lab.cluster("b"), vendor.install("build", &build));
    let start = |kubeconfig: &str, args: &[&str]| {
        let mut command = vendor.0.multibeam([&["run", "--plain"], args].concat());
        command.env("KUBECONFIG", kubeconfig).env("SHAPED_HOLD", vendor.0.path().join("hold"));
        Program::start(command)
    };
    let old = kubeconfig(&cluster, "old", &["old"]);
    let run =
        start(&old, &["--suite", &suite, "--focus", "Conformance", "--no-probe", "--processes=1"]);
    wait_for("the 100th spec", || vendor.0.path().join("hold.held").exists().then_some(()));
    run.signal(Signal::SIGTERM);
    let _ = run.wait().expect(2);
    accept_only_the_new_token(&cluster);

    let ignored = start(&kubeconfig(&stranger, "new", &["new"]), &["--resume"]).wait().expect(4);
    assert!(ignored.stdout.contains(&format!("the kubeconfig is {old}")), "{ignored:?}");
    let _ = start(&kubeconfig(&cluster, "new", &["new"]), &["--resume"]).wait().expect(0);
}

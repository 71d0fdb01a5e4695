//! A worker service needs only a kubeconfig: it fetches the suite for its cluster's release.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use multibeam_e2e::{RunFile, Scratch, suites, wait_for};
use serde_json::json;

use crate::support::lab::{Lab, shaped};
use crate::support::system::System;

/// A run file that selects one spec and names no suite binary.
fn unnamed_suite() -> RunFile {
    let file = shaped(5000).without_binary();
    file.set(&["suite", "focus"], json!(["should get a host IP"])).target("t", &["a"])
}

/// Creates a directory with a fake Kubernetes suite and a stub kubectl.
fn create_fake_release(scratch: &Scratch, name: &str) {
    let directory = scratch.path().join(name);
    fs::create_dir(&directory).unwrap();
    std::os::unix::fs::symlink(suites::shaped(suites::KUBERNETES), directory.join("e2e.test"))
        .unwrap();
    fs::write(directory.join("kubectl"), "#!/bin/sh\n").unwrap();
    fs::set_permissions(directory.join("kubectl"), fs::Permissions::from_mode(0o755)).unwrap();
}

#[test]
fn slow_a_worker_asks_for_the_release_that_its_cluster_has_at_each_run() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let mut first = lab.cluster("a");
    let install = |kubeconfig: &Path| {
        fs::copy(kubeconfig.with_file_name("ca.crt"), scratch.path().join("ca.crt")).unwrap();
        fs::copy(kubeconfig, scratch.path().join("kubeconfig")).unwrap();
    };
    install(&first.kubeconfig);
    // An image layout without images: each error names the release that was looked for.
    fs::create_dir(scratch.path().join("layout")).unwrap();
    scratch.write("layout/oci-layout", r#"{"imageLayoutVersion": "1.0.0"}"#);
    scratch.write("layout/index.json", r#"{"schemaVersion": 2, "manifests": []}"#);
    let system = System::without_workers(&scratch);
    // The unit for systemd always passes --suite.
    let flags = ["--kubeconfig", "kubeconfig", "--registry", "./layout", "--suite", ""];
    let _worker = system.worker_with("a", "a", "data", &flags);
    let expect_release = |run: &str, release: &str| {
        let cause = system.finish(run, 4).target("t")["cause"].to_string();
        assert!(cause.contains(&format!("there is no image conformance:{release} in")), "{cause}");
    };
    expect_release(&system.submit(unnamed_suite()), "v1.36.2");

    first.server.objects(|objects| objects.git_version = "v1.36.5+k3s1".to_owned());
    expect_release(&system.submit(unnamed_suite()), "v1.36.5");

    // The cluster is recreated at another address, and its kubeconfig arrives after the run is submitted.
    let second = lab.cluster("a");
    second.server.objects(|objects| objects.git_version = "v1.37.0".to_owned());
    let old_address = first.server.url().trim_start_matches("https://").to_owned();
    first.die();
    let run = system.submit(unnamed_suite());
    wait_for("the outage", || system.status(&run).to_string().contains(&old_address).then_some(()));
    install(&second.kubeconfig);
    expect_release(&run, "v1.37.0");
}

#[test]
fn slow_workers_with_the_suite_at_different_paths_serve_one_target_and_check_its_cluster() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("a");
    let system = System::without_workers(&scratch);
    let _workers = ["one", "two"].map(|name| {
        create_fake_release(&scratch, name);
        let registry = format!("./{name}");
        let flags = ["--kubeconfig", cluster.kubeconfig.to_str().unwrap(), "--registry", &registry];
        system.worker_with("a", "a", &format!("data-{name}"), &flags)
    });
    let file = unnamed_suite().set(&["certified"], true).set(&["defaults", "workers"], 2);
    let run = system.submit(file);
    let target = system.finish(&run, 0).target("t");
    assert_eq!(target["specs"]["states"]["passed"], 1);
    assert_eq!(target["refusedWorkers"].as_array().map_or(0, Vec::len), 0, "{target}");
    let warnings = system.status(&run)["warnings"].to_string();
    assert_eq!(warnings.matches("cluster a: the cluster has no node").count(), 1, "{warnings}");
    assert!(!warnings.contains("kubectl"), "{warnings}");

    let _ = scratch.run(["check", "--file-only", "-f", "run.yaml"]).expect(0);
    let local_run = scratch.run(["run", "-f", "run.yaml"]).expect(3);
    assert!(local_run.stderr.contains("the target has no suite.binary"), "{}", local_run.stderr);
}

//! Command sequences from real projects' scripts, and the output that these scripts expect.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use multibeam_e2e::{ProgramOutput, program_path};
use serde_json::Value;

use super::{scratch_with_tools, sh};
use crate::support::lab::Lab;

/// Runs a script on a new cluster, and returns its stdout.
fn replay(script: &str) -> String {
    let lab = Lab::new();
    let east = lab.cluster("east");
    sh(&scratch_with_tools(&east), &east, script).expect(0).stdout
}

#[test]
fn slow_minikube_passes_a_logging_flag() {
    let stdout = replay(
        r#"
        sonobuoy run --plugin-env=e2e.E2E_EXTRA_ARGS="--ginkgo.v" --mode=certified-conformance --wait --alsologtostderr >&2
        sonobuoy retrieve out >&2
        cd out; mkdir results; tar xzf *.tar.gz -C results
        grep 'SUCCESS!' results/plugins/e2e/results/global/e2e.log"#,
    );
    assert!(stdout.contains("402 Passed"), "{stdout}");
}

#[test]
fn slow_rancher_looks_for_the_word_deleted() {
    let stdout = replay(
        r#"
        sonobuoy --alsologtostderr run --kubeconfig=$KUBECONFIG --mode=quick --kubernetes-version=v1.36.2 \
            --aggregator-node-selector kubernetes.io/os:linux
        while sonobuoy status --kubeconfig=$KUBECONFIG | grep -q 'still running'; do sleep 0.2; done
        sonobuoy status --kubeconfig=$KUBECONFIG | grep -q 'Sonobuoy has completed'
        sonobuoy results $(sonobuoy retrieve --kubeconfig=$KUBECONFIG) | grep -m1 Status
        sonobuoy delete --all --wait --kubeconfig=$KUBECONFIG | grep -m1 -o deleted
        sonobuoy delete --all --wait --kubeconfig=$KUBECONFIG | grep -m1 -o deleted"#,
    );
    assert_eq!(stdout, "Status: passed\ndeleted\ndeleted\n");
}

#[test]
fn slow_bottlerocket_generates_the_plugins_of_its_workloads() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    east.server.run_pods();
    let workload = scratch.write("run.sh", "#!/bin/sh\necho data > $SONOBUOY_RESULTS_DIR/out\n");
    fs::set_permissions(&workload, Permissions::from_mode(0o755)).unwrap();
    east.server.provide("./run.sh", &workload);
    let script = r#"
        sonobuoy gen plugin --name gpu --image example/gpu:1 > gpu-plugin.yaml
        sonobuoy gen plugin --name disk --image example/disk:1 > disk-plugin.yaml
        s="sonobuoy --kubeconfig $KUBECONFIG"
        $s run --namespace testsys-workload --plugin ./gpu-plugin.yaml --plugin ./disk-plugin.yaml
        while $s --namespace testsys-workload status --json | grep -q '\],"status":"running"'; do sleep 0.2; done
        $s retrieve --namespace testsys-workload --filename $PWD/results.tar.gz >&2
        $s status --json --namespace testsys-workload
        $s delete --namespace testsys-workload --wait >&2"#;
    let status: Value =
        serde_json::from_str(&sh(&scratch, &east, script).expect(0).stdout).unwrap();
    let plugins = status["plugins"].as_array().unwrap().iter();
    let results = Vec::from_iter(plugins.map(|row| [&row["plugin"], &row["result-status"]]));
    assert_eq!(results, [["disk", "passed"], ["gpu", "passed"]]);
}

#[test]
fn slow_sovereign_cloud_stack_tries_its_pipeline_with_a_dry_run() {
    let stdout = replay(
        r#"
        s="sonobuoy --kubeconfig $KUBECONFIG"
        $s delete --wait >&2
        SHAPED_FAIL=. $s run --wait --mode=certified-conformance --plugin-env e2e.E2E_DRYRUN=true \
            --plugin-env e2e.E2E_EXTRA_ARGS=--ginkgo.flake-attempts=2 >&2
        $s retrieve -x out
        sonobuoy results out -p e2e
        $s delete --wait >&2"#,
    );
    assert!(stdout.contains("Status: passed\n") && stdout.contains("Passed: 402\n"), "{stdout}");
}

#[test]
fn slow_metalk8s_runs_on_a_machine_that_cannot_get_the_suite() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    east.server.run_pods();
    east.server.provide("/usr/local/bin/e2e.test", &scratch.path().join("bin/e2e.test"));
    // Without symbols, there is less to copy into the pod.
    let program = scratch.path().join("sonobuoy");
    assert!(
        Command::new("strip")
            .arg("-o")
            .arg(program)
            .arg(program_path())
            .status()
            .unwrap()
            .success()
    );
    let script = r#"
        export MULTIBEAM_REGISTRY=127.0.0.1:1/k8s
        ./sonobuoy run --kubeconfig=$KUBECONFIG --mode=certified-conformance --kubernetes-version=v1.36.2 \
            --image-pull-policy=IfNotPresent --wait --plugin-env e2e.SHAPED_SCALE=5000 >&2
        ./sonobuoy retrieve --kubeconfig=$KUBECONFIG --filename result.tar.gz >&2
        ./sonobuoy results result.tar.gz --mode=detailed --plugin=e2e | grep '"name":"\[It\]' | grep -c '"status":"passed"'"#;
    let ProgramOutput { stdout, stderr, .. } = sh(&scratch, &east, script).expect(0);
    assert_eq!(stdout, "402\n");
    assert!(
        stderr.contains("the suite runs in pods, because this machine cannot get it"),
        "{stderr}"
    );
    let logged = east.server.log();
    let images = logged.iter().map(|logged| &logged.body["spec"]["containers"][0]["image"]);
    assert_eq!(images.filter(|image| *image == "127.0.0.1:1/k8s/conformance:v1.36.2").count(), 1);
}

//! What scripts can read from Sonobuoy v0.57.6 and Hydrophone v0.8.0, as seen with those tools on a real cluster.

use super::{scratch_with_tools, sh};
use crate::support::lab::Lab;

/// A command, its exit status, and regular expressions that each match one whole line of its standard output. Without
/// any, the output is empty.
type Row<'a> = (&'a str, i32, &'a [&'a str]);

fn check(rows: &[Row<'_>]) {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let scratch = scratch_with_tools(&east);
    east.server.run_pods();
    for (command, status, lines) in rows {
        let output = sh(&scratch, &east, command);
        assert_eq!(output.code(), *status, "{command}: {}{}", output.stdout, output.stderr);
        assert_eq!(output.stdout.is_empty(), lines.is_empty(), "{command}: {}", output.stdout);
        scratch.write("stdout", &output.stdout);
        for line in *lines {
            let grep = scratch
                .multibeam_at("grep".as_ref(), ["-qxE", "-e", line, "stdout"])
                .status()
                .unwrap();
            assert!(grep.success(), "{command}: no line {line} in {}", output.stdout);
        }
    }
}

const COMPLETED: &str = r"Sonobuoy has completed\. Use `sonobuoy retrieve` to get results\.";

const RESULTS_AVAILABLE: &str = r#"time="[-0-9]{10}T[0-9:]{8}Z" level=info msg="Results available at /tmp/sonobuoy/[0-9]{12}_sonobuoy_[-0-9a-f]{36}\.tar\.gz""#;
const NOW_BLOCKING: &str =
    r#"time="[^"]+" level=info msg="no-exit was specified, sonobuoy is now blocking""#;

#[test]
fn a_run_that_fails() {
    check(&[
        ("sonobuoy retrieve", 2, &[]),
        ("sonobuoy logs", 0, &[]),
        (
            "SHAPED_FAIL='Kubectl diff' sonobuoy run -n mine --wait --e2e-focus 'Kubectl (diff|version)'",
            0,
            &[
                "[0-9:]{8} +e2e +global +complete +failed +Passed: .*",
                "[0-9:]{8} Sonobuoy has completed.*",
            ],
        ),
        (
            "sonobuoy status -n mine",
            0,
            &[
                " +e2e +complete +failed +1 +Passed: .*",
                " +systemd-logs +complete +passed +2 +",
                COMPLETED,
            ],
        ),
        (
            "sonobuoy status -n mine --json",
            0,
            &[
                r#".*"timestamp":"[^"]+","msg":"Test Suite completed".*\],"status":"complete",.*"#,
                r#".*"tar-info":\{"name":"[^"]+","created":"[^"]+","sha256":"[0-9a-f]{64}","size":[0-9]+\}\}"#,
            ],
        ),
        (
            r#"echo '{"Namespace":"mine"}' > config; sonobuoy wait --wait --config config -m quick --skip-preflight"#,
            0,
            &["[0-9:]{8} Sonobuoy has completed.*"],
        ),
        (
            "sonobuoy logs -n mine",
            0,
            &[
                r#"namespace="mine" pod="sonobuoy-e2e-job-.*" container="e2e""#,
                "Ran 2 of 402 Specs .*",
                "Test Suite Failed",
                RESULTS_AVAILABLE,
                NOW_BLOCKING,
            ],
        ),
        (
            r#"sonobuoy logs -n mine -p sonobuoy | grep -F "/$(basename $(sonobuoy retrieve -n mine))""#,
            0,
            &[RESULTS_AVAILABLE],
        ),
        ("sonobuoy retrieve -n mine -f a.tgz", 0, &[r"a\.tgz"]),
        (
            "tar tf a.tgz",
            0,
            &[
                "meta/run.log",
                "meta/query-time.json",
                "podlogs/mine/sonobuoy-e2e-job-.*/logs/e2e.txt",
            ],
        ),
        ("tar xOf a.tgz plugins/e2e/sonobuoy_results.yaml", 0, &["name: e2e", "status: failed"]),
        (
            "tar xOf a.tgz plugins/e2e/results/global/e2e.log",
            0,
            &["FAIL! -- 1 Passed .*", "Test Suite Failed"],
        ),
        (
            "sonobuoy results a.tgz -m dump",
            0,
            &[
                "status: failed",
                "      status: failed",
                " +failure: .*",
                " +system-err: .*",
                "node_health:",
                "  total_nodes: 2",
            ],
        ),
        ("sonobuoy delete -n mine --wait", 0, &[r#"Namespace "mine" has been deleted"#]),
        ("sonobuoy status -n mine", 1, &[]),
        ("sonobuoy delete -n mine", 0, &[]),
    ]);
}

#[test]
fn slow_a_run_that_stops_early_has_results() {
    let run = |flags: &str| {
        format!(
            "sonobuoy run --wait {flags} >&2; sonobuoy status; sonobuoy results $(sonobuoy retrieve)"
        )
    };
    let ginkgo = "-p e2e --e2e-focus Kubectl --plugin-env 'e2e.E2E_EXTRA_GINKGO_ARGS=--procs=1";
    check(&[
        (
            &format!("export SHAPED_FAIL=.; {}", run(&format!("{ginkgo} --fail-fast'"))),
            0,
            &[" +e2e +complete +failed .*", COMPLETED, "Status: failed", "Failed: 1"],
        ),
        (
            &format!("export SHAPED_SCALE=0.001; {}", run(&format!("{ginkgo} --timeout=3s'"))),
            0,
            &[" +e2e +complete +failed .*", COMPLETED, "Status: failed"],
        ),
        ("sonobuoy logs -f", 0, &["Test Suite Failed", RESULTS_AVAILABLE, NOW_BLOCKING]),
        ("sonobuoy gen plugin -n late -i i -c sleep -a 1000 > late.yaml", 0, &[]),
        (
            &run("-p late.yaml --timeout 2"),
            0,
            &[" +late +failed +failed +1 +", COMPLETED, "Status: failed", "Failed: 1"],
        ),
        ("sonobuoy logs", 0, &[RESULTS_AVAILABLE, NOW_BLOCKING]),
    ]);
}

#[test]
fn skipped_specs_have_not_passed_and_every_failed_spec_runs_again() {
    let run = "export SHAPED_TESTS=$PWD/specs SHAPED_FAIL=fails SHAPED_SKIP=skips; sonobuoy run -p e2e --wait";
    let old = "name: e2e\nstatus: failed\nitems: [{name: old spec, status: failed}]";
    check(&[
        (
            r"printf '%s [Conformance]%s\n' passes '' skips '' fails '' 'fails too' ' ' > specs",
            0,
            &[],
        ),
        (run, 0, &[".* complete +failed +Passed:  1, Failed:  2, .*"]),
        (
            &format!("{run} --rerun-failed $(sonobuoy retrieve)"),
            0,
            &[".* complete +failed +Passed:  0, Failed:  2, .*"],
        ),
        (
            &format!(
                "mkdir -p v1/plugins/e2e; echo '{old}' > v1/plugins/e2e/sonobuoy_results.yaml
                sonobuoy gen plugin e2e --rerun-failed v1"
            ),
            0,
            &[" +value: old spec"],
        ),
    ]);
}

#[test]
fn slow_the_tests_of_a_plugin_keep_their_names_and_texts() {
    let script = r#"cd $SONOBUOY_RESULTS_DIR; echo \"<testsuite name='s'><testcase name='a'/><testcase name='b'><failure message='m'>text</failure></testcase></testsuite>\" > r.xml"#;
    let generate = format!(
        r#"sonobuoy gen plugin -n mine -i i -f junit -c sh -a -c -a "{}" > mine.yaml
        sonobuoy gen plugin -n broken -i i -c false > broken.yaml
        sonobuoy gen plugin -n empty -i i -f junit -c sh -a -c -a 'touch $SONOBUOY_RESULTS_DIR/out' > empty.yaml"#,
        script.replace('$', r"\$")
    );
    check(&[
        (&generate, 0, &[]),
        ("sonobuoy run --wait -p mine.yaml -p broken.yaml -p empty.yaml >&2", 0, &[]),
        (
            "sonobuoy results $(sonobuoy retrieve) -p empty",
            0,
            &["Status: failed", "plugins/empty/results/global: expected a file .*"],
        ),
        ("sonobuoy results $(sonobuoy retrieve) -p mine", 0, &["Total: 2", "Failed tests:", "b"]),
        (
            "sonobuoy results $(sonobuoy retrieve) -m detailed -s",
            0,
            &[
                r#"\{"name":"b","status":"failed","meta":\{"path":"mine\|r.xml\|s"\},"details":\{"failure":"m text"\}\}"#,
                r#"\{"error":".*"\}"#,
            ],
        ),
    ]);
}

#[test]
fn slow_a_plugin_is_seen_while_it_runs() {
    let start = r#"
        gate() { echo "until [ -e $PWD/$1 ]; do sleep 0.1; done"; }
        script="printf 'a\tb\none\nt'; $(gate two); echo wo; $(gate end); yes $(printf %099d 0) | head -50000; echo last; touch \$SONOBUOY_RESULTS_DIR/out"
        sonobuoy gen plugin -n slow -i i -c sh -a -c -a "$script" > slow.yaml
        sonobuoy gen plugin -n broken -i i -c false > broken.yaml
        sonobuoy run -m quick -p e2e -p slow.yaml -p broken.yaml"#;
    let follow = "
        sonobuoy logs -f > log & follower=$!
        until grep -qsx one log; do sleep 0.2; done; touch two
        until grep -qx two log; do sleep 0.2; done; touch end
        wait $follower
        grep -E '^(namespace=|one$|two$|last$|SUCCESS)' log | sed 's/.*container=//; s/!.*//' | xargs";
    let header = r#"namespace="sonobuoy" pod="sonobuoy-slow-job-global" container="plugin""#;
    check(&[
        (start, 0, &[]),
        ("until sonobuoy logs -p slow | grep -qx one; do sleep 0.2; done", 0, &[]),
        ("sonobuoy logs -p slow", 0, &[header, "a\tb", "one"]),
        (
            "until sonobuoy status | grep -qE 'broken +(failed|complete)'; do sleep 0.2; done; sonobuoy status",
            0,
            &[" +broken +failed +1 +", " +slow +running +1 +", "Sonobuoy is still running.*"],
        ),
        (
            follow,
            0,
            &["e2e plugin one two (last e2e SUCCESS|e2e SUCCESS plugin last) kube-sonobuoy"],
        ),
    ]);
}

#[test]
fn slow_the_last_lines_of_the_log_come_when_the_run_has_ended() {
    let start = "SHAPED_FAIL=. SHAPED_GATE=$PWD/gate sonobuoy run -p e2e -m quick";
    let follow = "
        sonobuoy logs -f > log & follower=$!
        until [ -s log ]; do sleep 0.1; done
        touch gate.parallel gate.serial
        wait $follower; tail -n 2 log";
    check(&[
        (start, 0, &[]),
        ("sonobuoy logs > log; grep -e 'Results available' -e no-exit log", 1, &[]),
        (follow, 0, &[RESULTS_AVAILABLE, NOW_BLOCKING]),
        // Without its summary, the run has no results to retrieve.
        (
            "rm state/multibeam/current/*/run.json; sonobuoy logs -p sonobuoy | tee log",
            0,
            &[r#"time="[^"]+" level=error msg=".*run.json: No such file.*"#, NOW_BLOCKING],
        ),
        ("grep 'Results available' log", 1, &[]),
    ]);
}

#[test]
fn slow_a_run_in_progress() {
    check(&[
        ("SHAPED_GATE=$PWD/gate sonobuoy run -p e2e -m quick --timeout 9999999", 0, &[]),
        ("sonobuoy status", 0, &[r"Sonobuoy is still running\. Runs can take .*"]),
        ("sonobuoy retrieve", 2, &[]),
        ("sonobuoy run", 1, &[]),
        ("touch gate.parallel gate.serial; sonobuoy wait --wait-output silent", 0, &[]),
        (
            "sonobuoy logs -f -p e2e",
            0,
            &["Will run 1 of 402 specs", "SUCCESS! .*", "Test Suite Passed"],
        ),
    ]);
}

#[test]
fn hydrophone_prints_the_log_of_the_suite() {
    let lines = [
        "Will run 2 of 402 specs",
        r"Ran 2 of 402 Specs in [0-9.]+ seconds",
        "Ginkgo ran 1 suite in .*",
        "Test Suite Passed",
    ];
    check(&[
        ("hydrophone --focus 'Kubectl (diff|version)' -v 2 -o out", 0, &lines),
        ("cat out/e2e.log", 0, &lines),
        ("hydrophone --focus 'Kubectl (diff|version)' --dry-run", 0, &lines),
        ("SHAPED_FAIL=. hydrophone --focus 'Kubectl diff'", 1, &["Test Suite Failed"]),
        ("hydrophone --cleanup", 0, &[]),
    ]);
}

#[test]
fn slow_hydrophone_stops_early_with_the_last_lines_of_ginkgo() {
    let run = "hydrophone --focus 'Kubectl (diff|version)' -p 1 -o out --extra-ginkgo-args";
    // Ginkgo gives no reason here, but Multibeam always says when specs were not run.
    let fail_fast =
        r"FAIL! - 1 spec was not run: .* -- 0 Passed \| 1 Failed \| 0 Pending \| 401 Skipped";
    // The time may also be up before a spec starts, which gives other words.
    let timeout = "FAIL! - .*[Tt]imeout.*";
    check(&[
        (&format!("SHAPED_FAIL=. {run}=--fail-fast=true"), 1, &[fail_fast, "Test Suite Failed"]),
        ("cat out/e2e.log", 0, &[fail_fast]),
        (&format!("SHAPED_SCALE=0.001 {run}=--timeout=3s"), 1, &[timeout, "Test Suite Failed"]),
        ("cat out/e2e.log", 0, &[timeout]),
    ]);
}

#[test]
fn slow_hydrophone_continues_after_an_interrupt() {
    let start = "SHAPED_GATE=$PWD/gate hydrophone --focus 'Kubectl diff' 2> progress &
        until grep -qs 'following run' progress; do kill -0 $!; sleep 0.1; done; kill $!; wait $! || true";
    check(&[
        (start, 0, &[]),
        ("hydrophone --focus 'Kubectl version'", 1, &[]),
        ("touch gate.parallel gate.serial; hydrophone --continue -o out", 0, &["SUCCESS! -- 1 .*"]),
        ("ls out", 0, &[r"e2e\.log", r"junit_01\.xml"]),
    ]);
}

#[test]
fn commands_without_a_run() {
    check(&[
        ("hydrophone --version", 0, &["hydrophone", r"  version:  v0\.8\.0"]),
        ("sonobuoy gen plugin -n a -i b", 0, &["  name: plugin", ""]),
        (
            "sonobuoy version",
            0,
            &[r"Sonobuoy Version: v0\.57\.6", "Platform: linux/.*", "API Version check skipped .*"],
        ),
        (
            "sonobuoy images",
            0,
            &["registry.k8s.io/conformance:v1.36.2", "registry.k8s.io/pause:3.10"],
        ),
        (
            "hydrophone --list-images > images && ! grep conformance images && cat images",
            0,
            &["registry.k8s.io/pause:3.10"],
        ),
        ("sonobuoy retrieve --kubeconfig absent", 1, &[]),
        // This is how an archive of Multibeam 0.8 has its results, and an old one of Sonobuoy has no health.
        (
            r#"mkdir -p old/meta old/plugins/e2e; echo '{"plugins":["e2e"]}' > old/meta/info.json
            echo '{"name":"e2e","items":[{"name":"a => b","status":"failed"}]}' > old/plugins/e2e/sonobuoy_results.yaml"#,
            0,
            &[],
        ),
        ("sonobuoy results old", 0, &["Failed: 1", "Node health: 0/0"]),
        ("sonobuoy results old -m dump", 0, &["  status: failed", "node_health:"]),
        (
            "sonobuoy results old -m detailed -p e2e",
            0,
            &[r#"\{"name":"a =\\u003e b","status":"failed",.*"#],
        ),
        (
            r#"echo '{"error_summary":{"Errors":{"a":3,"b":12}}}' > old/meta/clusterhealth.json; sonobuoy results old"#,
            0,
            &["Errors detected in files:", "Errors:", "12 b", " 3 a"],
        ),
    ]);
}

#[test]
fn slow_generated_files_go_through_pipes() {
    let passed: &[&str] = &["[0-9:]{8} +e2e +global +complete +passed +Passed:  1, .*"];
    check(&[
        ("sonobuoy gen -m quick -p e2e | sonobuoy run -f - --wait", 0, passed),
        ("bash -c 'sonobuoy run --wait -p <(sonobuoy gen plugin e2e) --mode quick'", 0, passed),
    ]);
}

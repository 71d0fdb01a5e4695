//! Commands act only on the cluster that was meant, and disrupt it only when asked.

use std::fs;
use std::path::Path;

use multibeam_e2e::{Program, ProgramOutput, RunFile, Scratch, program_path, suites};
use nix::sys::signal::Signal;
use serde_json::json;

use crate::support::generated::{GeneratedSuite, it};
use crate::support::lab::{Cluster, Lab, target};

/// A namespace as Kubernetes' suite leaves it.
fn add_leftover(cluster: &Cluster<'_>) {
    let labels = json!({"e2e-run": "0f8fad5b-d9cb-469f-a165-70867728950e", "e2e-framework": "dns"});
    let metadata = json!({"labels": labels, "creationTimestamp": "2020-01-01T00:00:00Z"});
    cluster.server.objects(|objects| {
        objects.put("/api/v1/namespaces/dns-4711", json!({"metadata": metadata}));
    });
}

/// Runs a line of bash, in which `multibeam` has this default cluster.
fn shell(scratch: &Scratch, default: &Cluster<'_>, line: &str) -> ProgramOutput {
    let script = format!("multibeam() {{ '{}' \"$@\"; }}; {line}", program_path().display());
    let mut command = scratch.multibeam_at(Path::new("bash"), ["-c", &script]);
    command.env("KUBECONFIG", &default.kubeconfig);
    Program::start(command).wait()
}

#[test]
fn a_kubeconfig_from_a_pipe_never_becomes_the_default_one() {
    let (lab, suite) = (Lab::new(), GeneratedSuite::new(&[it("works", &["pass"])]));
    let (meant, default) = (lab.cluster("meant"), lab.cluster("default"));
    let authority = meant.kubeconfig.with_file_name("ca.crt");
    let kubeconfig = fs::read_to_string(&meant.kubeconfig).unwrap();
    suite.scratch.write("meant.yaml", &kubeconfig.replace("ca.crt", authority.to_str().unwrap()));
    add_leftover(&default);
    for line in [
        "multibeam clean --yes --kubeconfig <(cat meant.yaml)",
        "multibeam clean --yes --kubeconfig /dev/stdin < <(cat meant.yaml)",
        "KUBECONFIG=<(cat meant.yaml) multibeam clean --yes",
    ] {
        add_leftover(&meant);
        let _ = shell(&suite.scratch, &default, line).expect(0);
        assert!(!meant.has_namespace("dns-4711"), "{line}");
    }
    let variables = suite.variables().map(|(name, value)| format!("{name}={value}")).join(" ");
    let run = format!("{variables} multibeam run --suite ./s.test --kubeconfig <(cat meant.yaml)");
    let _ = shell(&suite.scratch, &default, &run).expect(0);

    suite.run_file(|file| file.target("t", &["only-a-name"]));
    for (line, reason) in [
        ("multibeam clean --yes --kubeconfig <(true)", "/dev/fd/"),
        ("multibeam clean --yes --kubeconfig missing.yaml", "missing.yaml"),
        ("multibeam clean --yes -f run.yaml", "expected a kubeconfig for the cluster only-a-name"),
        (&format!("{run} --detach"), "a run in the background cannot use the kubeconfig /dev/fd/"),
        (&format!("{run} --save new.yaml"), "--save cannot use the kubeconfig /dev/fd/"),
        (
            "KUBECONFIG=<(cat meant.yaml) multibeam run -f run.yaml",
            "a suite that inherits KUBECONFIG",
        ),
        ("multibeam sonobuoy delete --all --kubeconfig ''", "got an empty one"),
        (r#"KUBECONFIG="$(cat meant.yaml)" multibeam clean --yes"#, "not its content"),
        ("multibeam sonobuoy run --kubeconfig <(cat meant.yaml)", "that is a pipe"),
    ] {
        let output = shell(&suite.scratch, &default, line);
        assert!(output.code() != 0 && output.stderr.contains(reason), "{output:?}");
        assert!(!output.stderr.contains("sesame"), "{output:?}");
    }
    assert_eq!(default.server.log().len(), 0);
}

#[test]
fn disruptive_specs_need_a_filter_and_a_named_cluster() {
    let specs = [
        it("works [Conformance]", &["fail", "pass"]),
        it("Reboot [Disruptive] [Serial]", &["pass"]),
    ];
    let suite =
        GeneratedSuite::from_description(json!({"title": "Kubernetes e2e suite", "nodes": specs}));
    let lab = Lab::new();
    let cluster = lab.cluster("east");
    let kubeconfig = cluster.kubeconfig.display();
    let assert_refused = |line: &str| {
        let printed = suite.output(line, 3);
        assert!(printed.contains("[Disruptive]"), "{line}: {printed}");
    };
    for skip in [json!([]), json!(["works"])] {
        suite.run_file(|file| file.set(&["suite", "skip"], skip).target("t", &["a"]));
        for command in ["run", "plan"] {
            assert_refused(&format!("{command} -f run.yaml"));
        }
    }
    let on_default = format!("KUBECONFIG={kubeconfig} run --suite ./s.test --no-probe --focus");
    assert_refused(&format!("{on_default} Reboot"));
    let case = r#"<testcase name="[It] Reboot [Disruptive] [Serial]"><failure/></testcase>"#;
    suite.scratch.write("theirs.xml", &format!("<testsuite>{case}</testsuite>"));
    assert_refused("run -f run.yaml --rerun-failed theirs.xml");
    assert_eq!(suite.runs_of("It").len(), 0);

    suite.output(&format!("{on_default} works"), 1);
    suite.output(&format!("run --rerun-failed {}", suite.results().run()), 0);
    suite.output(&format!("{on_default} Reboot --kubeconfig {kubeconfig}"), 0);
    suite.run_file(|file| file.set(&["suite", "focus"], json!(["Reboot"])).target("t", &["a"]));
    suite.output("run -f run.yaml", 0);
    suite.output("run -f run.yaml --rerun-failed theirs.xml --spec Reboot", 0);
    assert_eq!(suite.runs_of("It").len(), 5);
}

#[test]
fn check_asks_a_local_suite_of_kubernetes_for_its_disruptive_specs() {
    let scratch = Scratch::new();
    for (test, status) in [("Reboot [Disruptive]", 3), ("harmless", 0)] {
        let tests = scratch.write("tests.txt", test);
        let file = RunFile::new(&suites::shaped(suites::KUBERNETES));
        scratch.run_file(
            "run.yaml",
            file.env("SHAPED_TESTS", tests.to_str().unwrap()).target("t", &["a"]),
        );
        let _ = scratch.run(["check", "-f", "run.yaml"]).expect(status);
    }
}

#[test]
fn a_resume_keeps_its_context_when_the_current_one_changes() {
    let (lab, suite) = (Lab::new(), GeneratedSuite::new(&[it("waits", &["pause", "pass"])]));
    let cluster = lab.cluster("east");
    suite.run_file(|file| file.target_json(target("t", &[&cluster])));
    let _ = suite.interrupt("run -f run.yaml", Signal::SIGINT).expect(2);
    let kubeconfig = fs::read_to_string(&cluster.kubeconfig).unwrap();
    fs::write(&cluster.kubeconfig, kubeconfig.replace("context: lab", "context: other")).unwrap();
    suite.output("run --resume", 0);
}

#[test]
fn check_refuses_all_of_a_release_without_downloading_it() {
    let scratch = Scratch::new();
    for (filter, status) in [("", 3), (", skip: [DNS]", 3), (", focus: [DNS]", 0)] {
        let suite = format!("suite: {{release: v1.36.2, registry: registry.invalid{filter}}}");
        let targets = "targets: [{name: t, clusters: [{name: a}]}]";
        scratch.write(
            "run.yaml",
            &format!("apiVersion: multibeam.dev/v1\nkind: Run\n{suite}\n{targets}"),
        );
        for format in [None, Some("--json")] {
            let args = ["check", "--file-only", "-f", "run.yaml"].into_iter().chain(format);
            let output = scratch.run(args).expect(status);
            assert_eq!((output.stdout + &output.stderr).contains("[Disruptive]"), status == 3);
        }
    }
}

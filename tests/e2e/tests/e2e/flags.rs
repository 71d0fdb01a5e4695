//! Runs without a run file: a kubeconfig is enough.

use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::process::Command;

use multibeam_e2e::{Program, RunFile, Scratch, suites, trace, wait_for};
use nix::sys::signal::Signal;

use crate::support::generated::{GeneratedSuite, it};
use crate::support::lab::{Cluster, Lab};

/// A directory with the suite that pretends to be Kubernetes', as a source of all releases.
fn create_fake_registry(scratch: &Scratch) {
    let directory = scratch.path().join("official");
    std::fs::create_dir(&directory).unwrap();
    symlink(suites::shaped(suites::KUBERNETES), directory.join("e2e.test")).unwrap();
    let kubectl = directory.join("kubectl");
    std::fs::write(&kubectl, "#!/bin/sh\n").unwrap();
    std::fs::set_permissions(&kubectl, std::fs::Permissions::from_mode(0o755)).unwrap();
}

fn multibeam(scratch: &Scratch, clusters: &[&Cluster<'_>], args: &[&str]) -> Command {
    let mut command = scratch.multibeam(args);
    for cluster in clusters {
        command.arg("--kubeconfig").arg(&cluster.kubeconfig);
    }
    let trace = scratch.path().join("%c.trace");
    command.env("MULTIBEAM_TRACE", trace).env("SHAPED_SCALE", "5000");
    command.env("HOME", scratch.path()).env_remove("KUBECONFIG");
    command
}

/// Gives each cluster a kubeconfig with its own name.
fn with_named_kubeconfig(mut cluster: Cluster<'_>) -> Cluster<'_> {
    let path = cluster.kubeconfig.with_file_name(format!("{}.yaml", cluster.name));
    std::fs::copy(&cluster.kubeconfig, &path).unwrap();
    cluster.kubeconfig = path;
    cluster
}

#[test]
fn slow_clusters_of_one_version_share_the_conformance_suite_of_its_release() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    create_fake_registry(&scratch);
    let [a, b, old] = ["a", "b", "old"].map(|name| with_named_kubeconfig(lab.cluster(name)));
    old.server.objects(|objects| objects.git_version = "v1.35.4+k3s1".to_owned());
    let args = ["list", "--counts", "--registry", "official", "--save", "run.yaml"];
    let output = Program::start(multibeam(&scratch, &[&a, &b, &old], &args)).wait().expect(0);
    for line in [
        "v1.36.2: all conformance tests, for certification, on a and b",
        "v1.35.4+k3s1: all conformance tests, for certification, on old",
    ] {
        assert!(output.stderr.contains(line), "{line:?} in {}", output.stderr);
    }
    // What was saved describes the same run.
    let args = ["list", "--counts", "-f", "run.yaml"];
    let saved = Program::start(multibeam(&scratch, &[], &args)).wait().expect(0);
    assert_eq!(saved.stdout, output.stdout);

    let args = ["run", "--plain", "--registry", "official"];
    let output = Program::start(multibeam(&scratch, &[&a, &b], &args)).wait().expect(0);
    assert!(output.stderr.contains("the cluster has no node"), "{}", output.stderr);
    let results = scratch.results();
    assert_eq!(results.target("v1.36.2")["specs"]["states"]["passed"], 402);
    for cluster in ["a", "b"] {
        let executions = trace::executions(&scratch.trace(cluster));
        assert!(!executions.is_empty(), "{cluster}");
        trace::assert_serial_alone(cluster, &executions);
    }
}

#[test]
fn a_run_file_without_a_suite_follows_the_release_of_its_clusters() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let [mut a, b] = ["a", "b"].map(|name| with_named_kubeconfig(lab.cluster(name)));
    // An image layout without images: each error names the release that was looked for.
    std::fs::create_dir(scratch.path().join("layout")).unwrap();
    scratch.write("layout/oci-layout", r#"{"imageLayoutVersion": "1.0.0"}"#);
    scratch.write("layout/index.json", r#"{"schemaVersion": 2, "manifests": []}"#);
    let stderr = |clusters: &[&Cluster<'_>], line: &str, status: i32| {
        let args: Vec<&str> = line.split(' ').collect();
        Program::start(multibeam(&scratch, clusters, &args)).wait().expect(status).stderr
    };
    stderr(
        &[&a, &b],
        "check --file-only --mode quick --name t --registry ./layout --save run.yaml",
        0,
    );
    stderr(&[&a], "check --file-only --mode quick --suite v1.35.1 --save pinned.yaml", 0);
    let read = |name: &str| std::fs::read_to_string(scratch.path().join(name)).unwrap();
    assert!(
        !read("run.yaml").contains("release") && read("pinned.yaml").contains("release: v1.35.1")
    );

    let upgrade = |cluster: &Cluster<'_>, version: &str| {
        cluster.server.objects(|objects| objects.git_version = version.to_owned())
    };
    upgrade(&a, "v1.37.2+k3s1");
    assert!(stderr(&[], "run -f run.yaml", 3).contains("expected one release in the target t"));
    upgrade(&b, "v1.37.1");
    for command in ["run", "plan", "list"] {
        let stderr = stderr(&[], &format!("{command} -f run.yaml"), 3);
        assert!(stderr.contains("no image conformance:v1.37.1"), "{stderr}");
    }
    create_fake_registry(&scratch);
    upgrade(&a, "v1.36.2");
    upgrade(&b, "v1.36.2");
    stderr(&[], "run -f run.yaml --registry official", 0);

    a.die();
    stderr(&[], "check -f run.yaml", 0);
    assert!(stderr(&[], "list -f run.yaml", 4).contains("add --suite, or suite.release"));
}

#[test]
fn a_custom_suite_needs_no_cluster() {
    let scratch = Scratch::new();
    let args = ["run", "--plain", "--processes", "2", "--focus", "works [1-4]", "--suite"];
    let mut command = multibeam(&scratch, &[], &args);
    command.arg(suites::quirks(suites::NEWEST));
    let output = Program::start(command).wait().expect(0);
    assert!(output.stderr.contains("on no cluster"), "{}", output.stderr);
    let results = scratch.results();
    assert_eq!(results.target("quirks")["specs"]["selected"], 4);
}

#[test]
fn the_first_line_names_a_context_that_was_taken_by_default() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    // The run fails at its first request, so the line has to precede that.
    let mut dead = lab.cluster("dead");
    dead.die();
    let start = |clusters: &[&Cluster<'_>], args: &[&str]| {
        let mut command = multibeam(&scratch, clusters, &[&["run"], args].concat());
        command.env("KUBECONFIG", &dead.kubeconfig);
        Program::start(command)
    };
    // They all wait for the cluster at the same time.
    let named = start(&[&dead], &["--mode=quick"]);
    let unnamed = [["--mode=quick", "--json"], ["--focus=a", "--detach"], ["--plugin", "p.yaml"]];
    for run in unnamed.map(|args| start(&[], &args)) {
        let output = run.wait().expect(4);
        let first = output.stderr.lines().next().unwrap();
        assert!(first.starts_with("using kubectl's current context lab (http"), "{first}");
        assert!(first.ends_with("), because no cluster was named"), "{first}");
        assert_eq!(output.stdout, "");
    }
    let named = named.wait().expect(4).stderr;
    assert!(!named.contains("current context"), "{named}");

    let file = RunFile::new(&suites::shaped(suites::KUBERNETES)).target("t", &["staging"]);
    scratch.run_file("run.yaml", file.set(&["suite", "focus"], ["no such spec"]));
    let mut command = scratch.multibeam(["run", "-f", "run.yaml"]);
    command.env("KUBECONFIG", &dead.kubeconfig);
    let stderr = Program::start(command).wait().expect(3).stderr;
    let first = stderr.lines().next().unwrap();
    assert!(
        first.starts_with("the suite inherits KUBECONFIG, with the context lab (http"),
        "{first}"
    );
    assert!(first.ends_with("has no kubeconfig for staging"), "{first}");
}

#[test]
fn slow_mistakes_are_reported_before_anything_starts() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    create_fake_registry(&scratch);
    let a = with_named_kubeconfig(lab.cluster("a"));
    let mut dead = with_named_kubeconfig(lab.cluster("dead"));
    dead.die();
    let cases: [(&[&Cluster<'_>], &[&str], i32, &str); 6] = [
        (&[], &["run"], 3, "expected a cluster, a run file, or a suite"),
        (&[&a], &["run", "--focus", "[Conformance]"], 3, r"write \[Conformance\]"),
        (&[&a], &["run", "--suite", "1.36"], 3, "such as v1.36.2"),
        (&[&a], &["run", "--suite", "./nothing.test"], 3, "nothing.test"),
        (&[&a], &["run", "-f", "run.yaml"], 3, "cannot be used with"),
        (&[&dead], &["plan"], 4, "cannot be reached"),
    ];
    for (clusters, args, status, text) in cases {
        let output = Program::start(multibeam(&scratch, clusters, args)).wait().expect(status);
        assert!(output.stderr.contains(text), "{args:?}: {text:?} in {}", output.stderr);
    }
    assert!(scratch.runs().is_empty());
}

#[test]
fn slow_a_run_that_is_not_certified_does_not_wait_for_tainted_nodes() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    create_fake_registry(&scratch);
    let a = lab.cluster("lab");
    let node = serde_json::json!({
        "spec": {"taints": [{"key": "dedicated", "effect": "NoSchedule"}]},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    a.server.objects(|objects| {
        objects.put("/api/v1/nodes/usable", serde_json::json!({"status": node["status"]}));
        objects.put("/api/v1/nodes/n", node);
    });
    let args =
        ["run", "--plain", "--registry", "official", "--focus", "sig-node", "--processes", "1"];
    let mut command = multibeam(&scratch, &[&a], &args);
    // The process is there until the test ends it.
    command.env("SHAPED_SCALE", "1");
    let program = Program::start(command);
    let spec = wait_for("a spec", || trace::executions(&scratch.trace(a.name)).pop());
    let line = std::fs::read_to_string(format!("/proc/{}/cmdline", spec.start.pid)).unwrap();
    assert!(
        line.contains("--non-blocking-taints=node-role.kubernetes.io/control-plane,dedicated"),
        "{line}"
    );
    program.signal(Signal::SIGINT);
    let _ = program.wait().expect(2);
}

#[test]
fn pods_cannot_get_their_suite_from_a_directory() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    create_fake_registry(&scratch);
    let a = lab.cluster("a");
    let args = ["run", "--in-cluster", "--registry", "official"];
    let output = Program::start(multibeam(&scratch, &[&a], &args)).wait().expect(3);
    assert!(output.stderr.contains("--pod-image"), "{}", output.stderr);
}

#[test]
fn flags_override_a_run_file() {
    let scratch = Scratch::new();
    let file = RunFile::new("absent.test".as_ref())
        .target("t", &["c"])
        .env("KEPT", "1")
        .set(&["suite", "focus"], ["nothing"]);
    scratch.run_file("run.yaml", file.clone().set(&["suite", "skip"], ["works 1"]));
    scratch.run_file("certified.yaml", file.set(&["certified"], true));
    let suite = suites::quirks(suites::NEWEST).display().to_string();
    let run = |line: &str| {
        let words = line.split(',').map(|word| word.replace("SUITE", &suite));
        scratch.run(words)
    };
    let flags = "-f,run.yaml,--suite,SUITE,--focus,works [1-4],--skip,works 2,--label,build=17,--name,nightly";
    let _ = run(&format!(
        "run,--plain,{flags},--processes,1,--timeout,5m,--env,A=b,--fail-fast,--,--ginkgo.v"
    ))
    .expect(0);
    let (summary, target) = (scratch.results().summary(), scratch.results().target("t"));
    assert_eq!((&summary["name"], &target["labels"]["build"]), (&"nightly".into(), &"17".into()));
    assert_eq!(target["specs"]["states"]["passed"], 2);
    let arguments = target["suite"]["arguments"].to_string();
    assert!(arguments.contains("ginkgo.v"), "{arguments}");
    let listed = run(&format!("list,{flags}")).expect(0).stdout;
    assert!(listed.contains("works 3") && !listed.contains("works 2"), "{listed}");
    for (flags, expected) in [
        ("certified.yaml,--skip,a", "--skip a: the run file is certified"),
        (
            "certified.yaml,--,--ginkgo.label-filter=a",
            "--label-filter a: the run file is certified",
        ),
        ("certified.yaml,--,--ginkgo.skip-file=a", "skip-file is not allowed"),
        ("run.yaml,--skip,a|", "matches every spec"),
        ("run.yaml,--env,KUBECONFIG=k", "KUBECONFIG is not allowed"),
        ("run.yaml,--,--kubeconfig=k", "cannot name a cluster"),
    ] {
        let stderr = run(&format!("run,--suite,SUITE,-f,{flags}")).expect(3).stderr;
        assert!(stderr.contains(expected), "{flags}: {stderr}");
    }
}

#[test]
fn the_timeout_flag_overrides_that_of_a_run_file() {
    let suite = GeneratedSuite::new(&[it("waits", &["hang"])]);
    suite.run_file(|file| file.set(&["suite", "timeout"], "24h").target("t", &["c"]));
    let output = suite.start("run --plain -f run.yaml --timeout 2s").wait();
    // The time may also be up before the spec starts.
    let (code, text) = (output.code(), output.stdout + &output.stderr);
    let ends = [(1, "suite timeout"), (2, "the suite's timeout of 2s has elapsed")];
    assert!(ends.iter().any(|end| code == end.0 && text.contains(end.1)), "{code}: {text}");
}

#[test]
fn the_processes_flag_keeps_the_workers_of_a_run_file() {
    let scratch = Scratch::new();
    let file = RunFile::new(&suites::shaped(suites::KUBERNETES)).target("t", &["c"]);
    scratch.run_file("run.yaml", file.set(&["defaults", "workers"], 3).set(&["certified"], true));
    let output = scratch.run(["plan", "-f", "run.yaml", "--processes", "2"]).expect(0).stdout;
    assert!(output.contains("c  6 processes"), "{output}");
}

#[test]
fn one_process_keeps_the_order_of_the_plain_suite_in_every_run() {
    let (scratch, suite) = (Scratch::new(), suites::shaped(suites::KUBERNETES));
    let order = |name: &str, mut command: Command| {
        command.env("MULTIBEAM_TRACE", scratch.path().join(name)).env("SHAPED_SCALE", "200");
        let _ = Program::start(command).wait().expect(0);
        let lines = trace::read(&scratch.path().join(name)).into_iter();
        Vec::from_iter(lines.filter(|line| line.event == "start").map(|line| line.text))
    };
    let flags = ["--ginkgo.seed=1", "--ginkgo.focus=Kubectl client"];
    let plain = order("plain", scratch.multibeam_at(&suite, flags));
    assert!(plain.len() > 5, "{plain:?}");
    let (lab, suite) = (Lab::new(), suite.to_str().unwrap());
    let cluster = lab.cluster("a");
    for night in ["first", "second"] {
        let mut run =
            multibeam(&scratch, &[&cluster], &["run", "--suite", suite, "--processes", "1"]);
        run.arg("--").args(flags);
        assert_eq!(order(night, run), plain, "{night}");
    }
}

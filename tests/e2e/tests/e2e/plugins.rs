//! Plugins in Sonobuoy's format. The fake API server runs each container as a process.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use multibeam_apiserver::Reply;
use multibeam_e2e::{Program, Scratch, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::lab::{Cluster, Lab, shaped, target};

const PASSING_SCRIPT: &str = "echo '<testsuite><testcase name=\"a\"/></testsuite>' > junit.xml";

/// A cluster with two nodes, and a directory for plugins.
struct PluginFixture<'a> {
    cluster: Cluster<'a>,
    scratch: Scratch,
}

impl<'a> PluginFixture<'a> {
    fn new(lab: &'a Lab) -> Self {
        let fixture = Self { cluster: lab.cluster("a"), scratch: Scratch::new() };
        fixture.cluster.server.run_pods();
        ["this-machine", "other"].into_iter().for_each(|name| fixture.put_node(name, "True"));
        fs::create_dir(fixture.path("plugins")).unwrap();
        fixture.scratch.write("kubeconfig", "");
        fixture
    }

    fn put_node(&self, name: &str, ready: &str) {
        let node = json!({"status": {"conditions": [{"type": "Ready", "status": ready}]}});
        self.cluster.server.objects(|all| all.put(&format!("/api/v1/nodes/{name}"), node));
    }

    fn path(&self, name: &str) -> PathBuf {
        self.scratch.path().join(name)
    }

    /// Writes a plugin whose script runs in its results directory. It has `$NODE`, and this directory in `$TEST`.
    fn write_plugin(
        &self,
        name: &str,
        driver: &str,
        format: &str,
        script: &str,
        change: impl FnOnce(&mut Value),
    ) {
        let script =
            format!("cd $SONOBUOY_RESULTS_DIR; echo $NODE >> $TEST/{name}.starts\n{script}");
        let node =
            json!({"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}});
        let mut definition = json!({
            "sonobuoy-config": {"plugin-name": name, "driver": driver, "result-format": format},
            "spec": {"name": "plugin", "image": "i", "command": ["sh", "-c", script],
                "env": [node, {"name": "TEST", "value": self.scratch.path()}]},
        });
        change(&mut definition);
        self.scratch.write(&format!("plugins/{name}.yaml"), &definition.to_string());
    }

    fn start(&self, extra_args: &[&str]) -> Program {
        let kubeconfig = self.cluster.kubeconfig.to_str().unwrap();
        self.scratch.start(
            [
                &["run", "--kubeconfig", kubeconfig, "--name", "t", "--plugin", "plugins"],
                extra_args,
            ]
            .concat(),
        )
    }

    fn starts(&self, plugin: &str) -> usize {
        fs::read_to_string(self.path(&format!("{plugin}.starts")))
            .unwrap_or_default()
            .lines()
            .count()
    }

    fn wait_for_starts(&self, plugin: &str, count: usize) {
        wait_for("a plugin to start", || (self.starts(plugin) >= count).then_some(()));
    }

    fn read_result(&self, path: &str) -> String {
        self.scratch.results().read(&format!("t/plugins/{path}"))
    }

    fn record(&self, plugin: &str) -> Value {
        serde_json::from_str(&self.read_result(&format!("{plugin}/plugin.json"))).unwrap()
    }

    fn objects(&self) -> Vec<String> {
        let is_created_by_run =
            |path: &&String| !path.ends_with("/kube-system") && !path.contains("/nodes/");
        self.cluster
            .server
            .objects(|objects| objects.all.keys().filter(is_created_by_run).cloned().collect())
    }

    fn assert_nothing_is_left(&self) {
        assert_eq!(self.objects(), [""; 0]);
    }
}

/// Delays `script` until the test has written `file`.
fn after_file_exists(file: &str, script: &str) -> String {
    format!("until [ -e $TEST/{file} ]; do sleep 0.1; done\n{script}")
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in\n{text}");
    }
}

#[test]
fn the_example_of_the_manual_has_a_history() {
    let lab = Lab::new();
    let PluginFixture { cluster, scratch } = &PluginFixture::new(&lab);
    let manual = include_str!("../../../../docs/plugins.md");
    let block = |kind: &str| {
        manual.split(&format!("```{kind}\n")).nth(1).unwrap().split("```").next().unwrap()
    };
    scratch.write("hello.yaml", block("yaml"));
    let line =
        block("console").replace(" kubeconfig", &format!(" {}", cluster.kubeconfig.display()));
    let _ = scratch.run(line.split_whitespace().skip(1)).expect(0);
    scratch.results().assert_timed_from_before_the_checks();
    assert_has(&scratch.results().read("index.html"), &[" 1 test passed · cluster lab · took "]);
    let output =
        scratch.run(line.replace("v1.36.2", "v1.37.0").split_whitespace().skip(1)).expect(1);
    let test = "plugin hello: has the right release";
    assert_has(&output.stdout, &[test, "it is v1.36.2"]);
    assert!(!output.stdout.contains("--rerun-failed"), "{}", output.stdout);
    let failed = |run: &&multibeam_e2e::Results| run.summary()["verdict"] == "failed";
    let runs = scratch.runs();
    assert_has(
        &runs.iter().find(failed).unwrap().read("index.html"),
        &[test, "v1.36.2/plugins/hello"],
    );
    assert_has(&scratch.run(["compare", &runs[0].run(), &runs[1].run()]).stdout, &[test]);
    assert_has(&scratch.run(["grid", "results", "--json"]).stdout, &[test]);
}

#[test]
fn slow_jobs_with_only_plugins_are_merged_with_their_snapshots() {
    let (lab, merge_scratch) = (Lab::new(), Scratch::new());
    let fixture = PluginFixture::new(&lab);
    let kubeconfig = fixture.cluster.kubeconfig.to_str().unwrap();
    let job = |results: &str, name: &str, flags: &[&str], status| {
        let to = merge_scratch.path().join(results);
        let common =
            ["run", "--kubeconfig", kubeconfig, "--name", name, "--results", to.to_str().unwrap()];
        let _ = fixture.scratch.run([&common, flags].concat()).expect(status);
    };
    let merge = |jobs: &[&str], status| {
        let _ = fs::remove_dir_all(merge_scratch.path().join("results"));
        let stdout = merge_scratch.run([&["merge"], jobs].concat()).expect(status).stdout;
        assert_eq!(stdout.contains("plugin bad: a"), jobs.contains(&"bad"), "{stdout}");
        merge_scratch.results()
    };
    let fails =
        r#"echo '<testsuite><testcase name="a"><failure/></testcase></testsuite>' > junit.xml"#;
    fixture.write_plugin("good", "Job", "junit", PASSING_SCRIPT, |_| {});
    fixture.write_plugin("bad", "Job", "junit", fails, |_| {});
    let suite = suites::shaped(suites::KUBERNETES);
    job(
        "suite",
        "x",
        &["--mode=quick", "--env=SHAPED_SCALE=5000", "--suite", suite.to_str().unwrap()],
        0,
    );
    job("good", "x", &["--plugin", "plugins/good.yaml", "--snapshot"], 0);
    job("bad", "y", &["--plugin", "plugins/bad.yaml"], 1);

    assert_eq!(merge(&["good"], 0).summary()["verdict"], "passed");
    let results = merge(&["good", "bad"], 1);
    assert_has(&results.read("index.html"), &["plugin bad: a"]);
    assert_has(
        &merge_scratch.run(["grid", "results", "--json"]).stdout,
        &["plugin good: a", "plugin bad: a"],
    );
    let _ = merge_scratch.run(["export", "--format", "sonobuoy", "--to", "out"]).expect(0);
    let listed = Command::new("tar")
        .arg("-tf")
        .arg(merge_scratch.path().join("out/x.tar.gz"))
        .output()
        .unwrap();
    assert_has(&String::from_utf8_lossy(&listed.stdout), &["resources/cluster/core_v1_nodes.json"]);
    let results = merge(&["suite", "bad"], 1);
    assert_eq!(results.target("x")["verdict"], "passed");
    assert!(results.summary()["mode"].to_string().contains("quick"));
    let verified = merge_scratch.run(["verify", &format!("results/{}", results.run())]).expect(1);
    assert!(!verified.stderr.contains("no results to verify"), "{}", verified.stderr);
    job("other", "y", &["--plugin", "plugins/good.yaml"], 0);
    let printed = merge_scratch.run(["merge", "bad", "other", "--json"]).expect(2).stdout;
    let target = &serde_json::from_str::<Value>(&printed).unwrap()["targets"][0];
    assert_has(&target["cause"].to_string(), &["it ran other plugins"]);
    assert!(target["specs"].is_null(), "{target}");
    // The later job has the same name, and must not take the place of the suite.
    let cause = merge(&["suite", "good"], 2).target("x")["cause"].to_string();
    assert_has(&cause, &["one of them has only plugins"]);
}

#[test]
fn slow_each_driver_and_format_runs_after_the_suite() {
    let lab = Lab::new();
    let fixture = PluginFixture::new(&lab);
    let bench = r#"[ $NODE = other ] && f='<failure message="open"/>'
        echo "<testsuite><testcase name='port'>$f</testcase></testsuite>" > junit_01.xml
        echo $PWD/junit_01.xml > done; sleep 1000"#;
    fixture.write_plugin("bench", "DaemonSet", "junit", bench, |_| {});
    let go = r#"mkdir x; for a in run pass; do echo "{\"Action\":\"$a\",\"Test\":\"TestA\"}"; done > x/out.json
        ln -s /etc x/link; tar czf r.tar.gz -C x .; echo $PWD/r.tar.gz > done; exit 1"#;
    fixture.write_plugin("go", "Job", "gojson", go, |_| {});
    // Its second container takes `done` away, as Sonobuoy's post-processor does.
    let process = "cd $RESULTS_DIR; until [ -e done ]; do sleep 0.1; done; rm done
        echo 'items: [{name: s, items: [{name: t, status: passed}]}]' > r.yaml";
    fixture.write_plugin("manual", "Job", "manual", "echo none > done", |plugin| {
        plugin["podSpec"] = json!({"containers": [{"name": "after", "image": "i", "command": ["sh", "-c", process]}]});
    });
    let raw = "ls $TEST/results/*/t/e2e.log $TEST/results/*/t/plugins/bench/results/other > seen; echo $API_TOKEN | tee -a seen";
    fixture.write_plugin("raw", "Job", "raw", raw, |plugin| {
        plugin["sonobuoy-config"]["order"] = json!(1)
    });
    let file = shaped(100_000)
        .set(&["suite", "focus"], json!([r"\[sig-instrumentation\]"]))
        .set(&["plugins"], json!([{"path": "plugins", "env": {"API_TOKEN": "open-sesame-1234"}}]))
        .target_json(target("t", &[&fixture.cluster]));
    let (output, results) = fixture.scratch.run_to_end(file);
    let output = output.expect(1);
    assert_has(&output.stdout, &["plugin bench: port", "open\n", "on other"]);
    for (name, verdict, passed) in
        [("bench", "failed", 0), ("go", "passed", 1), ("manual", "passed", 1), ("raw", "passed", 1)]
    {
        let record = fixture.record(name);
        assert_eq!(
            (&record["verdict"], &record["passed"]),
            (&json!(verdict), &json!(passed)),
            "{record}"
        );
    }
    assert_has(
        &fixture.read_result("raw/results/global/seen"),
        &["e2e.log", "junit_01.xml", "xxxxxxxx"],
    );
    assert_eq!(fixture.read_result("raw/logs/global/plugin.txt").trim(), "[redacted]");
    assert_eq!(
        (&results.summary()["verdict"], &results.target("t")["verdict"]),
        (&json!("failed"), &json!("passed"))
    );
    assert!(
        !results.log("t").contains("bench") && !results.read("t/junit_01.xml").contains("bench")
    );
    let grep_output =
        Command::new("grep").args(["-r", "open-sesame"]).arg(results.path()).output().unwrap();
    assert_eq!(grep_output.status.code(), Some(1), "{grep_output:?}");
    fixture.assert_nothing_is_left();
    let exported =
        fixture.scratch.run(["export", "--format", "sonobuoy", &results.run()]).expect(0);
    let show = |extra_args: &[&str]| {
        let line = [&["sonobuoy", "results", exported.stdout.trim()], extra_args].concat();
        fixture.scratch.run(line).expect(0).stdout
    };
    let verdicts = ["e2e\nStatus: passed", "bench\nStatus: failed\nTotal: 2", "go\nStatus: passed"];
    assert_has(&show(&[]), &verdicts);
    assert_has(&show(&["-p", "raw", "-m", "detailed"]), &["xxxxxxxx"]);
    // Plugin results are shown although they are not in the ledger.
    assert_has(
        &fixture.scratch.run(["results", "--to", "copy"]).expect(0).stdout,
        &["plugin bench: port"],
    );
    assert_has(&fixture.scratch.run(["status", "--watch"]).expect(1).stdout, &["failed"]);
    let unreadable = results.target_dir(results.summary()["targets"][0]["name"].as_str().unwrap());
    let unreadable = unreadable.join("plugins/without-a-record");
    std::fs::create_dir(&unreadable).unwrap();
    let _ = fixture.scratch.run(["status", "--watch"]).expect(2);
    std::fs::remove_dir(unreadable).unwrap();
    assert!(
        !fixture
            .scratch
            .run(["verify", results.path().to_str().unwrap()])
            .stderr
            .contains("plugins")
    );
}

#[test]
fn slow_the_reason_for_missing_plugin_results_is_reported() {
    let lab = Lab::new();
    let fixture = PluginFixture::new(&lab);
    fixture.write_plugin(
        "crashes",
        "Job",
        "junit",
        &format!("{PASSING_SCRIPT}; echo why; exit 3"),
        |_| {},
    );
    fixture.write_plugin(
        "damaged",
        "Job",
        "junit",
        &format!("{PASSING_SCRIPT}; echo '<testsuite>' > cut.xml"),
        |_| {},
    );
    fixture.write_plugin("empty", "Job", "raw", "", |_| {});
    fixture.write_plugin(
        "outside",
        "Job",
        "raw",
        "ln -s $TEST link; echo $PWD/link > done",
        |_| {},
    );
    fixture.write_plugin("nowhere", "DaemonSet", "raw", "", |plugin| {
        plugin["podSpec"] = json!({"nodeSelector": {"a": "b"}})
    });
    fixture.write_plugin("works", "Job", "junit", PASSING_SCRIPT, |_| {});
    let output = fixture.start(&[]).wait().expect(2);
    assert_has(
        &output.stdout,
        &[
            "plugin crashes: the container plugin ended with status 3",
            "cut.xml",
            "plugin empty: ",
            "which is outside of the results directory",
            "plugin nowhere: no node",
        ],
    );
    assert_has(&fixture.read_result("crashes/logs/global/plugin.txt"), &["why"]);
    assert_has(&fixture.read_result("crashes/partial/global/junit.xml"), &["testcase"]);
    assert_eq!(
        (&fixture.record("crashes")["passed"], &fixture.record("works")["passed"]),
        (&json!(0), &json!(1))
    );
    fixture.assert_nothing_is_left();
}

#[test]
fn a_missing_image_or_an_endless_plugin_does_not_hang_the_run() {
    let lab = Lab::new();
    let fixture = PluginFixture::new(&lab);
    fixture.write_plugin("endless", "Job", "raw", "sleep 1000", |_| {});
    fixture.write_plugin("missing", "Job", "raw", "", |plugin| {
        plugin["spec"]["image"] = json!("unpullable:1")
    });
    let program = fixture.start(&[]);
    wait_for("a warning", || {
        program.stderr().contains("unpullable:1 cannot be pulled").then_some(())
    });
    let _ = fixture.scratch.run(["stop"]).expect(0);
    assert_has(&program.wait().expect(2).stderr, &["--resume"]);
    assert_eq!(fixture.scratch.results().summary()["resumable"], true);
    fixture.assert_nothing_is_left();
    let output = fixture.start(&["--plugin-timeout", "2s"]).wait().expect(2);
    assert_has(
        &output.stdout,
        &["plugin endless: timeout after 2", "plugin missing: timeout after 2"],
    );
    fixture.assert_nothing_is_left();
}

#[test]
fn slow_a_deleted_pod_is_replaced_and_a_lost_node_is_named() {
    let lab = Lab::new();
    let fixture = PluginFixture::new(&lab);
    fixture.write_plugin("job", "Job", "junit", &after_file_exists("go", PASSING_SCRIPT), |_| {});
    fixture.write_plugin(
        "each",
        "DaemonSet",
        "junit",
        &after_file_exists("go", PASSING_SCRIPT),
        |_| {},
    );
    let program = fixture.start(&[]);
    fixture.wait_for_starts("job", 1);
    fixture.wait_for_starts("each", 2);
    fixture
        .cluster
        .server
        .delete(fixture.objects().iter().find(|path| path.contains("/pods/job-")).unwrap());
    fixture.put_node("other", "Unknown");
    fixture.wait_for_starts("job", 2);
    wait_for("a warning", || {
        program.stderr().contains("the node other is not ready").then_some(())
    });
    fixture.scratch.write("go", "");
    assert_has(
        &program.wait().expect(2).stdout,
        &["plugin each: on other: the node other is not ready"],
    );
    assert_eq!(fixture.record("job")["verdict"], "passed");
    fixture.assert_nothing_is_left();
    // Only what is missing runs again.
    fixture.put_node("other", "True");
    let _ = fixture.scratch.run(["run", "--resume", &fixture.scratch.results().run()]).expect(0);
    assert_eq!((fixture.starts("job"), fixture.starts("each")), (2, 3));
}

#[test]
fn slow_a_killed_run_takes_its_pods_over_and_gets_a_large_result_whole() {
    let lab = Lab::new();
    let fixture = PluginFixture::new(&lab);
    let large = "head -c 13000000 /dev/urandom | tee $TEST/large > large; echo $PWD/large > done";
    fixture.write_plugin("large", "Job", "raw", &after_file_exists("go", large), |_| {});
    let file = shaped(100_000)
        .set(&["suite", "focus"], json!([r"\[sig-instrumentation\]"]))
        .set(&["plugins"], json!([{"path": "plugins/large.yaml"}]))
        .target_json(target("t", &[&fixture.cluster]));
    fixture.scratch.run_file("run.yaml", file);
    let program = fixture.scratch.start(["run", "-f", "run.yaml"]);
    fixture.wait_for_starts("large", 1);
    program.signal(Signal::SIGKILL);
    let _ = program.wait();
    assert_eq!(fixture.scratch.results().summary()["verdict"], Value::Null);
    let specs = fixture.scratch.trace("a").len();
    fs::remove_dir_all(fixture.path("plugins")).unwrap();
    let _ = fixture.scratch.run(["run", "--resume", "--detach"]).expect(0);
    let attached = fixture.scratch.start(["attach"]);
    wait_for("attach", || attached.stderr().contains("running its plugins").then_some(()));
    fixture.cluster.server.cut_long_outputs(2);
    fixture.scratch.write("go", "");
    let _ = attached.wait().expect(0);
    let arrived = fixture.scratch.results().path().join("t/plugins/large/results/global/large");
    assert!(fs::read(arrived).unwrap() == fs::read(fixture.path("large")).unwrap());
    assert_eq!((fixture.starts("large"), fixture.scratch.trace("a").len()), (1, specs));
    fixture.assert_nothing_is_left();
}

#[test]
fn mistakes_start_nothing_and_a_refusal_is_named() {
    let lab = Lab::new();
    let fixture = PluginFixture::new(&lab);
    assert_has(
        &fixture.start(&[]).wait().expect(3).stderr,
        &["expected plugins that end in .yaml"],
    );
    fixture.write_plugin("p", "Job", "raw", "", |_| {});
    for (extra_args, message) in [
        (["--plugin", "plugins/p.yaml"], "two plugins are named p"),
        (["--plugin", "kubeconfig"], "there is no sonobuoy-config"),
        (["--plugin-env", "q.A=b"], "q.A is a variable for a plugin that is not in the run"),
    ] {
        assert_has(&fixture.start(&extra_args).wait().expect(3).stderr, &[message]);
    }
    assert!(fixture.scratch.runs().is_empty());
    fixture.cluster.server.on(|request, _| {
        let is_pod = request.method == "POST" && request.path.ends_with("/pods");
        is_pod.then(|| Reply::failure(403, "Forbidden", "violates PodSecurity"))
    });
    assert_has(
        &fixture.start(&[]).wait().expect(4).stdout,
        &["plugin p: ", "violates PodSecurity"],
    );
    fixture.assert_nothing_is_left();
}

#[test]
fn progress_is_shown() {
    if Command::new("busybox").args(["wget", "--help"]).output().is_err() {
        let obstacle = "the sidecar needs busybox to take progress updates";
        return multibeam_fixtures::skip(obstacle, "MULTIBEAM_PLUGIN_TESTS");
    }
    let lab = Lab::new();
    let fixture = PluginFixture::new(&lab);
    let post = r#"until busybox wget -qO- --post-data '{"total": 4, "completed": 1, "msg": "DNS as open-sesame"}' \
        http://127.0.0.1:$SONOBUOY_PROGRESS_PORT/progress; do sleep 0.1; done"#;
    fixture.write_plugin("p", "Job", "junit", &format!("{post}\n{PASSING_SCRIPT}"), |_| {});
    let output = fixture.start(&["--plugin-env", "p.TOKEN=open-sesame"]).wait().expect(0);
    assert_has(&output.stderr, &["t: plugin p: 1 of 4 done, DNS as [redacted]"]);
}

#[test]
fn slow_a_snapshot_has_no_secret_of_the_suite_or_a_plugin_under_any_name() {
    let lab = Lab::new();
    let fixture = PluginFixture::new(&lab);
    fixture.write_plugin("p", "Job", "junit", PASSING_SCRIPT, |_| {});
    let note = json!({"spec": {"containers": [{"args": ["from se\"same-one and sesame-two", "with token=se\"same-one"]}]}});
    fixture.cluster.server.objects(|all| all.put("/api/v1/namespaces/a/pods/p", note));
    let suite = suites::shaped(suites::KUBERNETES);
    let flags = "--snapshot --mode quick --env SHAPED_SCALE=5000 --env TOKEN=se\"same-one \
                 --plugin-env p.TOKEN=sesame-two --suite";
    let flags = Vec::from_iter(flags.split_whitespace().chain(suite.to_str()));
    let _ = fixture.start(&flags).wait().expect(0);
    let results = fixture.scratch.results();
    let saved = results.read("_snapshot/lab/resources/ns/a/core_v1_pods.json");
    assert_has(&saved, &["from [redacted] and [redacted]"]);
    assert!(!saved.contains("same-"), "{saved}");
    assert!(!results.read(".multibeam/snapshot.json").contains("same-"));
}

#[test]
fn a_secret_that_is_a_tag_of_junit_hides_no_test_and_damages_no_archive() {
    let lab = Lab::new();
    let fixture = PluginFixture::new(&lab);
    let script = r#"echo '<testsuite><testcase name="a"><failure message="testcase"/></testcase></testsuite>' > junit.xml
        echo testcase | gzip > secret.gz; echo other | gzip > other.gz"#;
    fixture.write_plugin("p", "Job", "junit", script, |_| {});
    let output = fixture.start(&["--plugin-env", "p.TOKEN=testcase"]).wait().expect(1);
    assert_has(
        &fixture.read_result("p/results/global/junit.xml"),
        &[r#"<testcase name="a"><failure message="xxxxxxxx"/>"#],
    );
    assert_has(&output.stderr, &["secret.gz is left out: it has a secret"]);
    let results = fixture.scratch.results().path().join("t/plugins/p/results/global");
    assert_eq!(["secret.gz", "other.gz"].map(|name| results.join(name).exists()), [false, true]);
}

//! Plugins in Sonobuoy's format. The fake API server runs each container as a process.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use multibeam_apiserver::Reply;
use multibeam_e2e::{Program, Scratch, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::lab::{Cluster, Lab, shaped, target};

const PASSES: &str = "echo '<testsuite><testcase name=\"a\"/></testsuite>' > junit.xml";

/// A cluster with two nodes, and a directory for plugins.
struct Site<'a> {
    cluster: Cluster<'a>,
    scratch: Scratch,
}

impl<'a> Site<'a> {
    fn new(lab: &'a Lab) -> Self {
        let site = Self { cluster: lab.cluster("a"), scratch: Scratch::new() };
        site.cluster.server.run_pods();
        ["this-machine", "other"].into_iter().for_each(|name| site.node(name, "True"));
        fs::create_dir(site.path("plugins")).unwrap();
        site.scratch.write("kubeconfig", "");
        site
    }

    fn node(&self, name: &str, ready: &str) {
        let node = json!({"status": {"conditions": [{"type": "Ready", "status": ready}]}});
        self.cluster.server.objects(|all| all.put(&format!("/api/v1/nodes/{name}"), node));
    }

    fn path(&self, name: &str) -> PathBuf {
        self.scratch.path().join(name)
    }

    /// Writes a plugin whose script runs in its results directory. It has `$NODE`, and this directory in `$TEST`.
    fn plugin(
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

    fn start(&self, more: &[&str]) -> Program {
        let kubeconfig = self.cluster.kubeconfig.to_str().unwrap();
        self.scratch.start(
            [&["run", "--kubeconfig", kubeconfig, "--name", "t", "--plugin", "plugins"], more]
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

    fn file(&self, below: &str) -> String {
        self.scratch.results().read(&format!("t/plugins/{below}"))
    }

    fn record(&self, plugin: &str) -> Value {
        serde_json::from_str(&self.file(&format!("{plugin}/plugin.json"))).unwrap()
    }

    fn objects(&self) -> Vec<String> {
        let is_made = |path: &&String| !path.ends_with("/kube-system") && !path.contains("/nodes/");
        self.cluster.server.objects(|objects| objects.all.keys().filter(is_made).cloned().collect())
    }

    fn assert_nothing_is_left(&self) {
        assert_eq!(self.objects(), [""; 0]);
    }
}

/// A script that goes on when the test has written this file.
fn after(file: &str, script: &str) -> String {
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
    let Site { cluster, scratch } = &Site::new(&lab);
    let manual = include_str!("../../../../docs/plugins.md");
    let block = |kind: &str| {
        manual.split(&format!("```{kind}\n")).nth(1).unwrap().split("```").next().unwrap()
    };
    scratch.write("hello.yaml", block("yaml"));
    let line =
        block("console").replace(" kubeconfig", &format!(" {}", cluster.kubeconfig.display()));
    let _ = scratch.run(line.split_whitespace().skip(1)).expect(0);
    let ended =
        scratch.run(line.replace("v1.36.2", "v1.37.0").split_whitespace().skip(1)).expect(1);
    let test = "plugin hello: has the right release";
    assert_has(&ended.stdout, &[test, "it is v1.36.2"]);
    assert!(!ended.stdout.contains("--rerun-failed"), "{}", ended.stdout);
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
fn jobs_with_only_plugins_are_merged_with_their_snapshots() {
    let (lab, here) = (Lab::new(), Scratch::new());
    let site = Site::new(&lab);
    let kubeconfig = site.cluster.kubeconfig.to_str().unwrap();
    let job = |results: &str, name: &str, flags: &[&str], status| {
        let to = here.path().join(results);
        let common =
            ["run", "--kubeconfig", kubeconfig, "--name", name, "--results", to.to_str().unwrap()];
        let _ = site.scratch.run([&common, flags].concat()).expect(status);
    };
    let merge = |jobs: &[&str], status| {
        let _ = fs::remove_dir_all(here.path().join("results"));
        let stdout = here.run([&["merge"], jobs].concat()).expect(status).stdout;
        assert_eq!(stdout.contains("plugin bad: a"), jobs.contains(&"bad"), "{stdout}");
        here.results()
    };
    let fails =
        r#"echo '<testsuite><testcase name="a"><failure/></testcase></testsuite>' > junit.xml"#;
    site.plugin("good", "Job", "junit", PASSES, |_| {});
    site.plugin("bad", "Job", "junit", fails, |_| {});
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
        &here.run(["grid", "results", "--json"]).stdout,
        &["plugin good: a", "plugin bad: a"],
    );
    let _ = here.run(["export", "--format", "sonobuoy", "--to", "out"]).expect(0);
    let listed =
        Command::new("tar").arg("-tf").arg(here.path().join("out/x.tar.gz")).output().unwrap();
    assert_has(&String::from_utf8_lossy(&listed.stdout), &["resources/cluster/core_v1_nodes.json"]);
    let results = merge(&["suite", "bad"], 1);
    assert_eq!(results.target("x")["verdict"], "passed");
    assert!(results.summary()["mode"].to_string().contains("quick"));
    let verified = here.run(["verify", &format!("results/{}", results.run())]).expect(1);
    assert!(!verified.stderr.contains("no results to verify"), "{}", verified.stderr);
    job("other", "y", &["--plugin", "plugins/good.yaml"], 0);
    let printed = here.run(["merge", "bad", "other", "--json"]).expect(2).stdout;
    let target = &serde_json::from_str::<Value>(&printed).unwrap()["targets"][0];
    assert_has(&target["cause"].to_string(), &["it ran other plugins"]);
    assert!(target["specs"].is_null(), "{target}");
    // The later job has the same name, and must not take the place of the suite.
    let cause = merge(&["suite", "good"], 2).target("x")["cause"].to_string();
    assert_has(&cause, &["one of them has only plugins"]);
}

#[test]
fn each_driver_and_format_runs_after_the_suite() {
    let lab = Lab::new();
    let site = Site::new(&lab);
    let bench = r#"[ $NODE = other ] && f='<failure message="open"/>'
        echo "<testsuite><testcase name='port'>$f</testcase></testsuite>" > junit_01.xml
        echo $PWD/junit_01.xml > done; sleep 1000"#;
    site.plugin("bench", "DaemonSet", "junit", bench, |_| {});
    let go = r#"mkdir x; for a in run pass; do echo "{\"Action\":\"$a\",\"Test\":\"TestA\"}"; done > x/out.json
        ln -s /etc x/link; tar czf r.tar.gz -C x .; echo $PWD/r.tar.gz > done; exit 1"#;
    site.plugin("go", "Job", "gojson", go, |_| {});
    // Its second container takes `done` away, as Sonobuoy's post-processor does.
    let process = "cd $RESULTS_DIR; until [ -e done ]; do sleep 0.1; done; rm done
        echo 'items: [{name: s, items: [{name: t, status: passed}]}]' > r.yaml";
    site.plugin("manual", "Job", "manual", "echo none > done", |plugin| {
        plugin["podSpec"] = json!({"containers": [{"name": "after", "image": "i", "command": ["sh", "-c", process]}]});
    });
    let raw = "ls $TEST/results/*/t/e2e.log $TEST/results/*/t/plugins/bench/results/other > seen; echo $API_TOKEN | tee -a seen";
    site.plugin("raw", "Job", "raw", raw, |plugin| plugin["sonobuoy-config"]["order"] = json!(1));
    let file = shaped(100_000)
        .set(&["suite", "focus"], json!([r"\[sig-instrumentation\]"]))
        .set(&["plugins"], json!([{"path": "plugins", "env": {"API_TOKEN": "open-sesame-1234"}}]))
        .target_json(target("t", &[&site.cluster]));
    let (ended, results) = site.scratch.run_to_end(file);
    let ended = ended.expect(1);
    assert_has(&ended.stdout, &["plugin bench: port", "open\n", "on other"]);
    for (name, verdict, passed) in
        [("bench", "failed", 0), ("go", "passed", 1), ("manual", "passed", 1), ("raw", "passed", 1)]
    {
        let record = site.record(name);
        assert_eq!(
            (&record["verdict"], &record["passed"]),
            (&json!(verdict), &json!(passed)),
            "{record}"
        );
    }
    assert_has(&site.file("raw/results/global/seen"), &["e2e.log", "junit_01.xml", "xxxxxxxx"]);
    assert_eq!(site.file("raw/logs/global/plugin.txt").trim(), "[redacted]");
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
    site.assert_nothing_is_left();
    let exported = site.scratch.run(["export", "--format", "sonobuoy", &results.run()]).expect(0);
    let show = |more: &[&str]| {
        let line = [&["sonobuoy", "results", exported.stdout.trim()], more].concat();
        site.scratch.run(line).expect(0).stdout
    };
    let verdicts = ["e2e\nStatus: passed", "bench\nStatus: failed\nTotal: 2", "go\nStatus: passed"];
    assert_has(&show(&[]), &verdicts);
    assert_has(&show(&["-p", "raw", "-m", "detailed"]), &["xxxxxxxx"]);
    // The ledger knows nothing of them.
    assert_has(
        &site.scratch.run(["results", "--to", "copy"]).expect(0).stdout,
        &["plugin bench: port"],
    );
    assert_has(&site.scratch.run(["status", "--watch"]).expect(1).stdout, &["failed"]);
    let unreadable = results.target_dir(results.summary()["targets"][0]["name"].as_str().unwrap());
    let unreadable = unreadable.join("plugins/without-a-record");
    std::fs::create_dir(&unreadable).unwrap();
    let _ = site.scratch.run(["status", "--watch"]).expect(2);
    std::fs::remove_dir(unreadable).unwrap();
    assert!(
        !site.scratch.run(["verify", results.path().to_str().unwrap()]).stderr.contains("plugins")
    );
}

#[test]
fn what_keeps_a_plugin_from_its_results_is_named() {
    let lab = Lab::new();
    let site = Site::new(&lab);
    site.plugin("crashes", "Job", "junit", &format!("{PASSES}; echo why; exit 3"), |_| {});
    site.plugin(
        "damaged",
        "Job",
        "junit",
        &format!("{PASSES}; echo '<testsuite>' > cut.xml"),
        |_| {},
    );
    site.plugin("empty", "Job", "raw", "", |_| {});
    site.plugin("outside", "Job", "raw", "ln -s $TEST link; echo $PWD/link > done", |_| {});
    site.plugin("nowhere", "DaemonSet", "raw", "", |plugin| {
        plugin["podSpec"] = json!({"nodeSelector": {"a": "b"}})
    });
    site.plugin("works", "Job", "junit", PASSES, |_| {});
    let ended = site.start(&[]).wait().expect(2);
    assert_has(
        &ended.stdout,
        &[
            "plugin crashes: the container plugin ended with status 3",
            "cut.xml",
            "plugin empty: ",
            "which is outside of the results directory",
            "plugin nowhere: no node",
        ],
    );
    assert_has(&site.file("crashes/logs/global/plugin.txt"), &["why"]);
    assert_has(&site.file("crashes/partial/global/junit.xml"), &["testcase"]);
    assert_eq!(
        (&site.record("crashes")["passed"], &site.record("works")["passed"]),
        (&json!(0), &json!(1))
    );
    site.assert_nothing_is_left();
}

#[test]
fn a_missing_image_or_an_endless_plugin_does_not_hang_the_run() {
    let lab = Lab::new();
    let site = Site::new(&lab);
    site.plugin("endless", "Job", "raw", "sleep 1000", |_| {});
    site.plugin("missing", "Job", "raw", "", |plugin| {
        plugin["spec"]["image"] = json!("unpullable:1")
    });
    let program = site.start(&[]);
    wait_for("a warning", || {
        program.stderr().contains("unpullable:1 cannot be pulled").then_some(())
    });
    let _ = site.scratch.run(["stop"]).expect(0);
    assert_has(&program.wait().expect(2).stderr, &["--resume"]);
    assert_eq!(site.scratch.results().summary()["resumable"], true);
    site.assert_nothing_is_left();
    let ended = site.start(&["--plugin-timeout", "2s"]).wait().expect(2);
    assert_has(
        &ended.stdout,
        &["plugin endless: timeout after 2", "plugin missing: timeout after 2"],
    );
    site.assert_nothing_is_left();
}

#[test]
fn a_deleted_pod_is_replaced_and_a_lost_node_is_named() {
    let lab = Lab::new();
    let site = Site::new(&lab);
    site.plugin("job", "Job", "junit", &after("go", PASSES), |_| {});
    site.plugin("each", "DaemonSet", "junit", &after("go", PASSES), |_| {});
    let program = site.start(&[]);
    site.wait_for_starts("job", 1);
    site.wait_for_starts("each", 2);
    site.cluster
        .server
        .delete(site.objects().iter().find(|path| path.contains("/pods/job-")).unwrap());
    site.node("other", "Unknown");
    site.wait_for_starts("job", 2);
    wait_for("a warning", || {
        program.stderr().contains("the node other is not ready").then_some(())
    });
    site.scratch.write("go", "");
    assert_has(
        &program.wait().expect(2).stdout,
        &["plugin each: on other: the node other is not ready"],
    );
    assert_eq!(site.record("job")["verdict"], "passed");
    site.assert_nothing_is_left();
    // Only what is missing runs again.
    site.node("other", "True");
    let _ = site.scratch.run(["run", "--resume", &site.scratch.results().run()]).expect(0);
    assert_eq!((site.starts("job"), site.starts("each")), (2, 3));
}

#[test]
fn a_killed_run_takes_its_pods_over_and_gets_a_large_result_whole() {
    let lab = Lab::new();
    let site = Site::new(&lab);
    let large = "head -c 13000000 /dev/urandom | tee $TEST/large > large; echo $PWD/large > done";
    site.plugin("large", "Job", "raw", &after("go", large), |_| {});
    let file = shaped(100_000)
        .set(&["suite", "focus"], json!([r"\[sig-instrumentation\]"]))
        .set(&["plugins"], json!([{"path": "plugins/large.yaml"}]))
        .target_json(target("t", &[&site.cluster]));
    site.scratch.run_file("run.yaml", file);
    let program = site.scratch.start(["run", "-f", "run.yaml"]);
    site.wait_for_starts("large", 1);
    program.signal(Signal::SIGKILL);
    let _ = program.wait();
    assert_eq!(site.scratch.results().summary()["verdict"], Value::Null);
    let specs = site.scratch.trace("a").len();
    fs::remove_dir_all(site.path("plugins")).unwrap();
    let _ = site.scratch.run(["run", "--resume", "--detach"]).expect(0);
    let attached = site.scratch.start(["attach"]);
    wait_for("attach", || attached.stderr().contains("running its plugins").then_some(()));
    site.cluster.server.cut_long_outputs(2);
    site.scratch.write("go", "");
    let _ = attached.wait().expect(0);
    let arrived = site.scratch.results().path().join("t/plugins/large/results/global/large");
    assert!(fs::read(arrived).unwrap() == fs::read(site.path("large")).unwrap());
    assert_eq!((site.starts("large"), site.scratch.trace("a").len()), (1, specs));
    site.assert_nothing_is_left();
}

#[test]
fn mistakes_start_nothing_and_a_refusal_is_named() {
    let lab = Lab::new();
    let site = Site::new(&lab);
    assert_has(&site.start(&[]).wait().expect(3).stderr, &["expected plugins that end in .yaml"]);
    site.plugin("p", "Job", "raw", "", |_| {});
    for (more, said) in [
        (["--plugin", "plugins/p.yaml"], "two plugins are named p"),
        (["--plugin", "kubeconfig"], "there is no sonobuoy-config"),
        (["--plugin-env", "q.A=b"], "q.A is a variable for a plugin that is not in the run"),
    ] {
        assert_has(&site.start(&more).wait().expect(3).stderr, &[said]);
    }
    assert!(site.scratch.runs().is_empty());
    site.cluster.server.on(|asked, _| {
        let is_pod = asked.method == "POST" && asked.path.ends_with("/pods");
        is_pod.then(|| Reply::failure(403, "Forbidden", "violates PodSecurity"))
    });
    assert_has(&site.start(&[]).wait().expect(4).stdout, &["plugin p: ", "violates PodSecurity"]);
    site.assert_nothing_is_left();
}

#[test]
fn progress_is_shown() {
    if Command::new("busybox").args(["wget", "--help"]).output().is_err() {
        let obstacle = "the sidecar needs busybox to take progress updates";
        return multibeam_fixtures::skip(obstacle, "MULTIBEAM_PLUGIN_TESTS");
    }
    let lab = Lab::new();
    let site = Site::new(&lab);
    let post = r#"until busybox wget -qO- --post-data '{"total": 4, "completed": 1, "msg": "DNS as open-sesame"}' \
        http://127.0.0.1:$SONOBUOY_PROGRESS_PORT/progress; do sleep 0.1; done"#;
    site.plugin("p", "Job", "junit", &format!("{post}\n{PASSES}"), |_| {});
    let ended = site.start(&["--plugin-env", "p.TOKEN=open-sesame"]).wait().expect(0);
    assert_has(&ended.stderr, &["t: plugin p: 1 of 4 done, DNS as [redacted]"]);
}

#[test]
fn a_snapshot_has_no_secret_of_the_suite_or_a_plugin_under_any_name() {
    let lab = Lab::new();
    let site = Site::new(&lab);
    site.plugin("p", "Job", "junit", PASSES, |_| {});
    let note = json!({"spec": {"containers": [{"args": ["from se\"same-one and sesame-two", "with token=se\"same-one"]}]}});
    site.cluster.server.objects(|all| all.put("/api/v1/namespaces/a/pods/p", note));
    let suite = suites::shaped(suites::KUBERNETES);
    let flags = "--snapshot --mode quick --env SHAPED_SCALE=5000 --env TOKEN=se\"same-one \
                 --plugin-env p.TOKEN=sesame-two --suite";
    let flags = Vec::from_iter(flags.split_whitespace().chain(suite.to_str()));
    let _ = site.start(&flags).wait().expect(0);
    let results = site.scratch.results();
    let saved = results.read("_snapshot/lab/resources/ns/a/core_v1_pods.json");
    assert_has(&saved, &["from [redacted] and [redacted]"]);
    assert!(!saved.contains("same-"), "{saved}");
    assert!(!results.read(".multibeam/snapshot.json").contains("same-"));
}

#[test]
fn a_secret_that_is_a_tag_of_junit_hides_no_test_and_damages_no_archive() {
    let lab = Lab::new();
    let site = Site::new(&lab);
    let script = r#"echo '<testsuite><testcase name="a"><failure message="testcase"/></testcase></testsuite>' > junit.xml
        echo testcase | gzip > secret.gz; echo other | gzip > other.gz"#;
    site.plugin("p", "Job", "junit", script, |_| {});
    let ended = site.start(&["--plugin-env", "p.TOKEN=testcase"]).wait().expect(1);
    assert_has(
        &site.file("p/results/global/junit.xml"),
        &[r#"<testcase name="a"><failure message="xxxxxxxx"/>"#],
    );
    assert_has(&ended.stderr, &["secret.gz is left out: it has a secret"]);
    let results = site.scratch.results().path().join("t/plugins/p/results/global");
    assert_eq!(["secret.gz", "other.gz"].map(|name| results.join(name).exists()), [false, true]);
}

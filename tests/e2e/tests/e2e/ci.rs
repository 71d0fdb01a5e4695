//! The shell steps of action.yml and of the CI examples, run with a release in a local directory, a fake `kind`, and a
//! suite that imitates Kubernetes'.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use multibeam_e2e::RunFile;
use multibeam_e2e::{Scratch, program_path, suites};
use serde_json::{Value, json};

use crate::support::github::{GitHub, NamedValues, named_values, prepare, root, yaml};
use crate::support::lab::{Cluster, Lab};
use crate::support::vendor::{unknown_release, with_unknown_release};

const VERSION: &str = env!("CARGO_PKG_VERSION");

fn set_up<'a>(scratch: &'a Scratch, cluster: &Cluster<'_>) -> GitHub<'a> {
    let (home, suite) = (scratch.path().display(), suites::shaped(suites::KUBERNETES));
    let program = format!("releases/v{VERSION}/multibeam-{VERSION}-linux-amd64");
    prepare(
        scratch.path(),
        &format!(
            "mkdir -p bin official releases/v{VERSION}; ln -s {} official/e2e.test",
            suite.display()
        ),
    );
    for (name, script) in [
        (&*program, format!("exec -a \"$0\" {} \"$@\"", program_path().display())),
        (
            "bin/kind",
            format!("cp {0} kubeconfig; cp $(dirname {0})/ca.crt .", cluster.kubeconfig.display()),
        ),
        ("bin/helm", String::new()),
        ("bin/kubectl", String::new()),
        (
            "bin/kubetest2",
            "mkdir -p \"$MULTIBEAM_RESULTS/r/.multibeam\"; command -v ginkgo e2e.test".to_owned(),
        ),
        ("official/kubectl", String::new()),
    ] {
        let path = scratch.write(name, &format!("#!/bin/bash\n{script}\n"));
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    prepare(
        &scratch.path().join(format!("releases/v{VERSION}")),
        "echo ours >LICENSE; sha256sum LICENSE multibeam-* >SHA256SUMS",
    );
    let env = named_values([
        ("PATH", &format!("{home}/bin:{}", std::env::var("PATH").unwrap())),
        ("TEST_RELEASES", &format!("file://{home}/releases")),
        ("RELEASE", &format!("file://{home}/releases/v{VERSION}")),
        ("MULTIBEAM_REGISTRY", &format!("{home}/official")),
        ("SHAPED_SCALE", "20000"),
        ("GITHUB_RUN_ID", "100"),
    ]);
    GitHub { scratch, env, caches: Vec::new(), log: String::new() }
}

fn summary(github: &GitHub<'_>) -> String {
    fs::read_to_string(github.workspace().join("summary.md")).unwrap()
}

#[test]
fn slow_conformance_in_four_jobs_is_merged_verified_and_bundled() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    let (mut github, workflow) =
        (set_up(&scratch, &cluster), yaml("examples/ci/github-conformance.yaml"));
    cluster.server.objects(|objects| objects.git_version = "v1.38.0".to_owned());
    github.env.extend(unknown_release(&scratch).map(|(name, value)| (name.to_owned(), value)));
    let (test, merge) = (&workflow["jobs"]["test"], &workflow["jobs"]["merge"]);
    for shard in ["1", "2", "3"] {
        assert!(github.job(test, named_values([("matrix.shard", shard)])), "{}", github.log);
        assert!(summary(&github).starts_with(&format!("## Shard {shard}/4 passed\n")));
    }
    assert!(!github.shell("multibeam verify ../artifacts/*", &NamedValues::new()));
    assert!(github.log.contains("it is only shard 3/4"), "{}", github.log);
    assert!(!github.job(merge, NamedValues::new()));
    assert!(
        github.log.contains("::error title=Not everything ran in v1.38.0::shard 4/4 is missing"),
        "{}",
        github.log
    );

    // The merge has saved new durations, but the late job must split the specs as the others did.
    assert!(github.job(test, named_values([("matrix.shard", "4")])), "{}", github.log);
    assert!(github.job(merge, NamedValues::new()), "{}", github.log);
    assert!(summary(&github).starts_with("## The run passed\n"));
    let bundle = "multibeam init --example product >product.yaml; multibeam bundle --product product.yaml temp/multibeam-*/results/*/
        grep -r 'it was sharded over 4 jobs' --include README.md .";
    assert!(github.shell(bundle, &NamedValues::new()), "{}", github.log);
    assert!(github.shell(
        "! grep -r sesame-open ../artifacts ../caches && ! find ../artifacts -name '.?*' | grep .",
        &NamedValues::new()
    ));
    assert_eq!(github.caches.iter().filter(|key| key.starts_with("multibeam-suite-")).count(), 1);

    prepare(
        scratch.path(),
        "for program in releases/*/multibeam-*; do echo '# changed' >>$program; done",
    );
    assert!(!github.job(test, named_values([("matrix.shard", "1")])));
    assert!(
        github.log.contains("did NOT match") && !github.workspace().join("temp/path").exists(),
        "{}",
        github.log
    );
}

#[test]
fn slow_the_action_confirms_failures_and_accepts_a_notes_file() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    let mut github = set_up(&scratch, &cluster);
    let mut job = yaml("examples/ci/github-conformance.yaml")["jobs"]["test"].take();
    let inputs = &mut job["steps"][1]["with"];
    inputs["shard"] = "1/1".into();
    inputs["arguments"] =
        "--kubeconfig=kubeconfig\n--focus=mount an API token\n--env=SHAPED_FAIL=.".into();
    inputs["notes"] = scratch.write("notes", "known API token").to_str().into();
    assert!(github.job(&job, NamedValues::new()), "{}", github.log);
    let text = summary(&github);
    assert!(text.starts_with("## Shard 1/1 failed, but only with known failures"), "{text}");
    assert!(text.contains("fails alone, 3 of 3"), "{text}");
}

#[test]
fn slow_a_nightly_run_passes_the_gate_only_with_all_its_cells_and_specs() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    let (mut github, workflow) =
        (set_up(&scratch, &cluster), yaml("examples/ci/github-nightly.yaml"));
    let jobs = &workflow["jobs"];
    prepare(
        scratch.path(),
        &format!("mkdir repository; cp {}/examples/ci/network-* repository", root().display()),
    );
    assert!(github.job(&jobs["cells"], NamedValues::new()), "{}", github.log);
    let output = fs::read_to_string(github.workspace().join("temp/output")).unwrap();
    let cells: Vec<Value> = serde_json::from_str(output.strip_prefix("cells=").unwrap()).unwrap();
    assert_eq!(cells.len(), 7);
    let run = |github: &mut GitHub<'_>, cell: &Value| {
        for shard in ["1", "2"] {
            let keys = ["name", "release", "labels.proxy", "labels.family"].map(|key| {
                let value = key.split('.').fold(cell, |value, key| &value[key]);
                (format!("matrix.cell.{key}"), value.as_str().unwrap().to_owned())
            });
            let mut context = named_values([("matrix.shard", shard)]);
            context.extend(keys);
            assert!(github.job(&jobs["test"], context), "{}", github.log);
        }
    };

    // Two cells and a few specs are enough.
    let mut matrix = yaml("examples/ci/network-matrix.yaml");
    matrix["suite"]["focus"] = json!(["sig-auth"]);
    matrix["targets"].as_array_mut().unwrap().truncate(2);
    scratch.write("repository/network-matrix.yaml", &matrix.to_string());
    for (cell, passes) in cells.iter().zip([false, true]) {
        run(&mut github, cell);
        assert_eq!(github.job(&jobs["gate"], NamedValues::new()), passes, "{}", github.log);
        assert_eq!(
            github.log.contains("target iptables-ipv6 is missing"),
            !passes,
            "{}",
            github.log
        );
        // The cache of the next try has another key.
        github.caches.retain(|key| passes || !key.starts_with("history-"));
    }

    prepare(scratch.path(), "rm -r artifacts");
    github.env.insert("GITHUB_RUN_ID".to_owned(), "101".to_owned());
    matrix["targets"][0]["alsoSkip"] = json!([{"pattern": "API token", "reason": "too wide"}]);
    scratch.write("repository/network-matrix.yaml", &matrix.to_string());
    cells[..2].iter().for_each(|cell| run(&mut github, cell));
    assert!(!github.job(&jobs["gate"], NamedValues::new()));
    assert!(github.log.contains("stopped running in iptables::"), "{}", github.log);
    assert!(summary(&github).contains("filtered out: too wide"), "{}", summary(&github));
    scratch.write("repository/network-notes.txt", "known family=ipv4 API token");
    assert!(github.job(&jobs["gate"], NamedValues::new()), "{}", github.log);
}

#[test]
fn slow_the_jobs_of_gitlab_merge_a_few_specs_which_do_not_verify() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    let (mut runner, pipeline) = (set_up(&scratch, &cluster), yaml("examples/ci/gitlab.yaml"));
    let program = pipeline["variables"]["PROGRAM"].as_str().unwrap();
    // Later jobs get the artifacts of earlier ones, so they can share a directory here.
    runner.start_job();
    prepare(&runner.workspace(), "echo theirs >LICENSE");
    for (job, index) in [("durations", ""), ("test", "1"), ("test", "2"), ("merge", "")] {
        let lines = [&pipeline["default"]["before_script"], &pipeline[job]["script"]];
        let lines = Vec::from_iter(
            lines
                .into_iter()
                .flat_map(|script| script.as_array().unwrap())
                .filter_map(Value::as_str),
        );
        let env =
            named_values([("PROGRAM", program), ("CI_NODE_INDEX", index), ("CI_NODE_TOTAL", "2")]);
        let script = lines.join("\n").replace("multibeam run", "multibeam run --focus FlowSchema");
        assert_eq!(runner.shell(&script, &env), job != "merge", "{}", runner.log);
    }
    assert!(runner.log.contains("not verified"), "{}", runner.log);
    let check = "grep FlowSchema durations.csv; jq -e '.verdict == \"passed\"' results/*/run.json";
    assert!(runner.shell(check, &NamedValues::new()), "{}", runner.log);

    let install = pipeline["default"]["before_script"].as_array().unwrap().iter();
    let install = Vec::from_iter(install.filter_map(Value::as_str)).join("\n");
    for change in [format!("echo >>{program}"), "sha256sum LICENSE >SHA256SUMS".to_owned()] {
        prepare(&scratch.path().join(format!("releases/v{VERSION}")), &change);
        runner.start_job();
        assert!(!runner.shell(&install, &named_values([("PROGRAM", program)])), "{change}");
        assert!(!runner.workspace().join("multibeam").exists());
    }
}

#[test]
fn slow_shards_agree_despite_cache_misses_and_artifact_names_are_sanitized() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    let mut github = set_up(&scratch, &cluster);
    // As `e2e.test` does with its --gather flags.
    let suite = format!(
        r#"#!/bin/sh
for arg; do case $arg in --report-dir=*) mkdir -p "${{arg#*=}}/a:b"; echo 1 >"${{arg#*=}}/a:b/23:00?.json" ;; esac; done
exec {} "$@""#,
        suites::shaped(suites::KUBERNETES).display()
    );
    let suite = scratch.write("bin/suite.test", &suite);
    fs::set_permissions(&suite, fs::Permissions::from_mode(0o755)).unwrap();
    let (suite, kubeconfig) = (suite.display(), cluster.kubeconfig.display());
    let arguments = format!(
        "--suite={suite}\n--kubeconfig={kubeconfig}\n--focus=sig-auth\n--report-dir=reports"
    );
    let job = |github: &mut GitHub<'_>, with: Value| {
        let job = json!({"steps": [{"uses": "OWNER/multibeam@v", "with": with}]});
        assert!(github.job(&job, NamedValues::new()), "{}", github.log);
    };
    // Only the last night has the job that passes the durations to the shards.
    for (night, shares_durations) in [("1", false), ("2", false), ("3", true)] {
        prepare(scratch.path(), "rm -rf artifacts");
        github.env.insert("GITHUB_RUN_ID".to_owned(), night.to_owned());
        if shares_durations {
            job(&mut github, json!({"command": "durations"}));
        }
        job(&mut github, json!({"shard": "1/2", "arguments": arguments}));
        let caches = std::mem::take(&mut github.caches);
        job(&mut github, json!({"arguments": format!("{arguments}\n--shard=2/2")}));
        github.caches = caches;
        job(&mut github, json!({"command": "merge"}));
        let check = format!(
            "jq -es 'length == 2 and all((.durations != null) == {shares_durations})' ../artifacts/multibeam-run-*/shard.json
            find temp/multibeam-*/results | grep a_b/23_00_.json"
        );
        assert!(github.shell(&check, &NamedValues::new()), "{}", github.log);
    }
}

#[test]
fn the_prow_job_puts_the_binary_on_the_path_and_keeps_no_hidden_files() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    let (mut runner, jobs) = (set_up(&scratch, &cluster), yaml("examples/ci/prow.yaml"));
    let container = &jobs["periodics"][0]["spec"]["containers"][0];
    let variable = |variable: &Value| {
        ["name", "value"].map(|key| variable[key].as_str().unwrap().to_owned()).into()
    };
    let mut env: NamedValues = container["env"].as_array().unwrap().iter().map(variable).collect();
    env.remove("RELEASE");
    env.extend(named_values([
        ("KUBERNETES_RELEASES", &runner.env["TEST_RELEASES"]),
        ("ARTIFACTS", "temp"),
    ]));
    let (release, suite) = (format!("releases/{}", env["KUBERNETES"]), "kubernetes/test/bin");
    let pack = format!("tar -czf {release}/kubernetes-test-linux-amd64.tar.gz kubernetes");
    prepare(
        scratch.path(),
        &format!("mkdir -p {release} {suite}; cp bin/helm {suite}/e2e.test; {pack}"),
    );
    runner.start_job();
    prepare(&runner.workspace(), "echo theirs >LICENSE");
    assert!(runner.shell(container["args"][0].as_str().unwrap(), &env), "{}", runner.log);
    assert!(
        runner.log.contains("job/bin/ginkgo\n") && runner.log.contains("job/bin/e2e.test\n"),
        "{}",
        runner.log
    );
    assert!(
        runner.shell("test \"$(tar -tzf temp/shard.tar.gz | tail -n 1)\" = results/r/", &env),
        "{}",
        runner.log
    );
}

#[test]
fn the_examples_install_the_version_of_the_workspace() {
    let examples =
        fs::read_dir(root().join("examples/ci")).unwrap().map(|entry| entry.unwrap().path());
    let text: String = examples
        .chain([root().join("docs/ci.md")])
        .map(|path| fs::read_to_string(path).unwrap())
        .collect();
    for before in ["multibeam@v", "multibeam/releases/download/v", " multibeam-"] {
        let versions = Vec::from_iter(
            text.split(before).filter(|rest| rest.starts_with(|sign: char| sign.is_ascii_digit())),
        );
        assert!(
            !versions.is_empty() && versions.iter().all(|rest| rest.starts_with(VERSION)),
            "{before}"
        );
    }
}

#[test]
fn slow_results_carry_the_required_tests_of_an_unknown_release_to_another_machine() {
    let (job, other) = (Scratch::new(), Scratch::new());
    let file = RunFile::new(&suites::shaped(suites::KUBERNETES)).processes(4).target("t", &["a"]);
    let file = with_unknown_release(file, &job).env("SHAPED_SERVER_VERSION", "v1.38.0");
    job.write(
        "run.yaml",
        &file
            .set(&["certified"], true)
            .set(&["suite", "focus"], json!([r"\[Conformance\]"]))
            .text(),
    );
    for shard in ["1/2", "2/2"] {
        let _ = job.run(["run", "-f", "run.yaml", "--shard", shard]).expect(0);
    }
    let _ = other.run(["merge", job.path().join("results").to_str().unwrap()]).expect(0);
    let merged = format!("results/{}", other.results().run());
    let _ = other.run(["verify", &merged]).expect(0);
    other.write("product.yaml", &other.run(["init", "--example", "product"]).stdout);
    let _ = other.run(["bundle"]).expect(0);
    // A submission must not contain the list.
    for format in ["text", "json", "junit", "sarif", "github"] {
        let text = other.run(["verify", "bundle", "--format", format]).expect(2).stdout;
        assert!(text.contains("--required"), "{text}");
    }
}

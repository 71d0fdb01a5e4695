//! `multibeam ginkgo` against the real `ginkgo`: the same command lines give the same specs, states, files, and exit
//! status.

mod execution_modes;
mod other_commands;
mod parity;

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use multibeam_e2e::{Program, ProgramOutput, Scratch, program_path, suites, trace};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::Value;

use crate::support::lab::Lab;

/// A fake `e2e.test`: drops the flags that only Kubernetes has, and runs the conformance-shaped suite.
const E2E_TEST: &str = r#"#!/bin/sh
for arg; do
  shift
  case $arg in
    --d*-log*|--delete-*|--host=*|--gce-*|--report-prefix=*|--e2e-output-dir=*|--calico.*) ;;
    *) set -- "$@" "$arg" ;;
  esac
done
exec "${0%/*}/shaped.test" "$@"
"#;

/// A fake `go`. `go test -c` copies the package's `built` link, and `go install` installs the binary `$REAL`.
const GO: &str = r#"#!/bin/sh
[ "$1" = install ] && [ -n "$REAL" ] && exec ln -sf "$REAL" "$GOBIN/ginkgo"
[ "$1" = test ] || exit 1
echo "${PWD##*/}" >> "${0%/*}/builds"
for arg; do
  case $last$arg in -o/*) out=$arg ;; --o=*) out=${arg#*=} ;; *-tags=e2e) tagged=1 ;; esac
  last=; [ "$arg" != -o ] || last=-o
done
[ -e tagged_test.go ] && [ -z "$tagged" ] && echo '? [no test files]' && exit
[ -e built ] || { echo 'syntax error'; exit 1; }
cp built "$out"
"#;

/// A directory with suites as binaries and as packages.
fn project(version: &str) -> Scratch {
    let scratch = Scratch::new();
    let at = |path: &str| scratch.path().join(path);
    for directory in [
        "bin",
        "tools",
        "pkg/a",
        "pkg/b/deep",
        "pkg/broken",
        "pkg/tagged",
        "pkg/vendor",
        "pkg/_old",
    ] {
        fs::create_dir_all(at(directory)).unwrap();
        let name = if directory == "pkg/tagged" { "tagged_test.go" } else { "x_test.go" };
        scratch.write(&format!("{directory}/{name}"), "import \"github.com/onsi/ginkgo/v2\"");
    }
    for name in ["zoo", "zoo-focused", "quirks", "reporting", "shaped", "covered"] {
        symlink(suites::built(version, &format!("{name}.test")), at(&format!("bin/{name}.test")))
            .unwrap();
    }
    for (package, name) in [("a", "quirks"), ("b/deep", "reporting"), ("tagged", "quirks")] {
        symlink(at(&format!("bin/{name}.test")), at(&format!("pkg/{package}/built"))).unwrap();
    }
    for (name, script) in [("bin/e2e.test", E2E_TEST), ("tools/go", GO)] {
        write_script(&scratch, name, script);
    }
    fs::create_dir(at("meet")).unwrap();
    symlink(program_path(), at("tools/ginkgo")).unwrap();
    scratch
}

fn write_script(project: &Scratch, name: &str, script: &str) {
    fs::set_permissions(project.write(name, script), Permissions::from_mode(0o755)).unwrap();
}

/// A line of a shell script, in which `$D` is the project. Variables come first.
fn command(program: &Path, project: &Scratch, line: &str) -> Command {
    let words = shlex::split(&line.replace("$D", project.path().to_str().unwrap())).unwrap();
    let variables = words
        .iter()
        .map_while(|word| word.split_once('=').filter(|_| word.starts_with(char::is_uppercase)));
    let mut command = project.multibeam_at(program, &words[variables.clone().count()..]);
    let at = |path: &str| project.path().join(path);
    command.env("PATH", format!("{}:{}", at("tools").display(), std::env::var("PATH").unwrap()));
    command.env("MULTIBEAM_TRACE", at("all.trace")).env("COVERED_MEET", at("meet"));
    command.envs([("SHAPED_SCALE", "100000"), ("QUIRK_PAUSE", "1ms"), ("ZOO_SLOW_MS", "1")]);
    command.env("GINKGO_NO_COLOR", "1").envs(variables);
    command
}

/// The observable effects of a command, for comparison.
#[derive(Debug, PartialEq)]
struct CommandEffects {
    status: i32,
    started_specs: Vec<String>,
    /// The files that the command wrote, each reduced to its comparable content.
    files: BTreeMap<PathBuf, Vec<String>>,
    /// The summary lines.
    counts: Vec<String>,
}

fn collect_effects(project: &Scratch, output: &ProgramOutput) -> CommandEffects {
    let started =
        trace::executions(&project.trace("all")).into_iter().map(|execution| execution.start.text);
    let mut files = BTreeMap::new();
    let mut pending = vec![project.path().to_owned()];
    while let Some(path) = pending.pop() {
        let name = path.strip_prefix(project.path()).unwrap().to_owned();
        let is_ignored = ["cache", "state", "kept", "meet", "tools", "all.trace"]
            .iter()
            .any(|suffix| name.ends_with(suffix));
        if path.is_dir() && !is_ignored {
            pending.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        } else if !is_ignored && !path.is_symlink() {
            // The fake `e2e.test` ignores `--report-prefix`.
            let name = name.to_str().unwrap().replace("kubetest.a.", "");
            files.insert(name.into(), sorted(comparable_content(&path)));
        }
    }
    let is_summary = |line: &&str| {
        line.contains(" Passed | ")
            || line.starts_with("Test Suite ")
            || line.starts_with("composite")
    };
    let counts = output
        .stdout
        .lines()
        .filter(is_summary)
        .map(|line| line.rsplit(" -- ").next().unwrap().to_owned());
    CommandEffects {
        status: output.code(),
        started_specs: sorted(started.collect()),
        files,
        counts: counts.collect(),
    }
}

fn comparable_content(path: &Path) -> Vec<String> {
    let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{path:?}: {error}"));
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("json") => {
            let suites: Vec<Value> = serde_json::from_str(&text).unwrap();
            let of_suite = |suite: &Value| {
                let specs = suite["SpecReports"].as_array().cloned().unwrap_or_default();
                let specs = specs.into_iter().filter(|spec| spec["LeafNodeType"] == "It");
                let spec = |report: Value| {
                    format!(
                        "{} {} {}",
                        report["LeafNodeText"],
                        report["LeafNodeLocation"]["LineNumber"],
                        report["State"]
                    )
                };
                specs
                    .map(spec)
                    .chain([format!("{} {}", suite["SuiteDescription"], suite["SuiteSucceeded"])])
            };
            suites.iter().flat_map(of_suite).collect()
        }
        Some("xml") => {
            let document = roxmltree::Document::parse(&text).unwrap();
            let is_spec = |node: &roxmltree::Node<'_, '_>| {
                node.attribute("name").is_some_and(|name| name.starts_with("[It]"))
            };
            let case = |node: roxmltree::Node<'_, '_>| {
                // Specs that are pending or not selected never reach a process, so they have no timeline.
                let is_skipped = matches!(node.attribute("status"), Some("skipped" | "pending"));
                let parts = node.children().filter(|part| part.is_element());
                let parts = parts.filter(|part| !(is_skipped && part.has_tag_name("system-err")));
                let parts = Vec::from_iter(
                    parts.map(|part| (part.tag_name().name(), part.attribute("message"))),
                );
                format!("{:?} {parts:?}", ["name", "status"].map(|key| node.attribute(key)))
            };
            let root = ["errors", "failures", "disabled"]
                .map(|key| document.root_element().attribute(key));
            document.descendants().filter(is_spec).map(case).chain([format!("{root:?}")]).collect()
        }
        Some("out") => text.lines().map(str::to_owned).collect(),
        _ => Vec::new(),
    }
}

fn sorted(mut lines: Vec<String>) -> Vec<String> {
    lines.sort();
    lines
}

/// Runs a command line with `ginkgo` and with Multibeam, and compares the effects. Returns both projects and outputs,
/// Ginkgo's first.
fn assert_same_as_ginkgo(version: &str, status: i32, line: &str) -> [(Scratch, ProgramOutput); 2] {
    let [theirs, ours] = [true, false].map(|is_real| {
        let project = project(version);
        let program = if is_real {
            suites::built(version, "ginkgo")
        } else {
            project.path().join("tools/ginkgo")
        };
        let output = Program::start(command(&program, &project, line)).wait();
        (project, output)
    });
    let context = format!("{line}\n{}\n{}", ours.1.stdout, ours.1.stderr);
    let (want, got) = (collect_effects(&theirs.0, &theirs.1), collect_effects(&ours.0, &ours.1));
    assert_eq!((want.status, got.status), (status, status), "{context}");
    assert_eq!(Vec::from_iter(got.files.keys()), Vec::from_iter(want.files.keys()), "{context}");
    for (name, lines) in &want.files {
        multibeam_e2e::assert_same(
            &format!("{name:?} of {line}"),
            lines.clone(),
            got.files[name].clone(),
        );
    }
    assert_eq!(got, want, "{context}");
    [theirs, ours]
}

#[test]
fn slow_the_command_lines_of_real_projects() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let kubeconfig = format!("--kubeconfig={}", cluster.kubeconfig.display());
    let usual =
        format!("{kubeconfig} --provider=local --report-dir=$D/out --disable-log-dump=true");
    for (status, line) in [
        // Cilium
        (0, format!(r"--nodes=3 --focus='\[sig-auth\]' --skip='Alpha|Beta|Serial|mount' bin/e2e.test -- {usual} --dump-logs-on-failure=true --delete-namespace-on-failure=false")),
        // ovn-kubernetes and kindnet
        (1, format!(r"SHAPED_FAIL=Events --nodes=2 --timeout=120m --flake-attempts=5 --focus='\[sig-instrumentation\]|\[sig-auth\]' --skip='\[Serial\]' bin/e2e.test -- {usual} --num-nodes=3")),
        // kind
        (0, format!(r"--nodes=2 --poll-progress-after=60m --poll-progress-interval=5m --source-root=$D --timeout=24h --silence-skips --force-newlines --no-color bin/e2e.test -- {kubeconfig} --host=x --provider=skeleton --gce-zone= --num-nodes=2 '--ginkgo.focus=sig-scheduling' --ginkgo.skip= --ginkgo.label-filter= --report-dir=$D/out")),
        // kubetest2 and kOps
        (0, format!("--nodes=2 bin/e2e.test -- {kubeconfig} --kubectl-path=/bin/true --ginkgo.skip=Serial --ginkgo.focus=sig-auth --report-dir=$D/out --ginkgo.timeout=24h0m0s --ginkgo.label-filter= -test.timeout=60m")),
        // Cluster API
        (0, format!("-nodes=2 -slowSpecThreshold=120 bin/e2e.test -- {kubeconfig} --provider=skeleton --report-dir=../out --report-prefix=kubetest.a. --e2e-output-dir=/out --num-nodes=2 --ginkgo.focus=sig-auth --ginkgo.skip=Serial --ginkgo.progress=true --ginkgo.slowSpecThreshold=120.0 --ginkgo.flakeAttempts=3 --ginkgo.trace=true --ginkgo.v=true")),
        // Calico
        (0, "-procs=2 --timeout=90m --fail-on-empty --junit-report=e2e.xml --output-dir=out -focus sig-auth bin/e2e.test -- --calico.test-config=x".to_owned()),
    ] {
        let _ = assert_same_as_ginkgo(suites::KUBERNETES, status, &line);
    }
}

#[test]
fn slow_flags_and_binaries() {
    for (status, line) in [
        (1, "-p --randomize-all --json-report=r.json --junit-report r.xml bin/zoo.test"),
        (
            197,
            "--procs 2 --output-dir=out --junit-report=r.xml --keep-separate-reports bin/zoo-focused.test",
        ),
        (0, "--focus=nothing --json-report=r.json -p bin/quirks.test"),
        (1, "--focus=nothing --fail-on-empty bin/quirks.test"),
        (0, "--label-filter=a bin/reporting.test -- --ginkgo.junit-report=own.xml"),
        (1, "--label-filter=a --fail-on-pending bin/reporting.test"),
        (0, "--dry-run -v --json-report=r.json bin/quirks.test"),
        (1, "--dry-run --procs=2 bin/quirks.test"),
        (0, "--procs=2 --coverprofile=c.out --output-dir=out bin/covered.test"),
        (0, "--repeat=1 --randomize-all bin/quirks.test"),
        (1, "QUIRK=test --procs=2 bin/quirks.test"),
        (0, "QUIRK=silent-skip --procs=2 --junit-report=r.xml bin/quirks.test"),
        (1, "--nope bin/quirks.test"),
    ] {
        let _ = assert_same_as_ginkgo(suites::NEWEST, status, line);
        let _ = assert_same_as_ginkgo(
            suites::NEWEST,
            status,
            &format!("MULTIBEAM_RESULTS=kept {line}"),
        );
    }
}

#[test]
fn packages() {
    for (status, line) in [
        (0, "-r --skip-package=broken,bin,tools --json-report=r.json --junit-report=r.xml"),
        (1, "--junit-report=r.xml --json-report=r.json --output-dir=out pkg/broken ./pkg/a"),
        (
            1,
            "--keep-going --tags=e2e --randomize-suites --seed=3 --json-report=r.json --keep-separate-reports ./pkg/...",
        ),
    ] {
        let _ = assert_same_as_ginkgo(suites::NEWEST, status, line);
    }
}

#[test]
fn a_build_in_progress_at_a_failure_finishes_and_leaves_no_binary() {
    // The suite of the first package fails as soon as the build of the second has begun.
    const SUITE: &str = "#!/bin/sh\nuntil [ -e ../../begun ]; do sleep 0.05; done; exit 1";
    const SLOW_GO: &str = r#"#!/bin/sh
[ "${PWD##*/}" = deep ] || exec go "$@"
(touch ../../../begun; sleep 1; go "$@"; touch ../../../ended) &
wait
"#;
    let project = project(suites::NEWEST);
    fs::remove_file(project.path().join("pkg/a/built")).unwrap();
    write_script(&project, "pkg/a/built", SUITE);
    write_script(&project, "tools/slow-go", SLOW_GO);
    let line = "GINKGO_GOBINARY=$D/tools/slow-go --compilers=1 pkg/a pkg/b/deep";
    let _ = execution_modes::start(&project, line).wait().expect(1);
    assert!(project.path().join("ended").exists());
    assert!(!project.path().join("pkg/b/deep/deep.test").exists());
}

#[test]
fn slow_one_process_keeps_the_order_and_stops_at_the_same_spec() {
    let line = "MULTIBEAM_RESULTS=kept --seed=2 --fail-fast --label-filter=!Serial --json-report=r.json bin/zoo.test";
    let [theirs, ours] = assert_same_as_ginkgo(suites::NEWEST, 1, line).map(|(project, _)| {
        Vec::from_iter(
            project
                .trace("all")
                .into_iter()
                .filter(|line| line.event == "start")
                .map(|line| line.text),
        )
    });
    assert!(theirs.len() > 2, "{theirs:?}");
    assert_eq!(ours, theirs);
}

#[test]
fn slow_the_console_has_the_same_blocks() {
    for flags in ["", "--succinct --silence-skips --trace", "-v --github-output --show-node-events"]
    {
        let line = format!(
            "MULTIBEAM_RESULTS=kept --procs=2 --no-color --force-newlines --skip=report.progress {flags} bin/zoo.test"
        );
        let [theirs, ours] =
            assert_same_as_ginkgo(suites::NEWEST, 1, &line).map(|(project, output)| {
                let text = output.stdout.replace(project.path().to_str().unwrap(), "");
                // Times, seeds, and the order differ, and so does the number of marks for invalid UTF-8.
                let varies = |c: char| c.is_ascii_digit() || ".µ\u{fffd}".contains(c);
                // With `-v`, Ginkgo also names the spec that is not selected.
                let lines = text.lines().filter(|line| !line.contains("to report progress"));
                // With `--succinct`, whatever comes first follows the header on its line.
                let lines = lines.filter_map(|line| line.split(" procs ").next());
                let lines = lines.map(|line| line.replace(varies, "").replace("ms)", "s)"));
                let is_frame = |line: &String| {
                    let start = [
                        "•",
                        "S",
                        "P",
                        "[",
                        "::",
                        "<<",
                        "> Enter",
                        "Full Stack",
                        "In [",
                        "Will run",
                        "Ran ",
                        "Summ",
                    ];
                    start.iter().any(|start| line.trim_start().starts_with(start))
                };
                let mut lines = sorted(lines.filter(is_frame).collect());
                lines.dedup();
                lines
            });
        multibeam_e2e::assert_same(&line, theirs, ours);
    }
}

#[test]
fn slow_sigterm_to_the_process_group_interrupts_specs_and_leaves_reports() {
    let project = project(suites::NEWEST);
    let line = "MULTIBEAM_RESULTS=kept ZOO_HANG_POLITE=1 ginkgo --procs=2 --label-filter=!red --json-report=r.json bin/zoo.test";
    let mut command = command(&program_path(), &project, line);
    command.process_group(0);
    let program = Program::start(command);
    project.wait_for_a_hang("all");
    // Specs are shown while the suite runs.
    program.wait_for_output("•");
    killpg(Pid::from_raw(program.pid()), Signal::SIGTERM).unwrap();
    let output = program.wait().expect(1);
    assert!(
        output.stdout.contains("[INTERRUPTED]") && output.stdout.ends_with("Test Suite Failed\n"),
        "{}",
        output.stdout
    );
    assert!(project.trace("all").iter().any(|line| line.note == "cleanup ran"));
    assert!(
        comparable_content(&project.path().join("r.json"))
            .iter()
            .any(|line| line.ends_with("\"interrupted\""))
    );
}

#[test]
fn slow_a_lost_process_is_replaced_and_the_run_has_an_html_report() {
    let project = project(suites::NEWEST);
    let line = "CRASH_BY_KILL=1 ZOO_CRASH_ONCE=$D/once MULTIBEAM_RESULTS=results ginkgo -procs=2 --label-filter=!red bin/zoo.test";
    let output = Program::start(command(&program_path(), &project, line)).wait().expect(0);
    assert!(output.stderr.contains("runs again"), "{}", output.stderr);
    assert!(project.results().read("index.html").contains("zoo"));
}

#[test]
fn slow_a_package_that_does_not_build_keeps_a_merge_from_passing_until_its_job_is_repeated() {
    let project = project(suites::NEWEST);
    let job = |status| {
        let line = "MULTIBEAM_SHARD=1/1 ginkgo --keep-going pkg/broken pkg/a";
        let _ = Program::start(command(&program_path(), &project, line)).wait().expect(status);
        project.run(["merge", "results", "--results", "merged"])
    };
    let merged = job(1).expect(2);
    assert!((merged.stdout + &merged.stderr).contains("this package failed without a run"));
    let at = |path: &str| project.path().join(path);
    symlink(at("bin/quirks.test"), at("pkg/broken/built")).unwrap();
    let _ = job(0).expect(0);
}

//! Suites that misbehave: each run ends as it should, says why, and does not affect other targets.

use std::process::Command;

use multibeam_e2e::{
    Program, ProgramOutput, Report, Results, RunFile, Scratch, SpecLine,
    assert_rendered_as_by_ginkgo, suites, trace, wait_for, zoo,
};
use multibeam_fixtures::SmallDisk;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::processes;

const VERSION: &str = suites::KUBERNETES;
/// The number of selected specs, without those that fail intentionally.
const SELECTED: usize = 83;

/// A run of the well-behaved part of the zoo on two targets. Only the target `sick` gets these variables.
fn file(sick: Value, args: &[&str]) -> RunFile {
    let suite = json!({"env": sick, "args": args});
    zoo(VERSION)
        .processes(3)
        .set(&["suite", "labelFilter"], "!red")
        .set(&["limits"], json!({"grace": "2s"}))
        .target_json(json!({"name": "sick", "suite": suite, "clusters": [{"name": "a"}]}))
        .target("well", &["b"])
}

/// Runs a run file to its end, and checks that the other target was not affected.
fn run(scratch: &Scratch, file: RunFile, code: i32) -> (ProgramOutput, Results) {
    let (output, results) = scratch.run_to_end(file);
    assert_other_target_unaffected(scratch, &output.expect(code), &results);
    (scratch.run(["status"]), results)
}

fn assert_other_target_unaffected(scratch: &Scratch, output: &ProgramOutput, results: &Results) {
    let well = results.report("well");
    assert!(well.suite_succeeded, "{}", output.stdout);
    assert_eq!(results.target("well")["verdict"], "passed");
    assert_eq!(well.count("passed") + count_self_skipped(&well), SELECTED);
    for target in ["sick", "well"] {
        assert_rendered_as_by_ginkgo(VERSION, &results.target_dir(target));
    }
    for cluster in ["a", "b"] {
        trace::assert_serial_alone(cluster, &trace::executions(&scratch.trace(cluster)));
    }
    processes::wait_for_suites_to_exit(scratch.path());
}

fn count_self_skipped(report: &Report) -> usize {
    let skips = |spec: &&SpecLine| spec.state == "skipped" && !spec.message().is_empty();
    report.specs().filter(skips).count()
}

fn not_run(report: &Report) -> Vec<&SpecLine> {
    report.specs().filter(|spec| spec.message().starts_with("not run: ")).collect()
}

fn lost_attempts(results: &Results) -> Vec<Value> {
    results.target("sick")["lostAttempts"].as_array().unwrap().clone()
}

/// A kill, such as by the OOM killer, is not blamed on the spec. The spec is retried, and its last attempt runs alone.
#[test]
fn a_spec_whose_process_is_killed() {
    let (name, cause, attempts) = ("is killed", "killed by signal 9", 3);
    let scratch = Scratch::new();
    let (_, results) = run(&scratch, file(json!({"ZOO_KILL": "1"}), &[]), 2);
    assert_eq!(results.target("sick")["verdict"], "incomplete");
    assert_eq!(lost_attempts(&results).len(), attempts, "{:#?}", lost_attempts(&results));
    let report = results.report("sick");
    let spec = report.spec(name);
    assert_eq!(spec.state, "interrupted");
    assert!(spec.message().contains(cause), "{}", spec.message());
    assert_eq!(report.count("passed") + count_self_skipped(&report), SELECTED - 1);
    assert_eq!(report.special_suite_failure_reasons.unwrap().len(), 1);
    assert!(results.log("sick").contains("\nFAIL! - 1 spec was lost for good"));
    let executions = trace::executions(&scratch.trace("a"));
    let executions = executions.iter().filter(|execution| execution.start.text.contains(name));
    assert!(executions.clone().all(|execution| execution.end.is_none()));
    assert_eq!(executions.count(), attempts);
}

/// Tests a spec that ends its process. `value` is that of its switch, and `skipped` the number of specs that depend on it.
fn assert_crash_fails_spec(
    switch: &str,
    value: &str,
    name: &str,
    expected_texts: &[&str],
    skipped: usize,
) {
    let scratch = Scratch::new();
    let value = value.replace("$D", scratch.path().to_str().unwrap());
    let (_, results) = run(&scratch, file(json!({switch: value}), &[]), 1);
    assert_eq!(lost_attempts(&results), [] as [Value; 0]);
    let report = results.report("sick");
    let failed = Vec::from_iter(report.specs().filter(|spec| spec.state == "failed"));
    let [spec] = failed[..] else { panic!("{switch}: {failed:?}") };
    for text in expected_texts {
        assert!(spec.message().contains(text), "{text}: {}", spec.message());
    }
    assert_eq!(report.count("passed") + count_self_skipped(&report), SELECTED - 1, "{switch}");
    let after_it = |spec: &&SpecLine| spec.message().contains("ended the process");
    assert_eq!(report.specs().filter(after_it).count(), skipped, "{switch}");
    let executions = trace::executions(&scratch.trace("a"));
    let mut unended = executions.iter().filter(|execution| execution.end.is_none());
    let crashed = &unended.next().unwrap().start.text;
    assert!(crashed.contains(name), "{crashed}");
    assert_eq!(executions.iter().filter(|execution| execution.start.text == *crashed).count(), 1);
}

#[test]
fn slow_a_spec_that_exits() {
    assert_crash_fails_spec("ZOO_EXIT", "7", "exits the process", &["exit status 7"], 0);
}

#[test]
fn slow_a_spec_that_panics_in_a_goroutine() {
    let expected_texts = ["exit status 2", "\npanic: ", "zoo/dangerous.go:"];
    assert_crash_fails_spec("ZOO_GOPANIC", "1", "panics in a goroutine", &expected_texts, 0);
}

#[test]
fn slow_a_crash_that_would_not_happen_again_fails_the_run() {
    assert_crash_fails_spec(
        "ZOO_SERIAL_EXIT_ONCE",
        "$D/once",
        "crashes once, alone",
        &["exit status 7"],
        0,
    );
    assert_crash_fails_spec(
        "ZOO_ORDERED_CRASH_ONCE",
        "$D/once",
        "crashes once",
        &["exit status 7"],
        1,
    );
    let scratch = Scratch::new();
    let once = json!({"ZOO_BEFORESUITE_EXIT_ONCE": scratch.path().join("once")});
    let (_, results) = run(&scratch, file(once, &[]), 2);
    let reason = &results.target("sick")["failedProcesses"][0]["reason"];
    let cause = "p1 ended before its suite was over (exit status 7)";
    assert!(reason.as_str().unwrap().ends_with(cause), "{reason}");
}

#[test]
fn slow_processes_that_are_killed_once() {
    let cases = [
        ("ZOO_CRASH_ONCE", 1),
        ("ZOO_SERIAL_EXIT_ONCE", 1),
        ("ZOO_ORDERED_CRASH_ONCE", 1),
        // No group was assigned yet.
        ("ZOO_BEFORESUITE_EXIT_ONCE", 0),
    ];
    for (switch, losses) in cases {
        let scratch = Scratch::new();
        let once = scratch.path().join("once");
        let (_, results) = run(&scratch, file(json!({switch: once, "CRASH_BY_KILL": "1"}), &[]), 0);
        assert!(once.exists(), "{switch} did nothing");
        assert_eq!(
            lost_attempts(&results).len(),
            losses,
            "{switch}: {:#?}",
            lost_attempts(&results)
        );
        let report = results.report("sick");
        assert!(report.suite_succeeded, "{switch}");
        assert_eq!(report.count("passed") + count_self_skipped(&report), SELECTED, "{switch}");
    }
}

#[test]
fn a_before_suite_that_fails() {
    for (switch, value) in [("ZOO_BEFORESUITE_FAIL", "1"), ("ZOO_BEFORESUITE_FAIL", "all")] {
        let scratch = Scratch::new();
        let (_, results) = run(&scratch, file(json!({switch: value}), &[]), 2);
        let target = results.target("sick");
        assert_eq!(target["verdict"], "incomplete", "{switch}={value}");
        let report = results.report("sick");
        let not_run = not_run(&report);
        assert_eq!(not_run.len(), SELECTED, "{switch}={value}");
        for spec in not_run {
            assert!(spec.message().contains("the before-suite failed"), "{}", spec.message());
        }
        assert!(
            results.log("sick").contains("\nFAIL! - 83 specs were not run"),
            "{switch}={value}"
        );
        // The before-suite is not repeated for ever.
        let nodes = scratch.trace("a").iter().filter(|line| line.event == "node").count();
        assert!(nodes < 20, "{nodes} suite nodes ran");
    }
}

#[test]
fn an_after_suite_that_fails() {
    let scratch = Scratch::new();
    let (_, results) = run(&scratch, file(json!({"ZOO_AFTERSUITE_FAIL": "1"}), &[]), 1);
    assert_eq!(results.target("sick")["verdict"], "failed");
    let report = results.report("sick");
    assert!(!report.suite_succeeded);
    assert_eq!(report.count("passed") + count_self_skipped(&report), SELECTED);
}

#[test]
fn slow_a_suite_that_aborts_itself() {
    let scratch = Scratch::new();
    let (_, results) = run(&scratch, file(json!({"ZOO_ABORT": "1"}), &[]), 2);
    let report = results.report("sick");
    assert_eq!(report.spec("aborts the suite").state, "aborted");
    let not_run = not_run(&report);
    assert!(!not_run.is_empty());
    assert!(not_run.iter().all(|spec| spec.message() == "not run: the suite aborted itself"));
}

/// A time limit for one spec. On a busy machine, others could exceed it too.
fn timeout(spec: &str, time: &str) -> Value {
    json!({"byTag": [{"match": spec, "timeout": time}]})
}

#[test]
fn a_hung_spec_is_interrupted() {
    let scratch = Scratch::new();
    let file = file(json!({"ZOO_HANG": "1"}), &["--ginkgo.grace-period=1s"])
        // The process ends by itself, however slow the machine is.
        .set(&["limits", "grace"], "1m")
        .set(&["specTimeout"], timeout("hangs and does not listen", "3s"));
    let (output, results) = scratch.run_to_end(file);
    let output = output.expect(1);
    assert_other_target_unaffected(&scratch, &output, &results);
    let report = results.report("sick");
    let spec = report.spec("hangs and does not listen");
    assert_eq!(spec.state, "interrupted");
    assert_eq!(report.count("interrupted"), 1);
    let warning =
        "ran longer than 3 s (specTimeout): [sig-zoo] Dangerous hangs and does not listen";
    assert_eq!(
        output.stdout.matches(warning).count(),
        2,
        "when it happens and at the end\n{}",
        output.stdout
    );
    assert_eq!(lost_attempts(&results).len(), 0);
    let failures = results.target("sick")["failures"].clone();
    let failure =
        failures.as_array().unwrap().iter().find(|failure| failure["state"] == "interrupted");
    assert_eq!(failure.unwrap()["cause"], "interrupted after its limit of 3 s (specTimeout)");
}

#[test]
fn slow_output_over_the_spool_limit_is_reported_as_truncated() {
    let scratch = Scratch::new();
    // If Ginkgo does not intercept output, it does not go into the reports.
    let file = file(json!({}), &["--ginkgo.output-interceptor-mode=none"])
        .set(&["limits"], json!({"spoolLimit": "64KiB"}));
    let (output, results) = scratch.run_to_end(file);
    let output = output.expect(0);
    let target = results.target("sick");
    let [cut] = &target["cutOutput"].as_array().unwrap()[..] else { panic!("{target:#}") };
    assert_eq!(cut["cluster"], "a");
    assert!(cut["bytes"].as_u64().unwrap() > 800_000, "{cut}");
    assert_eq!(cut["reason"], "limits.spoolLimit: 65536 bytes are kept");
    let process = cut["process"].as_str().unwrap();
    let warning = format!(
        "output of process {process} of target sick on cluster a is cut off: it is longer than"
    );
    assert_eq!(output.stdout.matches(&warning).count(), 2, "when it happens and at the end");
}

#[test]
fn slow_a_hung_spec_that_does_not_end_is_killed() {
    let scratch = Scratch::new();
    // Ginkgo would wait for 30 s, but the run file says 2 s.
    let file = file(json!({"ZOO_HANG": "1"}), &[])
        .set(&["specTimeout"], timeout("hangs and does not listen", "3s"));
    let (output, results) = scratch.run_to_end(file);
    let output = output.expect(2);
    assert_other_target_unaffected(&scratch, &output, &results);
    let report = results.report("sick");
    let spec = report.spec("hangs and does not listen");
    assert_eq!(spec.state, "interrupted");
    assert!(spec.message().contains("longer than 3 s"), "{}", spec.message());
    // The summary on the screen says the same as the files.
    let (_, end) = output.stdout.split_once("\ntarget  ").unwrap();
    assert!(end.contains("interrupted") && !end.contains("not run"), "{end}");
    assert!(end.contains("1 spec lost") && end.contains("it ran longer than 3 s"), "{end}");
    // A hung group is not retried.
    assert_eq!(lost_attempts(&results).len(), 1);
}

#[test]
fn slow_a_stopped_process_is_killed_as_hung() {
    let scratch = Scratch::new();
    // The spec would end at its interrupt, if its process were not stopped.
    let file = file(json!({"ZOO_HANG_POLITE": "1"}), &[])
        .set(&["specTimeout"], timeout("hangs and listens", "15s"));
    let path = scratch.run_file("run.yaml", file);
    let program: Program = scratch.start(["run".as_ref(), "-f".as_ref(), path.as_os_str()]);
    let victim = wait_for("a spec to hang", || {
        let hanging = scratch.trace("a").into_iter().find(|line| line.note == "hanging")?.pid;
        processes::suites(scratch.path()).into_iter().find(|process| process.pid == hanging)
    });
    victim.signal(Signal::SIGSTOP);
    let output = program.wait().expect(2);
    let results = scratch.results();
    assert_other_target_unaffected(&scratch, &output, &results);
    assert_eq!(lost_attempts(&results).len(), 1);
    let report = results.report("sick");
    assert_eq!(report.count("interrupted"), 1);
    assert_eq!(report.spec("hangs and listens").state, "interrupted");
}

#[test]
fn slow_one_greedy_process_is_lost_and_not_the_whole_container() {
    let scratch = Scratch::new();
    // The control group of a Kubernetes container, as its processes see it.
    let group = scratch.path().join("cgroup");
    std::fs::create_dir(&group).unwrap();
    let write = |name: &str, text: &str| {
        let new = group.join("new");
        std::fs::write(&new, text).unwrap();
        std::fs::rename(new, group.join(name)).unwrap();
    };
    write("memory.max", "4294967296");
    write("memory.oom.group", "1");
    write("memory.stat", "file 0\nshmem 0\nslab_reclaimable 0\n");
    write("memory.current", "1000000000");
    let mount_script = r#"mount --bind "$0" /sys/fs/cgroup && exec "$@""#;
    let mut container = Command::new("unshare");
    container.args(["--mount", "sh", "-c", mount_script]).arg(&group);
    let unshare_check = Command::new("unshare").args(["--mount", "true"]).output();
    if !unshare_check.is_ok_and(|output| output.status.success()) {
        return multibeam_fixtures::skip(
            "mount namespaces are not available",
            "MULTIBEAM_DISK_TESTS",
        );
    }
    let file = file(json!({"ZOO_SLOW_MS": "300"}), &[]);
    let path = scratch.run_file("run.yaml", file);
    let run =
        scratch.multibeam(["run".as_ref(), "--plain".as_ref(), "-f".as_ref(), path.as_os_str()]);
    container.arg(run.get_program()).args(run.get_args()).current_dir(scratch.path());
    container.envs(run.get_envs().filter_map(|(name, value)| Some((name, value?))));
    let program = Program::start(container);
    wait_for("a spec to run", || (!scratch.trace("a").is_empty()).then_some(()));
    write("memory.current", "4200000000");
    program.wait_for_output("more memory or fewer processes");
    write("memory.current", "1000000000");
    let run_output = program.wait().expect(0);
    let results = scratch.results();
    let targets = ["sick", "well"].map(|name| results.target(name));
    let lost = targets.iter().flat_map(|target| target["lostAttempts"].as_array().unwrap());
    let lost_to_memory =
        lost.filter(|attempt| attempt["cause"].as_str().unwrap().contains("4096 MiB together"));
    assert!(lost_to_memory.count() > 0, "{targets:#?}\n{}", run_output.stdout);
    processes::wait_for_suites_to_exit(scratch.path());
}

#[test]
fn slow_fail_fast_ends_its_target_only() {
    let scratch = Scratch::new();
    let good = json!({"labelFilter": "!red"});
    let file = zoo(VERSION)
        .processes(2)
        .set(&["failFast"], true)
        .target("sick", &["a"])
        .target_json(json!({"name": "well", "suite": good, "clusters": [{"name": "b"}]}));
    let (_, results) = run(&scratch, file, 2);
    let report = results.report("sick");
    let not_run = not_run(&report);
    assert!(!not_run.is_empty());
    for spec in not_run {
        assert!(spec.message().contains("failFast"), "{}", spec.message());
    }
}

#[test]
fn output_on_a_full_disk() {
    let scratch = Scratch::new();
    let full = scratch.path().join("results");
    std::fs::create_dir(&full).unwrap();
    let Some(_disk) = SmallDisk::mount(&full, "3m") else { return };
    let file = file(json!({}), &[]);
    let path = scratch.run_file("run.yaml", file);
    let output = scratch.run(["run".as_ref(), "--plain".as_ref(), "-f".as_ref(), path.as_os_str()]);
    // The ledger is on the same disk, so the run cannot continue, and says so.
    let output = output.expect(4);
    assert!(output.stderr.contains("No space left on device"), "{}", output.stderr);
    processes::wait_for_suites_to_exit(scratch.path());
}

//! Parts of a run are killed at random moments. Nothing is lost, and the run can be resumed.

use std::collections::BTreeSet;

use multibeam_e2e::{
    Program, ProgramOutput, Results, RunFile, Scratch, assert_rendered_as_by_ginkgo, copy_program,
    suites, trace, wait_for,
};
use nix::sys::signal::Signal;

use crate::support::processes;

const VERSION: &str = suites::KUBERNETES;
const CLUSTERS: [&str; 2] = ["a", "b"];
const SPECS: usize = 402;

/// A run of the conformance-shaped suite on two clusters. All of its specs pass, and have different names.
fn shaped_run_file(scale: u32) -> RunFile {
    RunFile::new(&suites::shaped(VERSION))
        .processes(3)
        .env("SHAPED_SCALE", &scale.to_string())
        // Guards must not depend on the end of the lease.
        .set(&["limits"], serde_json::json!({"grace": "2s", "lease": "1h"}))
        .target("t", &CLUSTERS)
}

fn start(scratch: &Scratch, file: RunFile) -> Program {
    let path = scratch.run_file("run.yaml", file);
    scratch.start(["run".as_ref(), "--plain".as_ref(), "-f".as_ref(), path.as_os_str()])
}

fn resume(scratch: &Scratch, extra_args: &[&str]) -> ProgramOutput {
    let run = scratch.results().run();
    scratch.run(["run", "--plain", "--resume", &run].iter().chain(extra_args))
}

/// The number of specs that have ended, according to the suites.
fn finished_specs(scratch: &Scratch) -> usize {
    let lines = CLUSTERS.iter().flat_map(|cluster| scratch.trace(cluster));
    lines.filter(|line| line.event == "end").count()
}

fn wait_for_specs(scratch: &Scratch, program: &mut Program, count: usize) {
    wait_for("specs to end", || {
        (finished_specs(scratch) >= count || program.has_ended()).then_some(())
    });
}

/// Kills a run, and waits until all its suite processes are dead.
fn kill(scratch: &Scratch, program: Program) {
    program.signal(Signal::SIGKILL);
    let _ = program.wait();
    processes::wait_for_suites_to_exit(scratch.path());
}

/// The specs that have a result in the ledger of a killed run.
fn passed_specs(scratch: &Scratch) -> BTreeSet<String> {
    let run = scratch.results().run();
    let to = scratch.path().join("so-far");
    let _ = std::fs::remove_dir_all(&to);
    let to_text = to.to_str().unwrap();
    let _ = scratch.run(["results", &run, "--to", to_text]).expect(0);
    let so_far = Results::at(to);
    let report = so_far.report("t");
    let passed = report.specs().filter(|spec| spec.state == "passed");
    passed.map(|spec| spec.text()).collect()
}

fn assert_complete(scratch: &Scratch) {
    let results = scratch.results();
    let report = results.report("t");
    assert!(report.suite_succeeded);
    assert_eq!(report.specs().count(), SPECS);
    assert_eq!(report.count("passed"), SPECS);
    assert_eq!(results.target("t")["verdict"], "passed");
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
    for cluster in CLUSTERS {
        trace::assert_serial_alone(cluster, &trace::executions(&scratch.trace(cluster)));
    }
    processes::wait_for_suites_to_exit(scratch.path());
}

/// Pseudorandom numbers, which are the same every time.
fn pseudorandom_numbers(seed: u64) -> impl Iterator<Item = usize> {
    let mut state = seed;
    std::iter::from_fn(move || {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        Some(usize::try_from(state >> 33).unwrap())
    })
}

#[test]
fn slow_the_whole_run_is_killed_again_and_again() {
    let scratch = Scratch::new();
    let mut program = start(&scratch, shaped_run_file(300));
    let mut random = pseudorandom_numbers(7);
    for round in 0..3 {
        let before = finished_specs(&scratch);
        let more = 1 + random.next().unwrap() % 110;
        wait_for_specs(&scratch, &mut program, before + more);
        assert!(!program.has_ended(), "round {round}: {}{}", program.stdout(), program.stderr());
        kill(&scratch, program);
        let done = passed_specs(&scratch);
        // Each of the six processes may have ended two specs whose reports were not stored yet.
        assert!(
            done.len() + 12 * (round + 1) >= finished_specs(&scratch).min(SPECS),
            "results are missing"
        );
        let trace_length = CLUSTERS.map(|cluster| scratch.trace(cluster).len());
        let run = scratch.results().run();
        program = scratch.start(["run", "--plain", "--resume", &run]);
        wait_for_specs(&scratch, &mut program, before + more + 12);
        for (cluster, trace_length) in CLUSTERS.iter().zip(trace_length) {
            let trace = scratch.trace(cluster);
            let repeated = trace[trace_length..].iter().filter(|line| line.event == "start");
            let repeated = repeated.filter(|line| done.contains(&line.text)).collect::<Vec<_>>();
            assert!(repeated.is_empty(), "round {round}: run again: {repeated:#?}");
        }
    }
    let _ = program.wait().expect(0);
    assert_complete(&scratch);
    // Only specs that were running at a kill ran twice.
    let twice = finished_specs(&scratch) - SPECS;
    assert!(twice <= 3 * 12, "{twice} specs ran more than once");
}

#[test]
fn slow_suite_processes_and_guards_are_killed() {
    let scratch = Scratch::new();
    let mut program = start(&scratch, shaped_run_file(300));
    let mut random = pseudorandom_numbers(11);
    let mut killed_specs: BTreeSet<String> = BTreeSet::new();
    for round in 0..4 {
        let before = finished_specs(&scratch);
        wait_for_specs(&scratch, &mut program, before + 5 + random.next().unwrap() % 40);
        // Each kill hits a different spec, because a spec whose process dies twice would be given up.
        let victim = wait_for("a spec to run", || {
            let lines =
                CLUSTERS.iter().flat_map(|cluster| trace::executions(&scratch.trace(cluster)));
            let mut running =
                lines.filter(|e| e.end.is_none() && !killed_specs.contains(&e.start.text));
            let alive = processes::suites(scratch.path());
            running.find(|e| alive.iter().any(|process| process.pid == e.start.pid))
        });
        let number = victim.start.process;
        if round % 2 == 0 {
            let alive = processes::suites(scratch.path());
            let process = alive.iter().find(|process| process.pid == victim.start.pid);
            process.inspect(|process| process.signal(Signal::SIGKILL));
        } else {
            let argument = format!("--ginkgo.parallel.process={number}");
            let guards = processes::guards(scratch.path());
            let guard = guards.iter().find(|guard| {
                guard.args.contains(&argument) && parent(victim.start.pid) == Some(guard.pid)
            });
            guard.inspect(|guard| guard.signal(Signal::SIGKILL));
            // The suite process of this guard dies with it.
            wait_for("the end of a suite process without a guard", || {
                let alive = processes::suites(scratch.path());
                alive.iter().all(|process| process.pid != victim.start.pid).then_some(())
            });
        }
        killed_specs.insert(victim.start.text);
    }
    let output = program.wait();
    let _ = output.expect(0);
    assert_complete(&scratch);
    let lost = scratch.results().target("t")["lostAttempts"].as_array().unwrap().len();
    assert!((1..=4).contains(&lost), "{lost} attempts were lost");
}

fn parent(pid: i32) -> Option<i32> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("PPid:"))?.trim().parse().ok()
}

#[test]
fn slow_a_resume_waits_for_earlier_processes() {
    let scratch = Scratch::new();
    let mut program = start(&scratch, shaped_run_file(100));
    wait_for_specs(&scratch, &mut program, 5);
    // This guard is suspended, so it does not notice the end of the run.
    let guard = wait_for("a guard", || processes::guards(scratch.path()).pop());
    guard.signal(Signal::SIGSTOP);
    program.signal(Signal::SIGKILL);
    let _ = program.wait();
    let run = scratch.results().run();
    let resumed = scratch.start(["run", "--plain", "--resume", &run]);
    wait_for("a message", || {
        resumed.stderr().contains("earlier suite processes of this run").then_some(())
    });
    let before = finished_specs(&scratch);
    assert!(!resumed.stdout().contains("starting"), "{}", resumed.stdout());
    guard.signal(Signal::SIGCONT);
    resumed.wait_for_output("starting");
    wait_for("more specs", || (finished_specs(&scratch) > before).then_some(()));
    kill(&scratch, resumed);
}

#[test]
fn slow_a_run_is_not_resumed_with_another_suite() {
    let scratch = Scratch::new();
    let suite = scratch.path().join("suite.test");
    copy_program(&suites::shaped(VERSION), &suite);
    let binary = suite.to_str().unwrap();
    let file = shaped_run_file(600).set(&["suite", "binary"], binary);
    let mut program = start(&scratch, file);
    wait_for_specs(&scratch, &mut program, 5);
    kill(&scratch, program);
    let before = finished_specs(&scratch);

    let replace = |version: &str| {
        std::fs::remove_file(&suite).unwrap();
        copy_program(&suites::shaped(version), &suite);
    };
    replace(suites::NEWEST);
    let refused = resume(&scratch, &[]).expect(4);
    assert!(
        refused.stdout.contains("its suite has changed since the run started"),
        "{}",
        refused.stdout
    );
    assert_eq!(finished_specs(&scratch), before, "the other suite has run");

    replace(VERSION);
    let _ = resume(&scratch, &[]).expect(0);
    assert_complete(&scratch);

    let refused = resume(&scratch, &[]).expect(3);
    assert!(refused.stderr.contains("is complete"), "{}", refused.stderr);
}

#[test]
fn slow_a_cancelled_run_is_only_resumed_with_force() {
    let scratch = Scratch::new();
    let mut program = start(&scratch, shaped_run_file(400));
    wait_for_specs(&scratch, &mut program, 20);
    let _ = scratch.run(["cancel"]).expect(0);
    let _ = program.wait().expect(2);
    let before = finished_specs(&scratch);
    let refused = resume(&scratch, &[]).expect(3);
    assert!(refused.stderr.contains("was cancelled"), "{}", refused.stderr);
    assert!(refused.stderr.contains("--force"), "{}", refused.stderr);
    assert_eq!(finished_specs(&scratch), before, "a cancelled run has continued");
    let resumed = resume(&scratch, &["--force"]);
    // Interrupted specs have a result, so they are not repeated.
    let results = scratch.results();
    let report = results.report("t");
    let interrupted = report.count("interrupted");
    let _ = resumed.expect(i32::from(interrupted > 0));
    assert_eq!(report.count("passed") + interrupted, SPECS);
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
}

#[test]
fn slow_a_stopped_run_is_resumed_and_passes() {
    let scratch = Scratch::new();
    // Specs that do not listen to the interrupt end within this time.
    let limits = serde_json::json!({"grace": "5m", "lease": "1h"});
    let mut program = start(&scratch, shaped_run_file(300).set(&["limits"], limits));
    for _ in 0..2 {
        let before = finished_specs(&scratch);
        wait_for_specs(&scratch, &mut program, before + 30);
        program.signal(Signal::SIGTERM);
        let _ = program.wait().expect(2);
        assert_eq!(processes::suites(scratch.path()).len(), 0);
        let report = scratch.results().report("t");
        assert!(report.count("passed") >= 30, "what is done is in the results");
        let run = scratch.results().run();
        program = scratch.start(["run", "--plain", "--resume", &run]);
    }
    let _ = program.wait().expect(0);
    assert_complete(&scratch);
    let lost = &scratch.results().target("t")["lostAttempts"];
    assert_eq!(lost, &serde_json::json!([]), "a stop costs no attempts");
}

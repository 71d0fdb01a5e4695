//! Runs that are stopped, paused, or stored read-only.

use std::os::unix::process::CommandExt as _;
use std::process::Command;

use multibeam_e2e::{Program, RunFile, Scratch, copy_program, program_path, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::processes;
use crate::support::system::System;

/// 40 specs that take some seconds in all.
fn file() -> RunFile {
    RunFile::new(&suites::shaped(suites::KUBERNETES))
        .processes(2)
        .env("SHAPED_SCALE", "100")
        .set(&["suite", "focus"], json!([r"\[sig-(auth|cli|instrumentation|scheduling)\]"]))
        .set(&["limits"], json!({"grace": "2s", "lease": "10s", "heartbeat": "1s", "attempts": 5}))
}

/// Starts a run, and waits for its first spec.
fn start(scratch: &Scratch) -> Program {
    start_with(scratch, file())
}

fn start_with(scratch: &Scratch, file: RunFile) -> Program {
    let path = scratch.run_file("run.yaml", file.target("t", &["a"]));
    let program = scratch.start(["run", "--json", "-f", path.to_str().unwrap()]);
    scratch.wait_for_a_spec("a");
    program
}

fn stop(program: Program) -> String {
    program.signal(Signal::SIGTERM);
    program.wait().expect(2).stdout
}

/// Pauses a program until the guards have killed the suite processes, because their lease is over.
fn pause(scratch: &Scratch, program: &Program, until: impl Fn() -> bool) {
    program.signal(Signal::SIGSTOP);
    processes::wait_for_suites_to_exit(scratch.path());
    wait_for("the end of the pause", || until().then_some(()));
    program.signal(Signal::SIGCONT);
}

#[test]
fn slow_scripts_get_a_last_event_and_a_verdict_of_a_stopped_run() {
    let scratch = Scratch::new();
    let program = start_with(&scratch, scratch.gated(file()));
    let attached = scratch.start(["attach", "--json"]);
    attached.wait_for_output("status");
    for printed in [stop(program), attached.wait().expect(2).stdout] {
        let event = |line| serde_json::from_str::<Value>(line).unwrap();
        let end = |event: Value| json!([event["event"], event["verdict"], event["resumable"]]);
        let last: Vec<Value> = printed.lines().rev().take(2).map(event).map(end).collect();
        let expected = ["run-ended", "target-ended"].map(|kind| json!([kind, "incomplete", true]));
        assert_eq!(last, expected);
    }
    let end = || {
        let summary = scratch.results().summary();
        json!([summary["verdict"], summary["targets"][0]["verdict"], summary["resumable"]])
    };
    assert_eq!(end(), json!(["incomplete", "incomplete", true]));
    let _ = scratch.run(["results"]).expect(0);
    assert_eq!(end(), json!(["incomplete", "incomplete", true]), "when it is written again");
    let status = scratch.run(["status", "--json"]).expect(0).stdout;
    assert_eq!(serde_json::from_str::<Value>(&status).unwrap()["verdict"], "incomplete");
    scratch.open_gate();
    let _ = scratch.run(["run", "--plain", "--resume"]).expect(0);
    assert_eq!(end(), json!(["passed", "passed", null]));
}

#[test]
fn slow_one_of_two_resumes_continues_and_the_other_is_refused() {
    let scratch = Scratch::new();
    stop(start_with(&scratch, scratch.gated(file())));
    let run = scratch.results().run();
    let mut both = [0, 1].map(|_| scratch.start(["run", "--plain", "--resume", &run]));
    // The resume that gets the run waits at the gate until the other has given up.
    wait_for("the end of a resume", || both.iter_mut().any(Program::has_ended).then_some(()));
    scratch.open_gate();
    let mut both = both.map(Program::wait);
    both.sort_by_key(multibeam_e2e::ProgramOutput::code);
    assert_eq!([both[0].code(), both[1].code()], [0, 3], "{both:?}");
    assert!(both[1].stderr.contains(&format!("run {run} is in progress")), "{both:?}");
}

#[test]
fn slow_the_embedded_worker_joins_again_after_a_pause() {
    let scratch = Scratch::new();
    let program = start_with(&scratch, scratch.gated(file()));
    // The coordinator declares a worker lost one heartbeat plus a tenth of the lease after the lease expires. It is
    // paused as well, so the test cannot observe that moment. A longer pause does no harm.
    let started = std::time::Instant::now();
    pause(&scratch, &program, || started.elapsed().as_secs() >= 13);
    scratch.open_gate();
    let _ = program.wait().expect(0);
    assert_eq!(scratch.results().report("t").count("passed"), 40);
}

#[test]
fn slow_a_remote_worker_joins_again_after_a_pause() {
    let scratch = Scratch::new();
    let system = System::start(&scratch);
    let run = system.submit(scratch.gated(file()).target("t", &["b"]));
    scratch.wait_for_a_spec("b");
    let is_given_up = || system.status(&run)["targets"][0]["lostAttempts"] != 0;
    pause(&scratch, &system.workers[2], is_given_up);
    scratch.open_gate();
    let _ = system.run(&["attach", "--plain", &run]).expect(0);
}

#[test]
fn slow_read_only_results_can_be_read() {
    let scratch = Scratch::new();
    let program = start(&scratch);
    wait_for("a result", || program.stdout().contains("spec-done").then_some(()));
    program.signal(Signal::SIGKILL);
    let _ = program.wait();
    processes::wait_for_suites_to_exit(scratch.path());
    let copy = scratch.path().join("multibeam");
    copy_program(&program_path(), &copy);
    let shell = |line: &str| {
        let status = Command::new("sh").args(["-ec", line]).current_dir(scratch.path()).status();
        assert!(status.unwrap().success(), "{line}");
    };
    // Root may write to anything.
    let nobody = nix::unistd::geteuid().is_root().then_some(65534);
    shell("mkdir -m 777 out; chmod 755 .; chmod -R a-w,a+rX results");
    for (args, text) in [
        (&["status"][..], "the run died"),
        (&["logs"], "[t] passed"),
        (&["results"], "passed"),
        (&["results", "--to", "out/run"], "passed"),
    ] {
        let mut command = scratch.multibeam_at(&copy, args);
        if let Some(nobody) = nobody {
            command.uid(nobody).gid(nobody);
        }
        let output = Program::start(command).wait().expect(0);
        assert!(
            format!("{}{}", output.stdout, output.stderr).contains(text),
            "{args:?}: {output:?}"
        );
    }
    assert!(scratch.path().join("out/run/t/junit_01.xml").is_file());
    shell("chmod -R u+w results");
}

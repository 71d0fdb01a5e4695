//! The execution modes of `multibeam ginkgo`: directly in one process or in several, and with the engine.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::Path;

use multibeam_e2e::{Program, ProgramOutput, Scratch, assert_same, suites, wait_for};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use super::{command, comparable_content, project, write_script};
use crate::support::processes;

const SINGLE: &str = "--procs=1";
const PARALLEL: &str = "--procs=2";
const ENGINE: &str = "MULTIBEAM_RESULTS=results --procs=2";

pub(super) fn start(project: &Scratch, line: &str) -> Program {
    let mut command = command(&project.path().join("tools/ginkgo"), project, line);
    command.env("QUIRK_NOTES", project.path().join("notes")).process_group(0);
    Program::start(command)
}

/// Runs the quirks in a new project.
fn run(quirk: &str, flags: &str) -> (Scratch, ProgramOutput) {
    let project = project(suites::KUBERNETES);
    let output = start(&project, &format!("QUIRK={quirk} {flags} bin/quirks.test")).wait();
    (project, output)
}

pub(super) fn read(project: &Scratch, name: &str) -> String {
    fs::read_to_string(project.path().join(name)).unwrap_or_default()
}

pub(super) fn html_report(project: &Scratch, output: &ProgramOutput) -> String {
    let path = output.stderr.split("the HTML report is ").nth(1).expect(&output.stderr);
    read(project, path.lines().next().unwrap())
}

#[test]
fn a_single_process_run_gets_an_html_report_without_affecting_the_suite() {
    let (project, output) = run("counts-processes", SINGLE);
    assert!(html_report(&project, &output.expect(0)).contains("quirks"));
    assert_eq!(read(&project, "notes"), "processes: 1\n");
    let _ = run("entry-without-json", SINGLE).1.expect(0);
}

#[test]
fn a_mocked_transport_does_not_matter() {
    for mode in [SINGLE, PARALLEL, "MULTIBEAM_SHARD=1/1 --procs=2"] {
        let _ = run("mock-at-start", mode).1.expect(0);
    }
}

#[test]
fn a_process_that_exits_early_fails_the_suite_and_its_reports() {
    for (quirk, expected) in
        [("goroutine", "assignment to entry in nil map"), ("exits-well", "exit status: 0")]
    {
        for mode in [SINGLE, PARALLEL] {
            let project = project(suites::NEWEST);
            let line = format!("QUIRK={quirk} {mode} --json-report=r.json bin/quirks.test");
            let output = start(&project, &line).wait().expect(1);
            assert!(output.stdout.contains(expected), "{}", output.stdout);
            assert!(html_report(&project, &output).contains(expected), "{quirk} {mode}");
            assert!(
                comparable_content(&project.path().join("r.json"))
                    .pop()
                    .unwrap()
                    .ends_with(" false")
            );
        }
    }
}

#[test]
fn a_lost_process_of_an_older_suite_gets_the_message_of_its_ginkgo_version() {
    let stderr = run("exits-well", PARALLEL).1.expect(1).stderr;
    assert!(stderr.contains("Ginkgo timed out waiting for all parallel procs"), "{stderr}");
}

#[test]
fn a_failure_outside_of_the_specs_is_shown() {
    for mode in [SINGLE, PARALLEL] {
        let (project, output) = run("test", mode);
        assert!(html_report(&project, &output).contains("something is left behind"), "{mode}");
        let output = output.expect(1);
        assert!((output.stdout + &output.stderr).contains("something is left behind"), "{mode}");
    }
}

#[test]
fn progress_reports_come_while_the_spec_runs() {
    for mode in [SINGLE, PARALLEL, ENGINE] {
        let project = project(suites::NEWEST);
        let program = start(
            &project,
            &format!("QUIRK=waits {mode} --poll-progress-after=50ms --focus=waits bin/quirks.test"),
        );
        program.wait_for_output("(Spec Runtime: ");
        project.write("bin/gate", "");
        let _ = program.wait().expect(0);
    }
}

#[test]
fn slow_fail_fast_and_abort_interrupt_the_other_process() {
    for (quirk, flag) in [("fails-beside", "--fail-fast"), ("aborts-beside", "")] {
        for mode in [PARALLEL, ENGINE] {
            let (project, output) = run(quirk, &format!("{mode} {flag} --focus=Runner"));
            let stdout = output.expect(1).stdout;
            assert!(
                stdout.contains("[INTERRUPTED] Interrupted by Other Ginkgo Process"),
                "{stdout}"
            );
            assert_eq!(read(&project, "notes"), "begun\ncleaned up\n");
        }
    }
}

#[test]
fn slow_reporting_nodes_see_specs_that_do_not_run_and_can_fail_for_them() {
    for (quirk, status) in [("pending", 0), ("pending-fails", 1)] {
        for mode in [PARALLEL, ENGINE] {
            let (project, output) = run(quirk, &format!("{mode} --skip=left.out"));
            let stdout = output.expect(status).stdout;
            assert_eq!(stdout.contains("no spec may be pending"), status == 1, "{stdout}");
            let notes = read(&project, "notes");
            assert_same(
                mode,
                vec!["pending is for later", "skipped is left out"],
                notes.lines().collect(),
            );
        }
    }
}

#[test]
fn a_reporting_node_that_fails_for_an_unselected_spec_is_a_suite_node_in_every_output() {
    let (project, output) = run("pending-fails", &format!("{ENGINE} --skip=left.out"));
    let _ = output.expect(1);
    let summary = project.run(["results"]).expect(0).stdout;
    for text in [summary, project.results().read("index.html")] {
        assert!(text.contains("1 suite node failed"), "{text}");
        assert!(!text.contains("suite process failed"), "{text}");
    }
}

#[test]
fn slow_timings_of_a_suite_that_has_changed_lose_no_spec() {
    let project = project(suites::KUBERNETES);
    for (seed, quirk) in ["long", "long", "long-regrouped", "long"].into_iter().enumerate() {
        project.write("notes", "");
        let line = format!("QUIRK={quirk} --procs=3 --seed={seed} bin/quirks.test");
        let _ = start(&project, &line).wait().expect(0);
        let all = (1..=40).map(|number| number.to_string()).chain(["long".to_owned()]);
        assert_same(
            &line,
            all.collect(),
            read(&project, "notes").lines().map(str::to_owned).collect(),
        );
    }
}

#[test]
fn secrets_do_not_get_through() {
    for mode in [SINGLE, PARALLEL] {
        let project = project(suites::NEWEST);
        let line = format!(
            "QUIRK=prints {mode} --json-report=r.json --junit-report=r.xml bin/quirks.test -- -ginkgo.teamcity-report=r.txt -login-token=hunter2hunter2"
        );
        let output = start(&project, &line).wait().expect(1);
        assert!(output.stdout.contains("::add-mask::x [redacted]"), "{}", output.stdout);
        assert!(!fs::read_to_string(project.path().join("bin/r.txt")).unwrap().contains("hunter2"));
        for text in [
            html_report(&project, &output),
            read(&project, "r.json"),
            read(&project, "r.xml"),
            output.stdout,
        ] {
            assert!(text.contains("log in with [redacted]") && !text.contains("hunter2"), "{text}");
        }
    }
}

#[test]
fn a_signal_to_the_command_or_to_its_group_is_one_interrupt() {
    for mode in [SINGLE, PARALLEL] {
        for is_to_group in [false, true] {
            let project = project(suites::NEWEST);
            let program = start(
                &project,
                &format!("QUIRK=fails-beside {mode} --focus=never bin/quirks.test"),
            );
            wait_for("the spec", || read(&project, "notes").pop());
            if is_to_group {
                killpg(Pid::from_raw(program.pid()), Signal::SIGINT).unwrap();
            } else {
                program.signal(Signal::SIGTERM);
            }
            let stdout = program.wait().expect(1).stdout;
            assert!(
                stdout.contains("First interrupt") && !stdout.contains("Second interrupt"),
                "{stdout}"
            );
            assert_eq!(read(&project, "notes"), "begun\ncleaned up\n");
        }
    }
}

#[test]
fn sigquit_shows_the_stacks_of_the_suite() {
    let project = project(suites::NEWEST);
    let program = start(&project, "QUIRK=fails-beside --focus=never bin/quirks.test");
    wait_for("the spec", || read(&project, "notes").pop());
    killpg(Pid::from_raw(program.pid()), Signal::SIGQUIT).unwrap();
    assert!(program.wait().expect(1).stdout.contains("direct_test.go"));
}

#[test]
fn no_process_outlives_a_killed_command() {
    let project = project(suites::NEWEST);
    let program = start(&project, "QUIRK=fails-beside --procs=2 --focus=never bin/quirks.test");
    wait_for("the spec", || read(&project, "notes").pop());
    program.wait_for_output("Will run");
    let dir = project.path().join("bin");
    let runs_in_dir = |pid| fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|cwd| cwd == dir);
    let is_alive = || processes::ids().any(runs_in_dir);
    assert!(is_alive());
    program.signal(Signal::SIGKILL);
    wait_for("the processes to end", || (!is_alive()).then_some(()));
}

#[test]
fn slow_on_a_terminal_the_console_has_ginkgos_lines_and_colours() {
    let project = project(suites::NEWEST);
    for flags in ["", "-vv"] {
        let [theirs, ours] = [suites::built(suites::NEWEST, "ginkgo"), "tools/ginkgo".into()].map(|program| {
            let line = format!("-qec '{} --procs=2 --force-newlines {flags} --skip=progress bin/zoo.test 2>/dev/null' /dev/null", program.display());
            let mut script = command(Path::new("script"), &project, &line);
            script.env_remove("GINKGO_NO_COLOR").env_remove("NO_COLOR");
            let text = Program::start(script).wait().expect(1).stdout;
            // What is left of a line is its colours. Texts have times and addresses, and other tests compare them.
            let colours = |line: &str| Vec::from_iter(line.split('\x1b').skip(1).map(|rest| rest.split('m').next().unwrap())).concat();
            std::collections::BTreeSet::from_iter(text.lines().map(colours))
        });
        assert!(theirs.len() > 30, "{theirs:?}");
        assert_same(flags, Vec::from_iter(theirs), Vec::from_iter(ours));
    }
}

#[test]
fn slow_require_suite_fails_whatever_is_printed_around_gos_warning() {
    let project = project(suites::NEWEST);
    let empty = r#"./quirks.test -test.run=none "$@""#;
    for script in [format!("printf 'setting up... '; {empty}"), format!("{empty}; seq 200000")] {
        write_script(&project, "bin/empty.test", &format!("#!/bin/sh\n{script}"));
        for mode in [SINGLE, PARALLEL, ENGINE] {
            for (flag, status) in [("", 0), ("--require-suite", 1)] {
                let output = start(&project, &format!("{mode} {flag} bin/empty.test")).wait();
                assert!(output.expect(status).stderr.contains("Found no test suites"), "{mode}");
            }
        }
    }
}

#[test]
fn five_html_reports_are_kept_even_if_one_is_written_twice() {
    let project = project(suites::NEWEST);
    // The report says "passed", and then the process fails.
    let run =
        |_| start(&project, "QUIRK=test --json-report=r.json bin/quirks.test").wait().expect(1);
    let runs = Vec::from_iter((0..6).map(run));
    let kept = Vec::from_iter(runs.iter().map(|output| !html_report(&project, output).is_empty()));
    assert_eq!(kept, [false, true, true, true, true, true]);
}

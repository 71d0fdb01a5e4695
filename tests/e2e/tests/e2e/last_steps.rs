//! Commands that meet a run in its last moments: while it writes its files, closes its socket, or makes its page.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::UnixListener;
use std::path::Path;

use multibeam_e2e::{Program, RunFile, Scratch, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::json;

fn file() -> RunFile {
    RunFile::new(&suites::shaped(suites::KUBERNETES))
        .processes(2)
        .env("SHAPED_SCALE", "5000")
        .set(&["suite", "focus"], json!(["Kubectl (diff|version)"]))
        .target("t", &["a"])
}

/// Holds a file or directory, as another program would.
pub(crate) fn lock(path: &Path) -> File {
    let file = File::open(path).unwrap();
    file.lock().unwrap();
    file
}

fn wait_until_it_waits(program: &Program) {
    let waits = || program.stderr().contains("waiting while another program writes into");
    wait_for("the program to wait for its turn", || waits().then_some(()));
}

fn sorted_lines(text: &str) -> Vec<&str> {
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    lines
}

#[test]
fn a_run_and_a_command_take_turns_to_write_its_files() {
    let scratch = Scratch::new();
    let path = scratch.run_file("run.yaml", scratch.gated(file()));
    let run = scratch.start(["run", "--plain", "-f", path.to_str().unwrap()]);
    scratch.wait_for_a_spec("a");
    let _ = scratch.run(["results"]).expect(0);
    let results = scratch.results();

    let turn = lock(results.path());
    let command = scratch.start(["results"]);
    wait_until_it_waits(&command);
    scratch.open_gate();
    wait_until_it_waits(&run);
    assert!(results.summary()["verdict"].is_null());
    drop(turn);

    let _ = command.wait().expect(0);
    let _ = run.wait().expect(0);
    assert_eq!(results.summary()["verdict"], "passed");
    assert!(results.log("t").contains("SUCCESS!"));
}

#[test]
fn commands_look_for_a_run_again_if_its_socket_closes() {
    let scratch = Scratch::new();
    let (_, results) = scratch.run_to_end(file());
    let socket = results.path().join(".multibeam/control.sock");
    for (command, code) in [("status", 0), ("logs", 0), ("cancel", 3)] {
        let expected = scratch.run([command]).expect(code);
        // The path of a socket must be short when it is made.
        let listener = UnixListener::bind(scratch.path().join("s")).unwrap();
        fs::rename(scratch.path().join("s"), &socket).unwrap();
        let program = scratch.start([command]);
        // The first connection only shows that somebody listens.
        listener.set_nonblocking(true).unwrap();
        let connections = [(); 2].map(|()| wait_for("a connection", || listener.accept().ok()));
        drop((listener, connections));
        let ended = program.wait().expect(code);
        assert_eq!((ended.stdout, ended.stderr), (expected.stdout, expected.stderr));
    }
}

#[test]
fn commands_leave_the_ledger_and_the_files_to_a_program_at_its_last_steps() {
    let scratch = Scratch::new();
    let (_, results) = scratch.run_to_end(file());
    let [log, summary] = ["logs", "results"].map(|name| scratch.run([name]).expect(0).stdout);
    assert!(log.contains("[t] passed"), "{log}");

    let _held = ["owner.lock", "ledger/LOCK"]
        .map(|name| lock(&results.path().join(".multibeam").join(name)));
    let path = results.path().join("run.json");
    // While this is open, no new file gets its number.
    let written = File::open(&path).unwrap();
    assert_eq!(sorted_lines(&scratch.run(["logs", "-f"]).expect(0).stdout), sorted_lines(&log));
    assert_eq!(scratch.run(["results"]).expect(0).stdout, summary);
    assert_eq!(fs::metadata(&path).unwrap().ino(), written.metadata().unwrap().ino());
}

#[test]
fn a_run_that_is_being_resumed_is_not_taken_for_one_at_its_last_steps() {
    let scratch = Scratch::new();
    let path = scratch.run_file("run.yaml", scratch.gated(file()));
    let run = scratch.start(["run", "--plain", "-f", path.to_str().unwrap()]);
    scratch.wait_for_a_spec("a");
    run.signal(Signal::SIGTERM);
    let _ = run.wait().expect(2);
    let hidden = scratch.results().path().join(".multibeam");

    // A resume waits for the suite processes of the earlier program before it serves the run.
    let processes = lock(&hidden.join("alive.lock"));
    let resumed = scratch.start(["run", "--plain", "--resume"]);
    wait_for("the resume to wait", || {
        resumed.stderr().contains("earlier suite processes").then_some(())
    });
    for command in [&["logs", "-f"][..], &["results"]] {
        assert_eq!(scratch.run(command).expect(4).stdout, "");
    }
    drop(processes);
    scratch.open_gate();
    let _ = resumed.wait().expect(0);
}

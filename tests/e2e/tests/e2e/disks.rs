//! Results on a disk that stalls, on a network drive, and on one that several hosts share.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use multibeam_e2e::{Program, wait_for};
use multibeam_files::files_below;
use nix::sys::signal::Signal::{SIGINT, SIGKILL, SIGTERM};
use serde_json::Value;

use crate::support::disk::{Disk, WAITING};
use crate::support::generated::{GeneratedSuite, it, synchronized};
use crate::support::processes::wait_for_suites_to_exit;

/// A suite with a teardown, whose first spec pauses once, and the command that runs it on the disk.
fn paused_suite(settings: &[([&str; 2], &str)]) -> (GeneratedSuite, Disk, String) {
    paused_suite_with("pass", settings)
}

/// Like [`paused_suite`], with the action of another spec.
fn paused_suite_with(
    action: &str,
    settings: &[([&str; 2], &str)],
) -> (GeneratedSuite, Disk, String) {
    let suite = GeneratedSuite::new(&[
        synchronized("SynchronizedBeforeSuite", &[], &[]),
        it("waits", &["pause"]),
        it("reads", &[action]),
        it("writes", &[]),
        synchronized("SynchronizedAfterSuite", &["step=teardown"], &[]),
    ]);
    suite.run_file(|file| {
        let file = settings.iter().fold(file, |file, (key, value)| file.set(key, *value));
        file.processes(2).target("t", &["a"])
    });
    let disk = Disk::new(&suite.scratch);
    let line = format!("{} run -f run.yaml", disk.variables());
    (suite, disk, line)
}

fn teardowns(suite: &GeneratedSuite) -> usize {
    suite.events("run").iter().filter(|event| event["does"] == "step=teardown").count()
}

fn assert_ran_once(suite: &GeneratedSuite) {
    assert_eq!((suite.runs_of("It").len(), teardowns(suite)), (3, 1));
    assert_eq!(suite.results().target("t")["lostAttempts"], Value::Array(Vec::new()));
    assert_eq!(suite.results().report("t").count("passed"), 3);
}

#[test]
fn slow_a_run_outlasts_a_stall_that_is_longer_than_all_its_limits() {
    let (suite, disk, line) =
        paused_suite(&[(["specTimeout", "default"], "20s"), (["limits", "grace"], "1s")]);
    let run = suite.start_paused(&line);
    disk.stall();
    suite.unpause();
    run.wait_for_text(WAITING);
    // Longer than the watchdog of a replica waits, and than a lease lasts.
    std::thread::sleep(Duration::from_secs(35));
    disk.recover();
    assert!(!run.wait().expect(0).stdout.contains("hung"));
    assert_ran_once(&suite);
}

/// Starts a run whose output goes to a file on its disk, and stalls that disk during a spec.
fn start_with_stalled_log() -> (GeneratedSuite, Disk, Program) {
    let settings = [(["limits", "lease"], "15s"), (["limits", "heartbeat"], "1s")];
    let (suite, disk, line) = paused_suite_with("meet=stall", &settings);
    let log = File::create(suite.scratch.path().join("run.log")).unwrap();
    // With one thread, any task that waits for the log holds up all others.
    let command = suite.command(&format!("DISK=log TOKIO_WORKER_THREADS=1 {line}"));
    let mut run = Program::start_into(command, log);
    assert!(suite.wait_for_pause(&mut run));
    disk.stall();
    // The run notices the stall only when it has a result to store, and then says so in its log.
    suite.scratch.write("suite/here-stall", "");
    disk.wait_until_felt();
    (suite, disk, run)
}

#[test]
fn slow_a_log_on_the_stalled_disk_expires_no_lease() {
    let (suite, disk, run) = start_with_stalled_log();
    // Longer than a lease lasts.
    std::thread::sleep(Duration::from_secs(17));
    disk.recover();
    suite.unpause();
    let _ = run.wait().expect(0);
    assert_ran_once(&suite);
    assert!(suite.read("run.log").contains(WAITING));
}

#[test]
fn slow_signals_end_a_run_whose_log_is_stalled() {
    let (suite, _disk, run) = start_with_stalled_log();
    run.signal(SIGTERM);
    wait_for("the teardown", || (teardowns(&suite) == 1).then_some(()));
    run.signal_again(SIGTERM);
    let _ = run.wait().expect(2);
}

#[test]
fn slow_a_run_waits_for_the_disk_while_it_opens_its_ledger() {
    let (suite, disk, line) = paused_suite(&[]);
    std::fs::create_dir(suite.scratch.path().join("suite")).unwrap();
    suite.unpause();
    disk.stall();
    let run = suite.start(&line);
    run.wait_for_text(WAITING);
    disk.recover();
    let _ = run.wait().expect(0);
    assert_ran_once(&suite);
}

#[test]
fn a_process_whose_start_waits_for_the_disk_holds_up_nothing_else() {
    let (suite, disk, line) = paused_suite(&[]);
    disk.stall();
    let mut run = suite.start(&format!("DISK=frozen TOKIO_WORKER_THREADS=1 {line}"));
    disk.wait_until_felt();
    // The coordinator answers this on the only thread of the runtime.
    suite.output("status", 0);
    disk.recover();
    assert!(suite.wait_for_pause(&mut run));
    suite.unpause();
    let _ = run.wait().expect(0);
    assert_ran_once(&suite);
}

#[test]
fn slow_ctrl_c_tears_the_suite_down_while_the_disk_stalls() {
    let (suite, disk, line) = paused_suite(&[]);
    let run = suite.start_paused(&line);
    disk.stall();
    run.signal(SIGINT);
    wait_for("the teardown", || (teardowns(&suite) == 1).then_some(()));
    disk.recover();
    let _ = run.wait().expect(2);
    suite.unpause();
    suite.output("run --resume", 0);
}

#[test]
fn slow_a_second_signal_ends_the_wait_for_the_disk() {
    let (suite, disk, line) = paused_suite(&[]);
    let run = suite.start_paused(&line);
    disk.stall();
    run.signal(SIGTERM);
    run.wait_for_text(WAITING);
    run.signal_again(SIGTERM);
    assert!(run.wait().expect(2).stderr.contains("interrupted while waiting for the disk"));
    suite.unpause();
    suite.output("run --resume", 0);
}

#[test]
fn slow_a_run_is_stopped_and_resumed_on_nfs() {
    let (suite, disk, line) = paused_suite(&[]);
    let on_nfs = |line: &str| format!("DISK=nfs {} {line}", disk.variables());
    let run = suite.start_paused(&on_nfs(&line));
    suite.output(&on_nfs("stop"), 0);
    let _ = run.wait().expect(2);
    suite.unpause();
    suite.output(&on_nfs("run --resume"), 0);
}

#[test]
fn slow_a_file_system_without_locks_or_sockets_is_refused_with_a_hint() {
    let (suite, disk, line) = paused_suite(&[]);
    let refused = |lack: &str, line: &str, cause: &str| {
        let output = suite.output(&format!("DISK={lack} {} {line}", disk.variables()), 4);
        assert!(
            output.contains(cause) && output.contains("a local directory with --results"),
            "{output}"
        );
    };
    refused("no-locks", &line, "has no file locks");
    refused("no-sockets", &line, "cannot use the socket");
    assert!(suite.runs_of("It").is_empty());

    // A run that was copied there can be read.
    let _ = suite.interrupt(&line, SIGINT).expect(2);
    refused("no-locks", "run --resume", "has no file locks");
    suite.output(&format!("DISK=no-locks {} logs", disk.variables()), 0);
}

/// The content of all files of a run, except for the output of its processes.
fn files(suite: &GeneratedSuite) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    let run = suite.results().path().to_owned();
    let names = files_below(&run).filter(|name| !name.starts_with(".multibeam/workers"));
    names.map(|name| (name.clone(), std::fs::read(run.join(name)).ok())).collect()
}

#[test]
fn slow_another_host_only_reads_a_run_that_has_not_ended() {
    let (suite, disk, line) = paused_suite(&[]);
    let on_other_host = |line: &str| format!("DISK=other-host {} {line}", disk.variables());
    let run = suite.start_paused(&line);
    let status = suite.output(&on_other_host("status"), 0);
    assert!(
        status.contains("cannot tell") && status.contains("--force") && !status.contains("died"),
        "{status}"
    );
    suite.output("stop", 0);
    let _ = run.wait().expect(2);

    // The other host cannot tell a killed run from a live one, and here nothing else changes the files.
    std::fs::remove_file(suite.scratch.path().join("suite/paused")).unwrap();
    let run = suite.start_paused("run --resume");
    run.signal(SIGKILL);
    let _ = run.wait();
    wait_for_suites_to_exit(suite.scratch.path());
    let before = files(&suite);
    for reader in ["status", "status --json", "logs", "runs", "results --to copy"] {
        suite.output(&on_other_host(reader), 0);
    }
    for writer in ["results", "report", "attach", "stop", "cancel", "run --resume"] {
        let output = suite.output(&on_other_host(writer), 3);
        assert!(
            output.contains("may be in progress on the host") && output.contains("--force"),
            "{output}"
        );
    }
    assert!(files(&suite) == before, "the run was changed");
    suite.unpause();
    suite.output(&on_other_host("run --resume --force"), 0);
}

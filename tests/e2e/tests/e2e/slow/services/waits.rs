//! No run waits without a limit or without a visible cause.

use std::fs::File;
use std::process::Command;

use multibeam_e2e::{Program, Scratch, wait_for};
use multibeam_fixtures::{ClosedPort, SmallDisk, skip};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::{pausing_suite, run_of, short_lease_run_of, wait_for_specs};
use crate::support::admin;
use crate::support::disk::Disk;
use crate::support::generated::GeneratedSuite;
use crate::support::processes::{suites, tree, wait_for_suites_to_exit};
use crate::support::relay::Relay;
use crate::support::system::{System, first_id, serve, strings};

/// Starts a command as process 1 of a new namespace, which ends with the returned program. Skips the test if that is not
/// permitted.
fn start_container(scratch: &Scratch, command: &Command) -> Option<Program> {
    let flags = ["--pid", "--fork", "--kill-child", "--mount-proc"];
    let unshare = || scratch.multibeam_at("unshare".as_ref(), flags);
    if !unshare().arg("true").output().is_ok_and(|output| output.status.success()) {
        skip("no PID namespaces here", "MULTIBEAM_NETWORK_TESTS");
        return None;
    }
    let mut container = unshare();
    container.arg(command.get_program()).args(command.get_args());
    container.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    Some(Program::start(container))
}

/// Starts a worker whose link to the ledger can be cut.
fn worker_behind_relay(system: &System<'_>, is_cut: bool) -> (Program, Relay) {
    let relay = Relay::start(std::slice::from_ref(&system.aggregator));
    if is_cut {
        relay.cut();
    }
    (system.worker_with("a", "a", "relayed", &["--aggregator", &relay.url]), relay)
}

/// Waits until the status of a run has a warning with this text, and returns that warning.
fn wait_for_warning(system: &System<'_>, run: &str, text: &str) -> String {
    wait_for(text, || {
        let warnings: Vec<String> =
            serde_json::from_value(system.status(run)["warnings"].take()).ok()?;
        warnings.into_iter().find(|warning| warning.contains(text))
    })
}

fn assert_passes_after_one_loss(suite: &GeneratedSuite, system: &System<'_>, run: &str) {
    // Services cannot check TestMain after a lost process.
    let results = system.finish(run, 2);
    assert_eq!(results.summary()["verdict"], "passed");
    assert_eq!(results.target("t")["lostAttempts"].as_array().unwrap().len(), 1);
    assert_eq!((suite.runs_of("It").len(), results.report("t").count("passed")), (2, 1));
}

fn assert_force_ends(suite: &GeneratedSuite, system: &System<'_>, run: &str) {
    let _ = system.run(&["cancel", "--force", run]).expect(0);
    assert_eq!(system.finish(run, 2).summary()["verdict"], "incomplete");
    wait_for_suites_to_exit(suite.scratch.path());
}

#[test]
fn a_worker_with_the_host_and_process_id_of_a_dead_one_does_not_renew_its_lease() {
    let suite = pausing_suite();
    let system = System::without_workers(&suite.scratch);
    let worker = system.worker_command("a", "a", "data", &[]);
    let Some(first) = start_container(&suite.scratch, &worker) else { return };
    let run = system.submit(short_lease_run_of(&suite));
    wait_for_specs(&suite, 1);
    let dead_id = first_id(&first);
    drop(first);
    // The worker dies a moment after `unshare`.
    File::open(suite.scratch.path().join("data/lock")).unwrap().lock().unwrap();
    let second = start_container(&suite.scratch, &worker).unwrap();
    assert_ne!(first_id(&second), dead_id);
    assert_passes_after_one_loss(&suite, &system, &run);
}

#[test]
fn sigterm_ends_process_1_while_it_opens_its_ledger() {
    let suite = pausing_suite();
    let disk = Disk::new(&suite.scratch);
    disk.stall();
    let line = "aggregator --plaintext --listen 127.0.0.1:0 --data results/ledger";
    let command = suite.command(&format!("{} {line}", disk.variables()));
    let Some(container) = start_container(&suite.scratch, &command) else { return };
    wait_for("the ledger", || suite.scratch.path().join("results/ledger").exists().then_some(()));
    kill(Pid::from_raw(tree(container.pid())[1]), Signal::SIGTERM).unwrap();
    let stderr = container.wait().expect(4).stderr;
    assert!(stderr.contains("forced before the ledger was open"), "{stderr}");
}

#[test]
fn a_worker_without_a_ledger_is_not_ready_and_takes_no_specs() {
    let suite = pausing_suite();
    let system = System::without_workers(&suite.scratch);
    let port = ClosedPort::new();
    let url = format!("https://{}", port.address());
    let worker = system.worker_with("a", "a", "cut", &["--aggregator", &url]);
    worker.wait_for_text("connected to the active");
    let run = system.submit(run_of(&suite));
    let cause = format!("{url}: Connection refused");
    wait_for_warning(&system, &run, &cause);
    admin::wait_until_unready(&admin::address(&worker), &cause);
    worker.wait_for_text(&cause);
    assert!(suite.runs_of("It").is_empty());

    suite.unpause();
    let _healthy = system.worker("a", "a", "healthy");
    let _ = system.finish(&run, 0);
    assert_eq!(suite.runs_of("It").len(), 1);
}

#[test]
fn the_specs_of_a_worker_that_loses_the_ledger_move_to_another() {
    let suite = pausing_suite();
    let system = System::without_workers(&suite.scratch);
    let (_worker, relay) = worker_behind_relay(&system, false);
    let run = system.submit(short_lease_run_of(&suite));
    wait_for_specs(&suite, 1);
    relay.cut();
    suite.unpause();
    let _healthy = system.worker("a", "a", "healthy");
    assert_passes_after_one_loss(&suite, &system, &run);
}

#[test]
fn a_run_says_that_its_only_worker_has_no_ledger_and_passes_once_it_has() {
    let suite = pausing_suite();
    suite.unpause();
    let system = System::without_workers(&suite.scratch);
    let (worker, relay) = worker_behind_relay(&system, true);
    let run = system.submit(run_of(&suite));
    let watcher = suite.scratch.start(system.user_args(&["attach", "--plain", &run]));
    let cause = "cannot store results";
    assert!(wait_for_warning(&system, &run, cause).contains(&relay.url));
    assert!(system.run(&["status", &run]).expect(0).stdout.contains(cause));
    watcher.wait_for_text(cause);
    let address = admin::address(&worker);
    let answer = admin::wait_until_unready(&address, &relay.url);
    assert!(answer.starts_with("HTTP/1.0 503") && answer.contains("ledger: "), "{answer}");

    relay.route(0);
    let _ = watcher.wait().expect(0);
    admin::wait_until_ready(&address);
    assert_eq!(suite.runs_of("It").len(), 1);
}

#[test]
fn a_run_says_that_its_worker_was_given_another_ledger() {
    let suite = pausing_suite();
    suite.unpause();
    let system = System::without_workers(&suite.scratch);
    let (_other, url) = serve(&suite.scratch, "aggregator", &strings(&["--data", "other"]));
    let _worker = system.worker_with("a", "a", "data", &["--aggregator", &url]);
    let run = system.submit(run_of(&suite));
    assert!(wait_for_warning(&system, &run, "it has no run").contains(&url));
}

/// Starts a run, and nearly fills the disk of the ledger before the spec ends. Skips the test if it cannot have a disk.
fn run_into_full_ledger(suite: &GeneratedSuite) -> Option<(System<'_>, SmallDisk, String)> {
    let ledger = suite.scratch.path().join("ledger");
    std::fs::create_dir(&ledger).unwrap();
    let disk = SmallDisk::mount(&ledger, "100m")?;
    let mut system = System::without_workers(&suite.scratch);
    system.workers.push(system.worker("a", "a", "data"));
    let run = system.submit(run_of(suite));
    wait_for_specs(suite, 1);
    let space = nix::sys::statvfs::statvfs(&ledger).unwrap();
    let filler = space.blocks_available() * space.fragment_size() - (4 << 20);
    std::fs::write(ledger.join("filler"), vec![1; usize::try_from(filler).unwrap()]).unwrap();
    admin::wait_until_unready(&admin::address(&system.aggregator_program), "nearly full");
    suite.unpause();
    Some((system, disk, run))
}

#[test]
fn a_nearly_full_ledger_is_named_to_new_and_waiting_runs() {
    let suite = pausing_suite();
    let Some((system, disk, run)) = run_into_full_ledger(&suite) else { return };
    let refused = system.run(&["run", "--detach", "-f", "run.yaml"]).expect(4);
    assert!(
        refused.stderr.contains("disk") && refused.stderr.contains("nearly full"),
        "{refused:?}"
    );
    wait_for_warning(&system, &run, "nearly full");
    disk.resize("200m");
    let _ = system.finish(&run, 0);
    assert_eq!(suite.runs_of("It").len(), 1);
}

fn force_ends_a_run_after(signal: Signal) {
    let suite = pausing_suite();
    let system = System::without_workers(&suite.scratch);
    let worker = system.worker("a", "a", "data");
    let run = system.submit(short_lease_run_of(&suite));
    wait_for_specs(&suite, 1);
    worker.signal(signal);
    assert_force_ends(&suite, &system, &run);
}

#[test]
fn force_ends_a_run_whose_worker_is_paused() {
    force_ends_a_run_after(Signal::SIGSTOP);
}

#[test]
fn force_ends_a_run_whose_worker_is_dead() {
    force_ends_a_run_after(Signal::SIGKILL);
}

#[test]
fn force_ends_a_run_whose_worker_cannot_store_its_report() {
    let suite = pausing_suite();
    let system = System::without_workers(&suite.scratch);
    let (_worker, relay) = worker_behind_relay(&system, false);
    let run = system.submit(short_lease_run_of(&suite));
    wait_for_specs(&suite, 1);
    relay.cut();
    suite.unpause();
    wait_for_warning(&system, &run, "cannot store results");
    assert_force_ends(&suite, &system, &run);
}

#[test]
fn a_run_without_a_worker_says_so_and_force_ends_it() {
    let suite = pausing_suite();
    let system = System::without_workers(&suite.scratch);
    let run = system.submit(run_of(&suite));
    wait_for_warning(&system, &run, "waiting for a worker of cluster a");
    assert_force_ends(&suite, &system, &run);
}

#[test]
fn force_ends_a_run_whose_last_report_waits_for_disk_space() {
    let suite = pausing_suite();
    let Some((system, _disk, run)) = run_into_full_ledger(&suite) else { return };
    wait_for_warning(&system, &run, "nearly full");
    suites(suite.scratch.path()).iter().for_each(|process| process.signal(Signal::SIGKILL));
    wait_for_suites_to_exit(suite.scratch.path());
    assert_force_ends(&suite, &system, &run);
}

#[test]
fn force_kills_the_suite_without_a_ledger_and_the_run_ends_once_that_is_back() {
    let suite = pausing_suite();
    let mut system = System::without_workers(&suite.scratch);
    let _worker = system.worker("a", "a", "data");
    let run = system.submit(run_of(&suite));
    wait_for_specs(&suite, 1);
    let cancel = system.user_args(&["cancel", "--force", &run]);
    system.replace_aggregator("ledger", || {
        let refused = suite.scratch.run(cancel).expect(4);
        assert!(refused.stderr.contains("the processes are killed"), "{}", refused.stderr);
        wait_for_suites_to_exit(suite.scratch.path());
    });
    assert!(!system.finish(&run, 2).summary()["cancelledBy"].is_null());
    assert_eq!(suite.runs_of("It").len(), 1);
}

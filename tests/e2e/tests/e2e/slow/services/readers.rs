//! A slow or vanished reader harms only itself. `disks.rs` has the same for a run without services.

use std::io::{self, BufRead as _, BufReader};
use std::os::fd::AsFd as _;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use multibeam_e2e::{Program, loopback, wait_for};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::Signal;
use serde_json::json;

use super::{pausing_suite, run_of, wait_for_specs};
use crate::support::admin;
use crate::support::generated::{GeneratedSuite, it};
use crate::support::pipes::full_pipe;
use crate::support::relay::Relay;
use crate::support::system::{System, strings};

/// A suite with a spec `loud N` for each 100 kB that it prints, and the spec `quiet`. The text hardly compresses.
fn loud_suite(bytes: usize) -> GeneratedSuite {
    let mut random = fastrand::Rng::with_seed(1);
    let mut line = || String::from_iter((0..1000).map(|_| random.alphanumeric())) + "\n";
    let mut loud = |number| {
        let text = String::from_iter((0..100).map(|_| line()));
        it(&format!("loud {number}"), &[&format!("print={text}")])
    };
    let specs = (0..bytes / 100_000).map(&mut loud).chain([it("quiet", &[])]);
    GeneratedSuite::new(&Vec::from_iter(specs))
}

/// Runs the suite, and returns the id and the log of the run.
fn run_with_log(suite: &GeneratedSuite, system: &System<'_>) -> (String, String) {
    let run = system.submit(suite.file().target("t", &["a"]));
    let _ = system.run(&["attach", &run]).expect(0);
    let log = system.run(&["logs", &run]).expect(0).stdout;
    (run, log)
}

#[test]
fn paused_readers_of_a_log_hold_up_nobody_else_and_get_all_of_it_after_a_takeover() {
    let suite = loud_suite(8_000_000);
    let system = System::with_coordinators(&suite.scratch, 2);
    let (run, log) = run_with_log(&suite, &system);
    // Like `multibeam logs | less`, left on its first page.
    let readers = [(); 8].map(|()| {
        let (pipe, output) = io::pipe().unwrap();
        let command = suite.scratch.multibeam(system.user_args(&["logs", &run]));
        let reader = Program::start_into(command, output);
        wait_for("the first page", || has_input(&pipe).then_some(()));
        (reader, pipe)
    });
    let quiet = run_of(&suite).set(&["suite", "focus"], json!(["quiet"]));
    let _ = system.finish(&system.submit(quiet), 0);
    // The coordinator ends the streams while their buffers are full.
    system.coordinator(0).signal(Signal::SIGTERM);
    system.coordinator(0).wait_for_text("gave up the active role");
    for (reader, pipe) in readers {
        let text = io::read_to_string(pipe).unwrap();
        assert!(text == log, "{} of {} bytes", text.len(), log.len());
        let _ = reader.wait().expect(0);
    }
}

fn has_input(pipe: &io::PipeReader) -> bool {
    poll(&mut [PollFd::new(pipe.as_fd(), PollFlags::POLLIN)], PollTimeout::ZERO) == Ok(1)
}

#[test]
fn a_download_at_one_megabit_per_second_is_complete() {
    let suite = loud_suite(3_000_000);
    let mut system = System::without_workers(&suite.scratch);
    let _worker = system.worker("a", "a", "data");
    let (run, log) = run_with_log(&suite, &system);
    let transmit = |bytes| std::thread::sleep(Duration::from_micros(8 * bytes as u64));
    system.coordinators = vec![Relay::with_delay(&system.coordinators, transmit).url];
    let text = system.run(&["logs", &run]).expect(0).stdout;
    assert!(text == log, "{} of {} bytes", text.len(), log.len());
}

#[test]
fn services_work_and_exit_while_nobody_reads_their_log() {
    let suite = pausing_suite();
    suite.unpause();
    let host = loopback();
    let (log, output, _) = full_pipe();
    let ledger = format!("--aggregator http://{host}:7401");
    let coordinator = format!("http://{host}:7400");
    let [_aggregator, others @ ..] = [
        format!("aggregator --listen {host}:7401"),
        format!("coordinator --listen {host}:7400 {ledger}"),
        format!("worker --cluster a --admin {host}:7402 --coordinator {coordinator} {ledger}"),
    ]
    .map(|line| Program::start_into(suite.command(&format!("{line} --plaintext")), &output));
    drop(output);
    admin::wait_until_ready(&format!("{host}:7402"));
    suite.run_file(|file| file.target("t", &["a"]));
    suite.output(&format!("run -f run.yaml --plaintext --endpoint {coordinator}"), 0);
    others.iter().for_each(|service| service.signal(Signal::SIGTERM));
    for service in others {
        let _ = service.wait().expect(0);
    }

    // A reader that comes back gets all that it has missed.
    let mut lines = BufReader::new(log).lines();
    assert!(lines.any(|line| line.unwrap().contains("aggregator ready")));
}

#[test]
fn a_run_that_was_stored_starts_even_if_its_submission_is_interrupted() {
    let suite = pausing_suite();
    suite.unpause();
    let mut system = System::without_workers(&suite.scratch);
    let address = admin::address(&system.aggregator_program);
    let is_stored = move || admin::metric(&address, "multibeam_ledger_runs_under_way") == Some(1);
    // Once the run is stored, the answers of the ledger wait until the client has gone.
    let client_exit = Arc::new(OnceLock::new());
    let (gate, is_closed) = (Arc::clone(&client_exit), is_stored.clone());
    let relay = Relay::with_delay(std::slice::from_ref(&system.aggregator), move |_| {
        if is_closed() {
            gate.wait();
        }
    });
    system.kill_coordinator(0);
    system.add_active_coordinator(&strings(&["--aggregator", &relay.url]));
    let _worker = system.worker("a", "a", "data");

    suite.scratch.run_file("run.yaml", run_of(&suite));
    let client = suite.scratch.start(system.user_args(&["run", "-f", "run.yaml"]));
    wait_for("the run to be stored", || is_stored().then_some(()));
    client.signal(Signal::SIGINT);
    let _ = client.wait();
    client_exit.set(()).unwrap();
    wait_for_specs(&suite, 1);
    let _ = system.run(&["attach"]).expect(0);
}

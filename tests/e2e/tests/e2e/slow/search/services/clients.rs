//! The users' commands of a trial.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, ExitStatus, Stdio};
use std::thread::JoinHandle;
use std::time::Instant;

use multibeam_e2e::{Program, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::plan::{ClientFault, Request, Treatment};
use super::suite::{FIRST_HALF, LOUD_RUN_FILE, RUN_FILE, SHORT_RUN_FILE};
use crate::support::netns::{Hosts, REMOTE_USER, USER};

/// The commands that are running. Each has its output in `logs`.
pub(super) struct Clients<'a> {
    hosts: &'a Hosts,
    /// The id of the run under test.
    run: String,
    /// The id of the earlier run with a large log; empty if there is none.
    loud_run: String,
    running: Vec<Client>,
    started_count: usize,
}

/// A running command. It is killed when this is dropped.
struct Client {
    name: String,
    origin: Origin,
    fault: ClientFault,
    child: Child,
    started: Instant,
    /// Whether its treatment is over.
    is_released: bool,
    /// Copies the output that was left unread.
    reader: Option<JoinHandle<()>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// A step of the plan.
    Step(usize),
    /// The search wants to know something.
    Poll,
    /// It watches the whole run.
    Start,
}

/// A command that has ended, and was not told to.
pub(super) struct Finished {
    /// The name of its logs, and of the directory with the results that it has fetched.
    pub(super) name: String,
    pub(super) request: Request,
    pub(super) is_poll: bool,
    pub(super) started: Instant,
    pub(super) status: ExitStatus,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl<'a> Clients<'a> {
    /// Submits the run under test, and attaches a watcher to it.
    pub(super) fn start(hosts: &'a Hosts, needs_large_log: bool) -> Self {
        let output =
            |args: &[&str]| Program::start(hosts.client(USER, args)).wait().expect(0).stdout;
        let submit = |file| output(&["run", "--detach", "-f", file]).trim().to_owned();
        let mut loud_run = String::new();
        if needs_large_log {
            loud_run = submit(LOUD_RUN_FILE);
            output(&["attach", "--plain", &loud_run]);
        }
        let run = submit(RUN_FILE);
        let mut this = Self { hosts, run, loud_run, running: Vec::new(), started_count: 0 };
        this.spawn(Origin::Start, undisturbed(Request::Watch));
        wait_for("a watcher", || this.running[0].has_output(hosts).then_some(()));
        this
    }

    pub(super) fn begin(&mut self, step: usize, fault: ClientFault) {
        self.spawn(Origin::Step(step), fault);
    }

    pub(super) fn end(&mut self, step: usize) {
        let mut running = self.running.iter_mut();
        let Some(client) = running.find(|client| client.origin == Origin::Step(step)) else {
            return;
        };
        client.is_released = true;
        match client.fault.treatment {
            Treatment::Undisturbed | Treatment::SlowLink => {}
            Treatment::Unread => {
                let mut pipe = client.child.stdout.take().unwrap();
                let mut file = File::create(output_file(self.hosts, &client.name, "out")).unwrap();
                let copy = move || _ = std::io::copy(&mut pipe, &mut file).unwrap();
                client.reader = Some(std::thread::spawn(copy));
            }
            Treatment::Suspended => client.signal(Signal::SIGCONT),
            Treatment::Ended(signal) => client.signal(signal),
        }
    }

    pub(super) fn poll(&mut self, request: Request) {
        self.spawn(Origin::Poll, undisturbed(request));
    }

    pub(super) fn is_polling(&self) -> bool {
        self.running.iter().any(|client| client.origin == Origin::Poll)
    }

    /// The names of the commands that have yet to end, other than polls.
    pub(super) fn awaited(&self) -> Vec<&str> {
        let is_awaited = |client: &&Client| client.origin != Origin::Poll && !client.is_unread();
        self.running.iter().filter(is_awaited).map(|client| client.name.as_str()).collect()
    }

    /// Suspends the commands whose turn it is, and returns those that have ended.
    pub(super) fn take_finished(&mut self) -> Vec<Finished> {
        let mut finished = Vec::new();
        self.running.retain_mut(|client| {
            let Some(status) = client.child.try_wait().unwrap().filter(|_| !client.is_unread())
            else {
                let is_held = client.fault.treatment == Treatment::Suspended && !client.is_released;
                if is_held && client.has_output(self.hosts) {
                    client.signal(Signal::SIGSTOP);
                }
                return true;
            };
            client.reader.take().into_iter().for_each(|reader| reader.join().unwrap());
            let read =
                |kind| fs::read_to_string(output_file(self.hosts, &client.name, kind)).unwrap();
            if !(client.is_released && matches!(client.fault.treatment, Treatment::Ended(_))) {
                finished.push(Finished {
                    name: client.name.clone(),
                    request: client.fault.request,
                    is_poll: client.origin == Origin::Poll,
                    started: client.started,
                    status,
                    stdout: read("out"),
                    stderr: read("log"),
                });
            }
            false
        });
        finished
    }

    fn spawn(&mut self, origin: Origin, fault: ClientFault) {
        self.started_count += 1;
        let name = format!("{:03}-{:?}", self.started_count, fault.request);
        let (run, loud_run) = (self.run.as_str(), self.loud_run.as_str());
        let args: &[&str] = match fault.request {
            Request::Status => &["status", "--json", run],
            Request::Runs => &["runs", "--json"],
            Request::Grid => &["grid", "--json"],
            Request::Results => &["results", run, "--to", &name],
            Request::Logs => &["logs", run],
            Request::LargeLog => &["logs", loud_run],
            Request::HalfOfLargeLog => &["logs", loud_run, "--spec", FIRST_HALF],
            Request::Watch => &["attach", "--json", run],
            Request::Submit => &["run", "--plain", "-f", SHORT_RUN_FILE],
        };
        let host = if fault.treatment == Treatment::SlowLink {
            self.hosts.lab.limit_download(REMOTE_USER, "1mbit");
            REMOTE_USER
        } else {
            USER
        };
        let file = |kind| File::create(output_file(self.hosts, &name, kind)).unwrap();
        let stdout =
            if fault.treatment == Treatment::Unread { Stdio::piped() } else { file("out").into() };
        let started = Instant::now();
        let child =
            self.hosts.client(host, args).stdout(stdout).stderr(file("log")).spawn().unwrap();
        let client =
            Client { name, origin, fault, child, started, is_released: false, reader: None };
        self.running.push(client);
    }
}

impl Client {
    fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.child.id().try_into().unwrap()), signal).unwrap();
    }

    fn is_unread(&self) -> bool {
        self.fault.treatment == Treatment::Unread && !self.is_released
    }

    fn has_output(&self, hosts: &Hosts) -> bool {
        fs::metadata(output_file(hosts, &self.name, "out")).is_ok_and(|file| file.len() > 0)
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn undisturbed(request: Request) -> ClientFault {
    ClientFault { request, treatment: Treatment::Undisturbed }
}

fn output_file(hosts: &Hosts, client: &str, extension: &str) -> PathBuf {
    hosts.scratch.path().join(format!("logs/{client}.{extension}"))
}

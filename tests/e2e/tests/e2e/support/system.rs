//! A running system of services as separate processes, with mutual TLS.

use std::path::Path;
use std::process::Command;

use multibeam_e2e::{Program, ProgramOutput, Results, RunFile, Scratch, wait_for};
use nix::sys::signal::Signal;
use serde_json::Value;

use super::admin;

/// A running system: an aggregator, a coordinator, two workers for cluster a, and one for cluster b.
pub(crate) struct System<'a> {
    scratch: &'a Scratch,
    /// The URLs of the coordinators. At first, the first one is active.
    pub(crate) coordinators: Vec<String>,
    pub(crate) aggregator: String,
    pub(crate) workers: Vec<Program>,
    /// The coordinator processes. A killed one is `None`.
    pub(crate) coordinator_programs: Vec<Option<Program>>,
    pub(crate) aggregator_program: Program,
}

impl<'a> System<'a> {
    pub(crate) fn start(scratch: &'a Scratch) -> Self {
        Self::with_coordinators(scratch, 1)
    }

    /// An aggregator and a coordinator.
    pub(crate) fn without_workers(scratch: &'a Scratch) -> Self {
        Self::servers(scratch, 1)
    }

    pub(crate) fn with_coordinators(scratch: &'a Scratch, count: usize) -> Self {
        Self::with_mapped_urls(scratch, count, |urls| urls)
    }

    /// Starts a system whose workers and users reach the coordinators through the URLs that `map_urls` returns.
    pub(crate) fn with_mapped_urls(
        scratch: &'a Scratch,
        count: usize,
        map_urls: impl FnOnce(Vec<String>) -> Vec<String>,
    ) -> Self {
        let mut system = Self::servers(scratch, count);
        system.coordinators = map_urls(system.coordinators);
        for (cluster, data) in [("a", "a-1"), ("a", "a-2"), ("b", "b-1")] {
            let worker = system.worker(cluster, cluster, data);
            system.workers.push(worker);
        }
        system
    }

    fn servers(scratch: &'a Scratch, count: usize) -> Self {
        scratch.certificates(&[]);
        let (aggregator_program, aggregator) = serve(scratch, "aggregator", &strings(&admin::ARGS));
        let extra_args = strings(&["--aggregator", &aggregator]);
        let mut system = Self {
            scratch,
            coordinators: Vec::new(),
            aggregator,
            workers: Vec::new(),
            coordinator_programs: Vec::new(),
            aggregator_program,
        };
        for _ in 0..count {
            let (program, url) = serve(scratch, "coordinator", &extra_args);
            system.coordinator_programs.push(Some(program));
            system.coordinators.push(url);
            // The first one is active now, so the next one will be on standby.
            let _ = system.run(&["runs"]).expect(0);
        }
        system
    }

    /// The coordinator with this number.
    pub(crate) fn coordinator(&self, number: usize) -> &Program {
        self.coordinator_programs[number].as_ref().unwrap()
    }

    /// Kills a coordinator.
    pub(crate) fn kill_coordinator(&mut self, number: usize) {
        let old = self.coordinator_programs[number].take().unwrap();
        old.signal(Signal::SIGKILL);
        let _ = old.wait();
    }

    /// Kills the coordinator. Another one takes over at once.
    pub(crate) fn replace_coordinator(&mut self) {
        self.kill_coordinator(0);
        self.restart_coordinator();
    }

    /// Starts a coordinator in place of the killed one.
    pub(crate) fn restart_coordinator(&mut self) {
        let address = self.coordinators[0].trim_start_matches("https://").to_owned();
        let extra_args = ["--aggregator", &self.aggregator, "--listen", &address, "--take-over"];
        self.coordinator_programs[0] =
            Some(serve(self.scratch, "coordinator", &strings(&extra_args)).0);
    }

    /// Starts another coordinator with these flags, and waits until it has taken over. It becomes number 0.
    pub(crate) fn add_active_coordinator(&mut self, flags: &[String]) {
        let flags = [flags, &strings(&["--take-over"])].concat();
        let (program, url) = serve(self.scratch, "coordinator", &flags);
        program.wait_for_text("became the active coordinator");
        self.coordinator_programs.insert(0, Some(program));
        self.coordinators.insert(0, url);
    }

    /// Kills the aggregator, and starts it again with the ledger in this directory.
    pub(crate) fn replace_aggregator(&mut self, data: &str, meanwhile: impl FnOnce()) {
        self.aggregator_program.signal(Signal::SIGKILL);
        wait_for("the end of the aggregator", || self.aggregator_program.has_ended().then_some(()));
        meanwhile();
        let extra_args =
            ["--listen", self.aggregator.trim_start_matches("https://"), "--data", data];
        self.aggregator_program = serve(self.scratch, "aggregator", &strings(&extra_args)).0;
    }

    /// Copies the running aggregator's directory, as a snapshot of its disk would.
    pub(crate) fn copy_disk(&self, from: &str, to: &str) {
        self.aggregator_program.signal(Signal::SIGSTOP);
        let threads = format!("/proc/{}/task", self.aggregator_program.pid());
        wait_for("the aggregator to stop", || {
            let mut states = std::fs::read_dir(&threads)
                .unwrap()
                .map(|thread| std::fs::read_to_string(thread.unwrap().path().join("status")));
            states
                .all(|status| status.is_ok_and(|status| status.contains("(stopped)")))
                .then_some(())
        });
        let copied =
            Command::new("cp").args(["-a", from, to]).current_dir(self.scratch.path()).status();
        assert!(copied.unwrap().success());
        self.aggregator_program.signal(Signal::SIGCONT);
    }

    /// Runs a subcommand of `aggregator` at the running one.
    pub(crate) fn operate(&self, args: &[&str]) -> ProgramOutput {
        let args = [&["aggregator"], args, &["--aggregator", &self.aggregator]].concat();
        self.scratch.run([strings(&args), certificate_args("aggregator-one")].concat())
    }

    /// Waits until the ledger says that a run has ended, and returns its entry in the list of runs.
    pub(crate) fn wait_until_listed_as_ended(&self, run: &str) -> Value {
        wait_for("the end of the run", || {
            std::thread::sleep(std::time::Duration::from_millis(500));
            let runs: Vec<Value> =
                serde_json::from_str(&self.run(&["runs", "--json"]).stdout).ok()?;
            runs.into_iter().find(|entry| entry["run"] == run && entry["state"] == "ended")
        })
    }

    /// Starts a worker for `cluster` with the certificate of the cluster `holder`, which may differ.
    pub(crate) fn worker(&self, cluster: &str, holder: &str, data: &str) -> Program {
        self.worker_with(cluster, holder, data, &[])
    }

    pub(crate) fn worker_with(
        &self,
        cluster: &str,
        holder: &str,
        data: &str,
        extra_args: &[&str],
    ) -> Program {
        Program::start(self.worker_command(cluster, holder, data, extra_args))
    }

    /// The command of a worker. A flag in `extra_args` replaces its default.
    pub(crate) fn worker_command(
        &self,
        cluster: &str,
        holder: &str,
        data: &str,
        extra_args: &[&str],
    ) -> Command {
        let mut args = strings(&["worker", "--cluster", cluster, "--data", data]);
        args.extend(strings(extra_args));
        let coordinators = self.coordinators.iter().map(|url| ["--coordinator", url]);
        let defaults = [["--processes", "2"], ["--aggregator", &self.aggregator], admin::ARGS];
        for flag in coordinators.chain(defaults).filter(|flag| !extra_args.contains(&flag[0])) {
            args.extend(strings(&flag));
        }
        args.extend(certificate_args(&format!("worker-{holder}")));
        self.scratch.multibeam(args)
    }

    /// The arguments for a user's command with this system.
    pub(crate) fn user_args(&self, args: &[&str]) -> Vec<String> {
        self.args_as("user-me", args)
    }

    pub(crate) fn args_as(&self, holder: &str, args: &[&str]) -> Vec<String> {
        let mut args = strings(args);
        args.extend(strings(&["--endpoint", &self.coordinators.join(",")]));
        args.extend(certificate_args(holder));
        args
    }

    pub(crate) fn run(&self, args: &[&str]) -> ProgramOutput {
        self.scratch.run(self.user_args(args))
    }

    /// Submits a run, and returns its id.
    pub(crate) fn submit(&self, file: RunFile) -> String {
        let path = self.scratch.run_file("run.yaml", file);
        let submitted = self.run(&["run", "--detach", "-f", path.to_str().unwrap()]).expect(0);
        submitted.stdout.trim().to_owned()
    }

    pub(crate) fn status(&self, run: &str) -> Value {
        let output = self.run(&["status", "--json", run]).expect(0);
        serde_json::from_str(&output.stdout).unwrap()
    }

    /// Waits for the end of a run, and downloads its results.
    pub(crate) fn finish(&self, run: &str, code: i32) -> Results {
        let _ = self.run(&["attach", "--plain", run]).expect(code);
        let to = self.scratch.path().join("fetched").join(run);
        let _ = self.run(&["results", run, "--to", to.to_str().unwrap()]);
        Results::at(to)
    }
}

/// Starts a service, and returns its process and URL. It listens on any free port unless `extra_args` has an address.
pub(crate) fn serve(scratch: &Scratch, role: &str, extra_args: &[String]) -> (Program, String) {
    let file = format!("{role}.address");
    let mut args = strings(&[role, "--address-file", &file]);
    if !extra_args.iter().any(|arg| arg == "--listen") {
        args.extend(strings(&["--listen", "127.0.0.1:0"]));
    }
    args.extend_from_slice(extra_args);
    if !extra_args.iter().any(|arg| arg == "--cert") {
        args.extend(certificate_args(&format!("{role}-one")));
    }
    let path = scratch.path().join(&file);
    // There may be an old file of an earlier service.
    let _ = std::fs::remove_file(&path);
    let service = scratch.start(args);
    let url = wait_for("a service", || read_url(&path));
    (service, url)
}

pub(crate) fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

pub(crate) fn certificate_args(holder: &str) -> Vec<String> {
    let (cert, key) = (format!("pki/{holder}.pem"), format!("pki/{holder}.key"));
    strings(&["--ca", "pki/ca.pem", "--cert", &cert, "--key", &key])
}

fn read_url(file: &Path) -> Option<String> {
    let address = std::fs::read_to_string(file).ok()?;
    Some(format!("https://{}", address.trim()))
}

/// The id with which a worker has started, from its log.
pub(crate) fn first_id(worker: &Program) -> String {
    wait_for("the id of a worker", || {
        Some(worker.stderr().split_once("worker starting worker=")?.1.split_once(' ')?.0.to_owned())
    })
}

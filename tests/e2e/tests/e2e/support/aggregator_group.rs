//! A running system with three aggregators. Each service is a separate process, and uses mutual TLS.

use std::path::PathBuf;

use multibeam_e2e::{Program, ProgramOutput, RunFile, Scratch, loopback, wait_for};
use nix::sys::signal::Signal;
use serde_json::Value;

/// The clusters. Each has one worker with two processes.
pub(crate) const CLUSTERS: [&str; 2] = ["a", "b"];

/// A running system with three aggregators.
pub(crate) struct System {
    pub(crate) scratch: Scratch,
    /// The URLs of the aggregators, and one for a fourth.
    pub(crate) urls: Vec<String>,
    /// The aggregator processes. A killed or stopped one is `None`.
    pub(crate) aggregators: Vec<Option<Program>>,
    coordinator: String,
    _coordinator: Program,
    /// The workers, in the order of [`CLUSTERS`].
    pub(crate) workers: Vec<Program>,
}

impl System {
    /// Starts everything.
    pub(crate) fn start() -> Self {
        Self::start_in(Scratch::new())
    }

    /// Starts all services in `scratch`, which may already contain the aggregators' data directories.
    pub(crate) fn start_in(scratch: Scratch) -> Self {
        Self::start_with(scratch, "aggregator-one")
    }

    /// Starts everything, but the certificate of member 1 lacks its host name.
    pub(crate) fn with_bad_certificate(scratch: Scratch) -> Self {
        Self::start_with(scratch, "aggregator-misnamed")
    }

    /// `first_holder` names the certificate of member 1.
    fn start_with(scratch: Scratch, first_holder: &str) -> Self {
        let host = loopback();
        scratch.certificates(&["--host", &host]);
        let misnamed = ["pki", "issue", "aggregator", "--name", "misnamed", "--host", "other.test"];
        let _ = scratch.run(misnamed).expect(0);
        let urls: Vec<String> = (1..=4).map(|node| format!("https://{host}:740{node}")).collect();
        let initial_members = (1..=3).map(|node| {
            let holder = if node == 1 { first_holder } else { "aggregator-one" };
            let args = initial_member_args(&urls, node, &data_dir_name(node));
            Some(scratch.start(args.iter().map(|arg| arg.replace("aggregator-one", holder))))
        });
        let aggregators = initial_members.collect();
        let url = format!("https://{host}:7400");
        let mut args = strings(&["coordinator", "--listen", without_scheme(&url)]);
        args.extend(flags("--aggregator", &urls[..3]));
        args.extend(certificate_args("coordinator-one"));
        let coordinator = scratch.start(args);
        // Until it listens, `run` would say that there is no coordinator.
        wait_for("the coordinator", || {
            coordinator.stderr().contains("coordinator ready").then_some(())
        });
        let workers = CLUSTERS.map(|cluster| {
            let mut args = strings(&["worker", "--cluster", cluster, "--processes", "2"]);
            args.extend(strings(&["--coordinator", &url]));
            args.extend(flags("--aggregator", &urls[..3]));
            args.extend(certificate_args(&format!("worker-{cluster}")));
            scratch.start(args)
        });
        let workers = workers.into();
        Self { scratch, urls, aggregators, coordinator: url, _coordinator: coordinator, workers }
    }

    /// Starts an initial member, with its old data if there is any.
    pub(crate) fn start_aggregator(&mut self, node: usize) {
        self.start_aggregator_on(node, &data_dir_name(node));
    }

    /// Starts an initial member with another directory.
    pub(crate) fn start_aggregator_on(&mut self, node: usize, data: &str) {
        self.aggregators[node - 1] =
            Some(self.scratch.start(initial_member_args(&self.urls, node, data)));
    }

    /// The arguments for an aggregator, without the membership flags.
    pub(crate) fn aggregator_args(&self, node: usize) -> Vec<String> {
        member_args(&self.urls, node, &data_dir_name(node))
    }

    /// The directory of a member.
    pub(crate) fn directory(&self, node: usize) -> PathBuf {
        self.scratch.path().join(data_dir_name(node))
    }

    /// The flags with the URLs of all initial members.
    pub(crate) fn aggregator_flags(&self) -> Vec<String> {
        flags("--aggregator", &self.urls[..3])
    }

    /// Stops a member, which has to shut down cleanly.
    pub(crate) fn stop(&mut self, node: usize) {
        let program = self.aggregators[node - 1].take().unwrap();
        program.signal(Signal::SIGTERM);
        let _ = program.wait().expect(0);
    }

    /// Kills a member.
    pub(crate) fn kill(&mut self, node: usize) {
        let program = self.aggregators[node - 1].take().unwrap();
        program.signal(Signal::SIGKILL);
        let _ = program.wait();
    }

    /// The members, according to the leader.
    pub(crate) fn members(&self) -> Option<Vec<Value>> {
        let mut args = strings(&["aggregator", "list", "--json"]);
        args.extend(self.aggregator_flags());
        args.extend(certificate_args("user-me"));
        let output = self.scratch.run(args);
        let list: Value = serde_json::from_str(&output.stdout).ok()?;
        // Without a leader, this would only be what a member remembers.
        if list["stale"] == true {
            return None;
        }
        Some(list["members"].as_array()?.clone())
    }

    /// Waits until there is a leader.
    pub(crate) fn leader(&self) -> usize {
        wait_for("a leader", || {
            let members = self.members()?;
            let leader = members.iter().find(|member| member["leads"] == true)?;
            Some(usize::try_from(leader["node"].as_u64()?).unwrap())
        })
    }

    /// Runs a command with an aggregator's certificate, expects the exit status `code`, and returns the output.
    pub(crate) fn operate(&self, args: &[&str], code: i32) -> String {
        let mut args = strings(args);
        args.extend(self.aggregator_flags());
        args.extend(certificate_args("aggregator-one"));
        let output = self.scratch.run(args).expect(code);
        output.stdout + &output.stderr
    }

    /// The arguments for a user's command.
    pub(crate) fn user_args(&self, args: &[&str]) -> Vec<String> {
        let mut args = strings(args);
        args.extend(strings(&["--endpoint", &self.coordinator]));
        args.extend(certificate_args("user-me"));
        args
    }

    /// Runs a user's command to its end.
    pub(crate) fn run(&self, args: &[&str]) -> ProgramOutput {
        self.scratch.run(self.user_args(args))
    }

    /// Starts a run and follows it.
    pub(crate) fn start_run(&self, file: RunFile) -> Program {
        let path = self.scratch.run_file("run.yaml", file);
        self.scratch.start(self.user_args(&["run", "--plain", "-f", path.to_str().unwrap()]))
    }

    /// Waits until this many specs have ended on each cluster.
    pub(crate) fn wait_for_specs(&self, count: usize) {
        wait_for("specs to run", || {
            CLUSTERS.iter().all(|c| self.scratch.trace(c).len() >= count).then_some(())
        });
    }
}

/// The data directory of an initial member, relative to the scratch directory.
pub(crate) fn data_dir_name(node: usize) -> String {
    format!("ledger-{node}")
}

fn member_args(urls: &[String], node: usize, data: &str) -> Vec<String> {
    let (number, listen) = (node.to_string(), without_scheme(&urls[node - 1]));
    let mut args = strings(&["aggregator", "--node", &number, "--data", data, "--listen", listen]);
    args.extend(certificate_args("aggregator-one"));
    args
}

fn initial_member_args(urls: &[String], node: usize, data: &str) -> Vec<String> {
    let mut args = member_args(urls, node, data);
    for (member, url) in (1..=3).zip(urls) {
        args.extend(strings(&["--member", &format!("{member}={url}")]));
    }
    args
}

fn flags(name: &str, values: &[String]) -> Vec<String> {
    values.iter().flat_map(|value| strings(&[name, value])).collect()
}

fn without_scheme(url: &str) -> &str {
    url.trim_start_matches("https://")
}

pub(crate) fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

pub(crate) fn certificate_args(holder: &str) -> Vec<String> {
    let (cert, key) = (format!("pki/{holder}.pem"), format!("pki/{holder}.key"));
    strings(&["--ca", "pki/ca.pem", "--cert", &cert, "--key", &key])
}

//! Aggregators, coordinators, workers, and a user, each on a separate host, with mutual TLS.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_e2e::{Program, ProgramOutput, Results, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::fault::Fault;
use super::fault_free::{CLUSTERS, Suite};
use super::hosts::{AGGREGATORS, BECAME_ACTIVE, COORDINATORS, Hosts, USER, WORKERS};
use crate::support::system::first_id;

/// What a coordinator logs when it goes on standby.
pub(crate) const ON_STANDBY: &str = "on standby";
/// What a worker logs when it has no coordinator.
const NO_COORDINATOR: &str = "no coordinator, trying again";

/// A run in progress.
pub(crate) struct Run {
    suite: Suite,
    name: String,
}

/// A running system.
pub(crate) struct System {
    programs: BTreeMap<&'static str, Program>,
    /// The ids of workers that were killed.
    dead_workers: Vec<String>,
    hosts: Hosts,
}

impl System {
    /// Starts everything; `None` if networks cannot be created here.
    pub(crate) fn start() -> Option<Self> {
        let hosts = Hosts::new()?;
        let mut this = Self { programs: BTreeMap::new(), dead_workers: Vec::new(), hosts };
        for host in AGGREGATORS.into_iter().chain(COORDINATORS).chain(WORKERS) {
            this.start_on(host);
            if host == COORDINATORS[0] {
                this.wait_for_log(host, BECAME_ACTIVE);
            }
        }
        Some(this)
    }

    /// Starts the service of a host, with its old data if there is any.
    pub(crate) fn start_on(&mut self, host: &'static str) {
        let program = Program::start(self.hosts.lab.on_host(host, &self.hosts.service(host, 1)));
        assert!(self.programs.insert(host, program).is_none(), "{host} has a program already");
    }

    /// Sends a signal to the service of a host.
    pub(crate) fn signal(&self, host: &str, signal: Signal) {
        self.programs[host].signal(signal);
    }

    /// Kills everything on a host like a power failure: no connection is closed.
    pub(crate) fn crash(&mut self, host: &'static str) {
        self.hosts.lab.set_faults(&[Fault::Isolated(host)]);
        self.kill(host);
    }

    /// Kills everything on a host. The kernel closes its connections.
    pub(crate) fn kill(&mut self, host: &'static str) {
        self.hosts.lab.kill_all(host);
        let program = self.programs.remove(host).unwrap();
        if WORKERS.contains(&host) {
            self.dead_workers.push(first_id(&program));
        }
        let _ = program.wait();
    }

    /// Sets exactly these faults in the network.
    pub(crate) fn set_faults(&self, faults: &[Fault<'_>]) {
        self.hosts.lab.set_faults(faults);
    }

    /// Starts a run of a suite in which workers have this lease, and waits until all workers take part.
    pub(crate) fn submit(&self, suite: Suite, lease: &str) -> Run {
        let file = suite.run_file(true);
        let limits = json!({"grace": "2s", "lease": lease, "heartbeat": "1s"});
        let path = self.hosts.scratch.run_file("run.yaml", file.set(&["limits"], limits));
        let submit = self.user(&["run", "--detach", "-f", path.to_str().unwrap()]).expect(0);
        let run = Run { suite, name: submit.stdout.trim().to_owned() };
        // Serial specs only need one process per cluster.
        if suite != Suite::Serial {
            self.wait_for_lines("node", &BTreeMap::new(), 1);
        }
        run
    }

    /// Waits until a suite process of every worker has completed three more specs. The third one only starts when the
    /// report of the first is durable.
    pub(crate) fn wait_for_specs(&self) {
        self.wait_for_lines("end", &self.lines("end"), 3);
    }

    /// Waits until this many Serial specs have ended on a cluster, and returns the host that runs them.
    pub(crate) fn wait_for_serial_specs(&self, cluster: &str, count: usize) -> &'static str {
        wait_for(&format!("{count} Serial specs on {cluster}"), || {
            let lines = self.hosts.scratch.trace(cluster);
            let ended = lines.iter().filter(|line| line.event == "end" && line.serial);
            let pid = ended.clone().nth(count - 1)?.pid;
            WORKERS.into_iter().find(|host| self.hosts.lab.processes(host).contains(&pid))
        })
    }

    /// Waits until the active coordinator has given a worker up. From then on, its attempts may be lost, like
    /// those of killed workers.
    pub(crate) fn wait_until_given_up(&mut self, host: &str) {
        let id = first_id(&self.programs[host]);
        wait_for(&format!("the loss of {host}"), || {
            let stderr = self.programs[COORDINATORS[0]].stderr();
            let mut lines = stderr.lines().filter(|line| line.contains("worker lost"));
            lines.any(|line| line.contains(&id)).then_some(())
        });
        self.dead_workers.push(id);
    }

    /// How many events of a kind are in the trace, by suite process.
    fn lines(&self, event: &str) -> BTreeMap<i32, usize> {
        let lines = CLUSTERS.iter().flat_map(|cluster| self.hosts.scratch.trace(cluster));
        let mut counts = BTreeMap::new();
        for line in lines.filter(|line| line.event == event) {
            *counts.entry(line.pid).or_default() += 1;
        }
        counts
    }

    /// Waits until every worker has a suite process with this many more events.
    fn wait_for_lines(&self, event: &str, before: &BTreeMap<i32, usize>, more: usize) {
        let mut pids_by_host: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
        wait_for(&format!("{more} times {event:?} of every worker"), || {
            for host in WORKERS.iter().filter(|host| self.programs.contains_key(**host)) {
                pids_by_host.entry(host).or_default().extend(self.hosts.lab.processes(host));
            }
            let now = self.lines(event);
            let has_progressed = |pid: &i32| {
                let [then, now] =
                    [before, &now].map(|counts| counts.get(pid).copied().unwrap_or(0));
                now >= then + more
            };
            pids_by_host.values().all(|pids| pids.iter().any(has_progressed)).then_some(())
        });
    }

    /// The members, according to one of these aggregators.
    fn members(&self, hosts: &[&str]) -> Option<Vec<Value>> {
        let mut command = self.hosts.command(USER, &["aggregator", "list", "--json"]);
        command.args(self.hosts.flags("--aggregator", hosts));
        let output = Program::start(self.hosts.lab.on_host(USER, &command)).wait();
        let list: Value = serde_json::from_str(&output.stdout).ok()?;
        Some(list["members"].as_array()?.clone())
    }

    /// Waits until one of these aggregators is the leader.
    pub(crate) fn leader(&self, among: &[&'static str]) -> &'static str {
        wait_for("a leader", || {
            let members = self.members(among)?;
            let leader = members.iter().find(|member| member["leads"] == true)?;
            let index = usize::try_from(leader["node"].as_u64()?).unwrap() - 1;
            Some(AGGREGATORS[index]).filter(|leader| among.contains(leader))
        })
    }

    /// Waits until all aggregators are alive.
    pub(crate) fn wait_for_all_aggregators(&self) {
        wait_for("all aggregators", || {
            let members = self.members(&AGGREGATORS)?;
            members.iter().all(|member| member["alive"] == true).then_some(())
        });
    }

    /// Waits until the service of a host has logged a text.
    pub(crate) fn wait_for_log(&self, host: &str, text: &str) {
        wait_for(&format!("{text:?} from {host}"), || {
            self.programs[host].stderr().contains(text).then_some(())
        });
    }

    /// How often each worker has logged that it has no coordinator.
    pub(crate) fn reconnect_counts(&self) -> Vec<usize> {
        let count_on = |host| self.programs[host].stderr().matches(NO_COORDINATOR).count();
        WORKERS.into_iter().map(count_on).collect()
    }

    /// Waits until each worker has logged [`NO_COORDINATOR`] more often than in `before`.
    pub(crate) fn wait_for_reconnect_attempts(&self, before: &[usize]) {
        wait_for("workers to miss their coordinator", || {
            self.reconnect_counts().iter().zip(before).all(|(now, then)| now > then).then_some(())
        });
    }

    /// Runs a user's command with the coordinators.
    fn user(&self, args: &[&str]) -> ProgramOutput {
        Program::start(self.hosts.client(USER, args)).wait()
    }

    /// Waits for the end of a run, and checks that the results are the same as without faults.
    pub(crate) fn finish(&self, run: &Run) {
        let Run { suite, name } = run;
        // A command that follows a run may lose the coordinator, but the run continues.
        let _ = wait_for("the end of the run", || {
            let output = self.user(&["attach", "--plain", name]);
            (output.code() != 4).then_some(output)
        })
        .expect(suite.code());
        let to = self.hosts.scratch.path().join("fetched");
        let _ = self.user(&["results", name, "--to", to.to_str().unwrap()]).expect(0);
        suite.assert_same_as_fault_free(&self.hosts.scratch, &Results::at(to), &self.dead_workers);
    }
}

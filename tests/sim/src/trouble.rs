//! Injects faults into the simulated world. At the end, all faults are repaired.

mod plans;

use std::time::Duration;

use multibeam_model::ClusterId;
use multibeam_model::outcome::ProcessEnd;

use crate::world::{Event, Host, World, note};

/// A fault, or its end.
#[derive(Clone, Debug)]
pub(crate) enum FaultEvent {
    CrashNode(usize),
    CrashLeader(Duration),
    StartNode(usize),
    Pause(Host, Duration),
    PauseActive(Duration),
    /// Suspends the hosts of the active coordinator and of the leader.
    PauseBoth(Duration),
    Resume(Host),
    SlowDisk(usize, bool),
    FullDisk(usize, bool),
    /// Cuts links for a while.
    Cut(Vec<(Host, Host)>, Duration),
    Mend(u64),
    /// Cuts the active coordinator off from the nodes or from its workers.
    CutActive {
        from_nodes: bool,
        time: Duration,
    },
    /// Cuts the leader off from the other nodes.
    CutLeader(Duration),
    /// Suspends a worker while an acknowledgement arrives, and cuts it off when it wakes up.
    Nap {
        worker: usize,
        asleep: Duration,
        apart: Duration,
    },
    /// Cuts a worker off from the coordinators for longer than its lease. Its reports still reach the ledger.
    CutFromCoordinators(usize, Duration),
    SlowNet(bool),
    /// All streams of workers break at once.
    ResetStreams,
    CrashCoordinator(usize),
    CrashActive(Duration),
    StartCoordinator(usize),
    KillWorker(usize),
    StopWorker(usize),
    StartWorker(usize),
    KillSuite(usize),
    Unready(u32, bool),
    /// An operator forces a takeover by a standby.
    TakeOver(usize),
    Cancel(bool),
    Heal,
}

impl World {
    pub(crate) fn trouble(&mut self, trouble: FaultEvent) {
        if self.healed
            && !matches!(trouble, FaultEvent::StartWorker(_) | FaultEvent::Unready(_, false))
        {
            return;
        }
        note!(self, "! {trouble:?}");
        match trouble {
            FaultEvent::CrashNode(n) => self.crash_node(n),
            FaultEvent::CrashLeader(time) => {
                if let Some(n) = (0..self.nodes.len()).find(|n| self.nodes[*n].led) {
                    self.seen.count("leader crashed");
                    self.crash_node(n);
                    self.at(time, Event::Trouble(FaultEvent::StartNode(n)));
                }
            }
            FaultEvent::StartNode(n) => self.start_node(n),
            FaultEvent::Pause(host, time) => {
                self.seen.count(match self.name(host).as_bytes()[0] {
                    b'n' => "node paused",
                    b'c' => "coordinator paused",
                    _ => "worker paused",
                });
                self.pause(host);
                self.at(time, Event::Trouble(FaultEvent::Resume(host)));
            }
            FaultEvent::PauseActive(time) => {
                if let Some(n) = self.acting() {
                    self.seen.count("active coordinator paused");
                    let host = self.coordinator_host(n);
                    self.pause(host);
                    self.at(time, Event::Trouble(FaultEvent::Resume(host)));
                }
            }
            FaultEvent::PauseBoth(time) => {
                let leader = (0..self.nodes.len()).find(|n| self.nodes[*n].led);
                let active = self.acting().map(|n| self.coordinator_host(n));
                if let (Some(leader), Some(active)) = (leader, active) {
                    self.seen.count("leader and active coordinator paused");
                    for host in [leader, active] {
                        self.pause(host);
                        self.machines[host].asleep = true;
                        self.at(time, Event::Trouble(FaultEvent::Resume(host)));
                    }
                }
            }
            FaultEvent::Resume(host) => self.resume(host),
            FaultEvent::SlowDisk(n, slow) => {
                self.seen.count("slow disk");
                self.nodes[n].slow = slow;
            }
            FaultEvent::FullDisk(n, full) => {
                self.nodes[n].full = full;
                if full && self.rng.chance(50) && self.machines[n].up {
                    // The node notices that its disk is nearly full, and gives up its leadership.
                    self.tell_node(n, multibeam_ledger::node::io::Input::Abdicate);
                }
                if !full {
                    self.start_node(n);
                }
            }
            FaultEvent::Cut(links, time) => {
                self.seen.count("partition");
                let id = self.net.cut(links);
                self.at(time, Event::Trouble(FaultEvent::Mend(id)));
            }
            FaultEvent::Mend(id) => self.net.mend(id),
            FaultEvent::CutActive { from_nodes, time } => self.cut_active(from_nodes, time),
            FaultEvent::CutLeader(time) => {
                if let Some(n) = (0..self.nodes.len()).find(|n| self.nodes[*n].led) {
                    self.seen.count("leader cut off");
                    let id = self.net.cut(self.alone(n, self.setting.nodes));
                    self.at(time, Event::Trouble(FaultEvent::Mend(id)));
                }
            }
            FaultEvent::Nap { worker, asleep, apart } => {
                self.workers[worker].nap = Some((asleep, apart));
            }
            FaultEvent::CutFromCoordinators(n, time) => {
                self.seen.count("worker cut off from coordinators");
                let host = self.worker_host(n);
                let others = (0..self.setting.coordinators).map(|c| self.coordinator_host(c));
                let links = others.flat_map(|other| [(host, other), (other, host)]).collect();
                let id = self.net.cut(links);
                self.at(time, Event::Trouble(FaultEvent::Mend(id)));
            }
            FaultEvent::SlowNet(slow) => {
                self.seen.count("slow network");
                self.net.slowest = if slow { 3_000_000 } else { self.setting.slowest };
            }
            FaultEvent::ResetStreams => {
                self.seen.count("streams reset");
                self.reset_streams();
            }
            FaultEvent::CrashCoordinator(n) => self.crash_coordinator(n),
            FaultEvent::CrashActive(time) => {
                if let Some(n) = self.acting() {
                    self.crash_coordinator(n);
                    self.at(time, Event::Trouble(FaultEvent::StartCoordinator(n)));
                }
            }
            FaultEvent::StartCoordinator(n) => self.start_coordinator(n),
            FaultEvent::KillWorker(n) => self.kill_worker(n),
            FaultEvent::StopWorker(n) => self.stop_worker(n),
            FaultEvent::StartWorker(n) => self.start_worker(n),
            FaultEvent::KillSuite(n) => {
                let host = self.worker_host(n);
                let processes = self.suites_of(host);
                if !processes.is_empty() {
                    self.seen.count("suite process killed");
                    let process = processes[self.rng.below(processes.len())];
                    self.kill(host, process, ProcessEnd::Signal(9), 5);
                }
            }
            FaultEvent::Unready(cluster, unready) => self.set_unready(cluster, unready),
            FaultEvent::TakeOver(n) => {
                if self.machines[self.coordinator_host(n)].up {
                    self.seen.count("takeover by an operator");
                    self.claim(n, true);
                }
            }
            FaultEvent::Cancel(force) => {
                if let Some(n) = self.acting() {
                    self.cancel(n, force);
                }
            }
            FaultEvent::Heal => self.heal(),
        }
    }

    /// Cuts the active coordinator off.
    fn cut_active(&mut self, from_nodes: bool, time: Duration) {
        let Some(n) = self.acting() else { return };
        let host = self.coordinator_host(n);
        self.seen.count("active coordinator cut off");
        let nodes = self.setting.nodes;
        let others: Vec<Host> = if from_nodes {
            (0..nodes).collect()
        } else {
            (self.worker_host(0)..self.machines.len()).collect()
        };
        // Sometimes a node is on the same side of the partition, perhaps the leader.
        let ally = self.rng.below(nodes * 2);
        let mut links: Vec<(Host, Host)> = others
            .iter()
            .filter(|other| !from_nodes || **other != ally)
            .flat_map(|other| [(host, *other), (*other, host)])
            .collect();
        if from_nodes && ally < nodes {
            links.extend(self.alone(ally, nodes));
        }
        let id = self.net.cut(links);
        self.at(time, Event::Trouble(FaultEvent::Mend(id)));
    }

    /// Suspends a worker that has just sent a heartbeat.
    pub(crate) fn nap(&mut self, host: Host, asleep: Duration, apart: Duration) {
        self.seen.count("worker asleep during an acknowledgement");
        self.pause(host);
        self.at(asleep, Event::Trouble(FaultEvent::Resume(host)));
        let alone = self.alone(host, self.setting.nodes + self.setting.coordinators);
        self.at(Duration::from_millis(900), Event::Trouble(FaultEvent::Cut(alone, apart)));
    }

    fn set_unready(&mut self, cluster: u32, unready: bool) {
        let place = cluster as usize;
        if self.unready[place] == unready {
            return;
        }
        self.seen.count(if unready { "cluster not ready" } else { "cluster ready again" });
        self.unready[place] = unready;
        for n in 0..self.workers.len() {
            if self.workers[n].seat.cluster == cluster {
                let host = self.worker_host(n);
                self.ready(host, !unready);
            }
        }
        if !unready {
            self.let_go(ClusterId(cluster));
        }
    }

    fn heal(&mut self) {
        self.healed = true;
        self.net.mend_all();
        self.net.slowest = self.setting.slowest;
        self.net.loss = 0;
        self.net.double = 0;
        for host in 0..self.machines.len() {
            self.resume(host);
        }
        for n in 0..self.nodes.len() {
            self.nodes[n].full = false;
            self.nodes[n].slow = false;
            self.start_node(n);
        }
        for n in 0..self.coordinators.len() {
            self.start_coordinator(n);
        }
        for n in 0..self.workers.len() {
            self.start_worker(n);
        }
        for cluster in 0..self.unready.len() {
            self.set_unready(u32::try_from(cluster).unwrap_or(0), false);
        }
    }
}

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
    HealPartition(u64),
    /// Cuts the active coordinator off from the nodes or from its workers.
    CutActive {
        from_nodes: bool,
        time: Duration,
    },
    /// Cuts the leader off from the other nodes.
    CutLeader(Duration),
    /// Suspends a worker while an acknowledgement arrives, and cuts it off when it wakes up.
    SuspendWorker {
        worker: usize,
        suspended_for: Duration,
        isolated_for: Duration,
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
    pub(crate) fn inject(&mut self, event: FaultEvent) {
        if self.healed
            && !matches!(event, FaultEvent::StartWorker(_) | FaultEvent::Unready(_, false))
        {
            return;
        }
        note!(self, "! {event:?}");
        match event {
            FaultEvent::CrashNode(n) => self.crash_node(n),
            FaultEvent::CrashLeader(time) => {
                if let Some(n) = (0..self.nodes.len()).find(|n| self.nodes[*n].was_leader) {
                    self.counts.count("leader crashed");
                    self.crash_node(n);
                    self.at(time, Event::Fault(FaultEvent::StartNode(n)));
                }
            }
            FaultEvent::StartNode(n) => self.start_node(n),
            FaultEvent::Pause(host, time) => {
                self.counts.count(match self.name(host).as_bytes()[0] {
                    b'n' => "node paused",
                    b'c' => "coordinator paused",
                    _ => "worker paused",
                });
                self.pause(host);
                self.at(time, Event::Fault(FaultEvent::Resume(host)));
            }
            FaultEvent::PauseActive(time) => {
                if let Some(n) = self.newest_active_coordinator() {
                    self.counts.count("active coordinator paused");
                    let host = self.coordinator_host(n);
                    self.pause(host);
                    self.at(time, Event::Fault(FaultEvent::Resume(host)));
                }
            }
            FaultEvent::PauseBoth(time) => {
                let leader = (0..self.nodes.len()).find(|n| self.nodes[*n].was_leader);
                let active = self.newest_active_coordinator().map(|n| self.coordinator_host(n));
                if let (Some(leader), Some(active)) = (leader, active) {
                    self.counts.count("leader and active coordinator paused");
                    for host in [leader, active] {
                        self.pause(host);
                        self.machines[host].asleep = true;
                        self.at(time, Event::Fault(FaultEvent::Resume(host)));
                    }
                }
            }
            FaultEvent::Resume(host) => self.resume(host),
            FaultEvent::SlowDisk(n, slow) => {
                self.counts.count("slow disk");
                self.nodes[n].disk_slow = slow;
            }
            FaultEvent::FullDisk(n, full) => {
                self.nodes[n].disk_full = full;
                if full && self.rng.chance(50) && self.machines[n].up {
                    // The node notices that its disk is nearly full, and gives up its leadership.
                    self.input_to_node(n, multibeam_ledger::node::io::Input::Abdicate);
                }
                if !full {
                    self.start_node(n);
                }
            }
            FaultEvent::Cut(links, time) => {
                self.counts.count("partition");
                let id = self.net.cut(links);
                self.at(time, Event::Fault(FaultEvent::HealPartition(id)));
            }
            FaultEvent::HealPartition(id) => self.net.heal(id),
            FaultEvent::CutActive { from_nodes, time } => self.cut_active(from_nodes, time),
            FaultEvent::CutLeader(time) => {
                if let Some(n) = (0..self.nodes.len()).find(|n| self.nodes[*n].was_leader) {
                    self.counts.count("leader cut off");
                    let id = self.net.cut(self.links_of(n, self.setting.nodes));
                    self.at(time, Event::Fault(FaultEvent::HealPartition(id)));
                }
            }
            FaultEvent::SuspendWorker { worker, suspended_for, isolated_for } => {
                self.workers[worker].planned_suspension = Some((suspended_for, isolated_for));
            }
            FaultEvent::CutFromCoordinators(n, time) => {
                self.counts.count("worker cut off from coordinators");
                let host = self.worker_host(n);
                let others = (0..self.setting.coordinators).map(|c| self.coordinator_host(c));
                let links = others.flat_map(|other| [(host, other), (other, host)]).collect();
                let id = self.net.cut(links);
                self.at(time, Event::Fault(FaultEvent::HealPartition(id)));
            }
            FaultEvent::SlowNet(slow) => {
                self.counts.count("slow network");
                self.net.max_latency = if slow { 3_000_000 } else { self.setting.max_latency };
            }
            FaultEvent::ResetStreams => {
                self.counts.count("streams reset");
                self.reset_streams();
            }
            FaultEvent::CrashCoordinator(n) => self.crash_coordinator(n),
            FaultEvent::CrashActive(time) => {
                if let Some(n) = self.newest_active_coordinator() {
                    self.crash_coordinator(n);
                    self.at(time, Event::Fault(FaultEvent::StartCoordinator(n)));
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
                    self.counts.count("suite process killed");
                    let process = processes[self.rng.below(processes.len())];
                    self.kill(host, process, ProcessEnd::Signal(9), 5);
                }
            }
            FaultEvent::Unready(cluster, unready) => self.set_unready(cluster, unready),
            FaultEvent::TakeOver(n) => {
                if self.machines[self.coordinator_host(n)].up {
                    self.counts.count("takeover by an operator");
                    self.claim(n, true);
                }
            }
            FaultEvent::Cancel(force) => {
                if let Some(n) = self.newest_active_coordinator() {
                    self.cancel(n, force);
                }
            }
            FaultEvent::Heal => self.heal(),
        }
    }

    /// Cuts the active coordinator off.
    fn cut_active(&mut self, from_nodes: bool, time: Duration) {
        let Some(n) = self.newest_active_coordinator() else { return };
        let host = self.coordinator_host(n);
        self.counts.count("active coordinator cut off");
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
            links.extend(self.links_of(ally, nodes));
        }
        let id = self.net.cut(links);
        self.at(time, Event::Fault(FaultEvent::HealPartition(id)));
    }

    /// Suspends a worker that has just sent a heartbeat.
    pub(crate) fn suspend_worker(
        &mut self,
        host: Host,
        suspended_for: Duration,
        isolated_for: Duration,
    ) {
        self.counts.count("worker asleep during an acknowledgement");
        self.pause(host);
        self.at(suspended_for, Event::Fault(FaultEvent::Resume(host)));
        let links = self.links_of(host, self.setting.nodes + self.setting.coordinators);
        self.at(Duration::from_millis(900), Event::Fault(FaultEvent::Cut(links, isolated_for)));
    }

    fn set_unready(&mut self, cluster: u32, unready: bool) {
        let index = cluster as usize;
        if self.unready[index] == unready {
            return;
        }
        self.counts.count(if unready { "cluster not ready" } else { "cluster ready again" });
        self.unready[index] = unready;
        for n in 0..self.workers.len() {
            if self.workers[n].placement.cluster == cluster {
                let host = self.worker_host(n);
                self.report_readiness(host, !unready);
            }
        }
        if !unready {
            self.release_held_processes(ClusterId(cluster));
        }
    }

    fn heal(&mut self) {
        self.healed = true;
        self.net.heal_all();
        self.net.max_latency = self.setting.max_latency;
        self.net.loss = 0;
        self.net.duplication = 0;
        for host in 0..self.machines.len() {
            self.resume(host);
        }
        for n in 0..self.nodes.len() {
            self.nodes[n].disk_full = false;
            self.nodes[n].disk_slow = false;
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

//! Plans which faults occur in a simulated world, and when.

use std::time::Duration;

use multibeam_fixtures::Rng;

use super::FaultEvent;
use crate::world::{Event, Host, World};

impl World {
    pub(crate) fn plan_faults(&mut self) {
        let heal = self.setting.heal_after;
        let latest_ms = u64::try_from(heal.as_millis()).unwrap_or(1) - 1_000;
        for _ in 0..self.setting.fault_count {
            let at = self.random_ms(500, latest_ms);
            self.plan_random_fault(at);
        }
        self.plan_cut(latest_ms);
        self.plan_restarts(latest_ms);
        self.plan_hangs(latest_ms);
        self.plan_outage();
        self.at(heal, Event::Fault(FaultEvent::Heal));
    }

    /// Plans cutting a worker off from the coordinators. A separate generator keeps the seed's other values unchanged.
    fn plan_cut(&mut self, latest_ms: u64) {
        let seed = self.setting.seed;
        if self.setting.isolates_a_worker() {
            let mut rng = Rng::new(seed);
            let worker = rng.below(self.setting.worker_placements.len());
            let (at, time) = (rng.range(500, latest_ms), rng.range(13_000, 40_000));
            let cut = FaultEvent::CutFromCoordinators(worker, Duration::from_millis(time));
            self.plan(Duration::from_millis(at), cut);
        }
    }

    /// Plans restarts of all workers, one after the other.
    fn plan_restarts(&mut self, latest_ms: u64) {
        let seed = self.setting.seed;
        if seed % 8 == 7 {
            let mut rng = Rng::new(seed);
            let mut at = Duration::from_millis(rng.range(500, latest_ms));
            for worker in 0..self.setting.worker_placements.len() {
                self.plan(at, FaultEvent::StopWorker(worker));
                at += Duration::from_millis(rng.range(1_000, 9_000));
            }
        }
    }

    /// Lets all clusters stop answering for longer than a run waits for them.
    fn plan_outage(&mut self) {
        if self.setting.seed % 32 == 11 {
            for cluster in 0..self.setting.shape.clusters.len() {
                let cluster = u32::try_from(cluster).unwrap_or(0);
                self.plan(Duration::from_millis(500), FaultEvent::Unready(cluster, true));
            }
        }
    }

    /// Lets active coordinators hang if all share one address: they take connections and messages, and answer
    /// nothing.
    fn plan_hangs(&mut self, latest_ms: u64) {
        if self.setting.one_address {
            let mut rng = Rng::new(self.setting.seed);
            for _ in 0..2 {
                let (at, time) = (rng.range(500, latest_ms), rng.range(2_000, 30_000));
                let hang = FaultEvent::PauseActive(Duration::from_millis(time));
                self.plan(Duration::from_millis(at), hang);
            }
        }
    }

    fn plan_random_fault(&mut self, at: Duration) {
        let n = self.rng.below(self.setting.nodes);
        let c = self.rng.below(self.setting.coordinators);
        let w = self.rng.below(self.setting.worker_placements.len());
        let hosts = self.machines.len();
        let short = self.random_ms(200, 6_000);
        let long = self.random_ms(3_000, 30_000);
        let time = if self.rng.chance(50) { short } else { long };
        let cluster = self.setting.worker_placements[w].cluster;
        match self.rng.range(0, 41) {
            0 | 1 => {
                self.plan(at, FaultEvent::CrashNode(n));
                self.plan(at + time, FaultEvent::StartNode(n));
            }
            2 | 3 => self.plan(at, FaultEvent::CrashLeader(time)),
            4 => self.plan(at, FaultEvent::Pause(n, time)),
            5 => {
                // A power failure hits all nodes.
                for n in 0..self.setting.nodes {
                    let apart = self.random_ms(0, 30);
                    self.plan(at + apart, FaultEvent::CrashNode(n));
                    self.plan(at + time + apart, FaultEvent::StartNode(n));
                }
            }
            6 => {
                self.plan(at, FaultEvent::SlowDisk(n, true));
                self.plan(at + long, FaultEvent::SlowDisk(n, false));
            }
            7 => {
                self.plan(at, FaultEvent::FullDisk(n, true));
                self.plan(at + time, FaultEvent::FullDisk(n, false));
            }
            8 | 9 => {
                let links = self.split(hosts);
                self.plan(at, FaultEvent::Cut(links, time));
            }
            10 => {
                let links = self.split(hosts).into_iter().step_by(2).collect();
                self.plan(at, FaultEvent::Cut(links, time));
            }
            11 => {
                // The partition comes and goes.
                let links = self.split(hosts);
                let mut when = at;
                for _ in 0..6 {
                    let down = self.random_ms(100, 2_500);
                    self.plan(when, FaultEvent::Cut(links.clone(), down));
                    when += down + self.random_ms(50, 2_500);
                }
            }
            12 => {
                let isolation = self.links_of(n, self.setting.nodes);
                self.plan(at, FaultEvent::Cut(isolation, time));
            }
            13 => {
                self.plan(at, FaultEvent::SlowNet(true));
                self.plan(at + time, FaultEvent::SlowNet(false));
            }
            14..=16 => self.plan(at, FaultEvent::PauseActive(long)),
            17 | 18 => self.plan(at, FaultEvent::CrashActive(time)),
            19 => {
                self.plan(at, FaultEvent::CrashCoordinator(c));
                self.plan(at + time, FaultEvent::StartCoordinator(c));
            }
            20 | 21 => {
                let time = long + Duration::from_secs(15);
                self.plan(at, FaultEvent::CutActive { from_nodes: true, time });
            }
            22 => self.plan(at, FaultEvent::CutActive { from_nodes: false, time: long }),
            23 => {
                self.plan(at, FaultEvent::KillWorker(w));
                self.plan(at + time, FaultEvent::StartWorker(w));
            }
            24 => {
                let host = self.worker_host(w);
                self.plan(at, FaultEvent::Pause(host, time));
            }
            25 => {
                let host = self.worker_host(w);
                let isolation = self.links_of(host, self.setting.nodes + self.setting.coordinators);
                self.plan(at, FaultEvent::Cut(isolation, long));
            }
            26 => self.plan(at, FaultEvent::KillSuite(w)),
            27 => {
                self.plan(at, FaultEvent::Unready(cluster, true));
                let back = if self.rng.chance(20) { Duration::from_secs(80) } else { time };
                self.plan(at + back, FaultEvent::Unready(cluster, false));
            }
            28 => self.plan(at, FaultEvent::TakeOver(c)),
            29 | 30 => self.plan(at, FaultEvent::PauseBoth(long)),
            31 | 32 => {
                // A node falls behind, and a new coordinator may ask exactly that one.
                let isolation = self.links_of(n, self.setting.nodes);
                self.plan(at, FaultEvent::Cut(isolation, Duration::from_secs(40)));
                self.plan(at + short, FaultEvent::CrashActive(Duration::from_secs(30)));
            }
            33 => self.plan(at, FaultEvent::ResetStreams),
            34 | 35 => {
                // An operator forces a takeover while the active coordinator is cut off, and workers may
                // reach both.
                self.plan(at, FaultEvent::CutActive { from_nodes: true, time: long });
                for c in 0..self.setting.coordinators {
                    self.plan(at + Duration::from_millis(200), FaultEvent::TakeOver(c));
                }
                for n in 1..5 {
                    let when = at + Duration::from_millis(900 * n);
                    self.plan(when, FaultEvent::ResetStreams);
                }
            }
            36 | 37 => {
                let (asleep, apart) =
                    (self.random_ms(3_000, 9_000), long + Duration::from_secs(15));
                self.plan(
                    at,
                    FaultEvent::SuspendWorker {
                        worker: w,
                        suspended_for: asleep,
                        isolated_for: apart,
                    },
                );
            }
            39 | 40 => {
                let time = self.random_ms(1_500, 5_000);
                self.plan(at, FaultEvent::CutLeader(time));
            }
            38 => {
                // A host that runs both a coordinator and a node is suspended.
                let host = self.coordinator_host(c);
                self.plan(at, FaultEvent::Pause(host, long));
                self.plan(at, FaultEvent::Pause(n, long));
            }
            _ => {
                if self.rng.chance(25) {
                    let force = self.rng.chance(40);
                    self.plan(at, FaultEvent::Cancel(force));
                }
            }
        }
    }

    fn plan(&mut self, at: Duration, event: FaultEvent) {
        self.at(at, Event::Fault(event));
    }

    /// The links between two random halves, in both directions.
    fn split(&mut self, hosts: usize) -> Vec<(Host, Host)> {
        let sides: Vec<bool> = (0..hosts).map(|_| self.rng.chance(50)).collect();
        let pairs = (0..hosts).flat_map(|a| (a + 1..hosts).map(move |b| (a, b)));
        let apart = pairs.filter(|(a, b)| sides[*a] != sides[*b]);
        apart.flat_map(|(a, b)| [(a, b), (b, a)]).collect()
    }

    /// The links between one host and the first `others` hosts.
    pub(super) fn links_of(&self, host: Host, others: usize) -> Vec<(Host, Host)> {
        let others = (0..others).filter(|other| *other != host);
        others.flat_map(|other| [(host, other), (other, host)]).collect()
    }
}

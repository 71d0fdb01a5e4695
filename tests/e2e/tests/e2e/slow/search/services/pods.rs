//! Runs the services as a kubelet would, and harms them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Child;
use std::time::{Duration, Instant};

use multibeam_e2e::wait_for;
use multibeam_fixtures::SmallDisk;
use nix::sys::signal::{Signal, kill};
use nix::sys::statvfs::statvfs;
use nix::unistd::Pid;

use super::plan::{Direction, Harm, Host, ServiceFault};
use super::suite::{self, PROCESSES_PER_WORKER};
use crate::support::netns::{
    AGGREGATORS, BECAME_ACTIVE, COORDINATORS, Fault, Hosts, SPARE_AGGREGATOR, WORKERS,
};
use crate::support::processes::tree;

/// The size of an aggregator's disk. Its reserve is a twentieth of that.
const DISK_SIZE: &str = "160m";

/// The free space on a nearly full disk.
const LOW_SPACE_BYTES: u64 = 7 << 20;

/// For how long after a fault a service still counts as unsound. It has to start, and to be found again.
const RECOVERY_TIME: Duration = Duration::from_secs(15);

/// The services of a trial. Their logs are in `logs`.
pub(super) struct Pods<'a> {
    hosts: &'a Hosts,
    /// `None` while a service is down.
    pods: BTreeMap<Host, Option<Pod>>,
    /// The faults that have begun and not ended, by their step in the plan.
    faults: BTreeMap<usize, ServiceFault>,
    /// When each host last had a fault.
    last_harmed: BTreeMap<Host, Instant>,
    last_excuse: Option<Instant>,
    /// The aggregators that the other services know.
    aggregators: Vec<Host>,
    /// The aggregator that the operator removes or has removed. It may exit.
    pub(super) leaving: Option<Host>,
    /// Whether the group may have only two voters.
    pub(super) is_short_of_voters: bool,
    _disks: Vec<SmallDisk>,
}

/// A running service. It is killed, with all its processes, when this is dropped.
struct Pod {
    /// The process that has created the namespaces, and ends with the service.
    parent: Child,
    service: Pid,
}

impl<'a> Pods<'a> {
    /// Whether this machine can run pods. If not, the test is reported as skipped.
    pub(super) fn are_available() -> bool {
        Hosts::new().is_some_and(|hosts| mount_disk(&hosts, AGGREGATORS[0]).is_some())
    }

    /// Starts all services, and waits until the workers have found the active coordinator, which is the first one.
    pub(super) fn start(hosts: &'a Hosts, aggregators: Vec<Host>, workers: &[Host]) -> Self {
        hosts.issue_certificate(SPARE_AGGREGATOR, &hosts.lab.address(SPARE_AGGREGATOR));
        fs::create_dir_all(hosts.scratch.path().join("logs")).unwrap();
        let mut this = Self {
            hosts,
            pods: BTreeMap::new(),
            faults: BTreeMap::new(),
            last_harmed: BTreeMap::new(),
            last_excuse: None,
            aggregators: aggregators.clone(),
            leaving: None,
            is_short_of_voters: false,
            _disks: AGGREGATORS.map(|host| mount_disk(hosts, host).unwrap()).into(),
        };
        this.start_and_wait(&aggregators, "aggregator ready");
        this.start_and_wait(&COORDINATORS[..1], BECAME_ACTIVE);
        this.start_and_wait(&COORDINATORS[1..], "coordinator ready");
        this.start_and_wait(workers, "worker ready");
        this
    }

    /// Ends all services and faults, and deletes their data, as an uninstallation does. Their logs get other names.
    pub(super) fn uninstall(mut self) {
        while let Some((&step, _)) = self.faults.first_key_value() {
            self.end(step);
        }
        let (hosts, services) = (self.hosts, Vec::from_iter(self.pods.keys().copied()));
        drop(self);
        for host in services {
            let _ = fs::remove_dir_all(hosts.data_dir(host));
            fs::rename(log(hosts, host), log(hosts, host).with_extension("before.log")).unwrap();
        }
    }

    fn start_and_wait(&mut self, hosts: &[Host], text: &str) {
        self.pods.extend(hosts.iter().map(|host| (*host, None)));
        wait_for(&format!("{text:?} from {hosts:?}"), || {
            self.supervise().unwrap();
            let has_logged =
                |host| fs::read_to_string(log(self.hosts, host)).unwrap().contains(text);
            hosts.iter().copied().all(has_logged).then_some(())
        });
    }

    pub(super) fn begin(&mut self, step: usize, fault: &ServiceFault) {
        self.faults.insert(step, fault.clone());
        for &host in &fault.hosts {
            match fault.harm {
                Harm::Kill => self.kill(host),
                Harm::Stop => self.signal(host, Signal::SIGTERM),
                Harm::Pause => self.signal(host, Signal::SIGSTOP),
                Harm::Cut(..) => self.update_network(),
                Harm::BadCertificate => self.restart_with_certificate(host, "elsewhere.invalid"),
                Harm::NearlyFullDisk => self.fill_disk(host),
            }
        }
    }

    pub(super) fn end(&mut self, step: usize) {
        let fault = self.faults.remove(&step).unwrap();
        for host in fault.hosts {
            match fault.harm {
                Harm::Kill | Harm::Stop => self.kill(host),
                Harm::Pause => self.signal(host, Signal::SIGCONT),
                Harm::Cut(..) => self.update_network(),
                Harm::BadCertificate => {
                    self.restart_with_certificate(host, &self.hosts.lab.address(host));
                }
                Harm::NearlyFullDisk => drop(File::create(self.ballast(host)).unwrap()),
            }
            self.last_harmed.insert(host, Instant::now());
        }
    }

    /// Starts the services that should run. Fails if one has ended by itself.
    pub(super) fn supervise(&mut self) -> Result<(), String> {
        for (&host, pod) in &mut self.pods {
            let faults = self.faults.values().filter(|fault| fault.hosts.contains(&host));
            if faults.clone().next().is_some() {
                self.last_harmed.insert(host, Instant::now());
            }
            let is_down = faults.clone().any(|fault| matches!(fault.harm, Harm::Kill | Harm::Stop));
            match pod.as_mut().map(|pod| pod.parent.try_wait().unwrap()) {
                None if !is_down => *pod = Some(Pod::start(self.hosts, host, &self.aggregators)),
                Some(Some(_)) if is_down || self.leaving == Some(host) => *pod = None,
                Some(Some(status)) => return Err(format!("{host} has ended by itself: {status}")),
                _ => {}
            }
        }
        let is_unsound = |host: &&Host| {
            self.last_harmed.get(*host).is_some_and(|time| time.elapsed() < RECOVERY_TIME)
        };
        let unsound = |role: &[Host]| role.iter().filter(is_unsound).count();
        let is_needed = |host: &&Host| self.is_short_of_voters && self.leaving != Some(**host);
        let lacks_voter = AGGREGATORS.iter().filter(is_needed).any(|host| is_unsound(&host));
        // Only a worker can make the standby replace an active coordinator that nobody reaches.
        let has_worker = self.pods.keys().any(|host| WORKERS.contains(host) && !is_unsound(&host));
        let lacks_coordinator = unsound(&COORDINATORS) > usize::from(has_worker);
        if unsound(&AGGREGATORS) > 1 || lacks_voter || lacks_coordinator {
            self.last_excuse = Some(Instant::now());
        }
        Ok(())
    }

    /// When a command last had a reason to fail: no majority or no coordinator was sound.
    pub(super) fn last_excuse(&self) -> Option<Instant> {
        self.last_excuse
    }

    /// Whether an aggregator has had a fault, or was removed.
    pub(super) fn has_harmed_an_aggregator(&self) -> bool {
        let faulty =
            self.faults.values().flat_map(|fault| &fault.hosts).chain(self.last_harmed.keys());
        faulty.chain(&self.leaving).any(|host| AGGREGATORS.contains(host))
    }

    fn kill(&mut self, host: Host) {
        self.pods.insert(host, None);
    }

    fn signal(&self, host: Host, signal: Signal) {
        if let Some(pod) = &self.pods[host] {
            // It may have ended just now.
            let _ = kill(pod.service, signal);
        }
    }

    fn restart_with_certificate(&mut self, host: Host, address: &str) {
        self.kill(host);
        self.hosts.issue_certificate(host, address);
    }

    fn update_network(&self) {
        let mut cuts = Vec::new();
        for ServiceFault { hosts, harm } in self.faults.values() {
            let Harm::Cut(direction, peers) = harm else { continue };
            cuts.extend((*direction != Direction::From).then_some(Fault::OneWay(hosts, peers)));
            cuts.extend((*direction != Direction::To).then_some(Fault::OneWay(peers, hosts)));
        }
        self.hosts.lab.set_faults(&cuts);
    }

    fn fill_disk(&self, host: Host) {
        let ballast = File::create(self.ballast(host)).unwrap();
        let disk = statvfs(&self.ballast(host)).unwrap();
        let size = disk.blocks_available() * disk.fragment_size() - LOW_SPACE_BYTES;
        nix::fcntl::posix_fallocate(&ballast, 0, size.try_into().unwrap()).unwrap();
    }

    fn ballast(&self, host: Host) -> PathBuf {
        self.hosts.data_dir(host).join("ballast")
    }
}

impl Pod {
    fn start(hosts: &Hosts, host: Host, aggregators: &[Host]) -> Self {
        let mut service = hosts.service(host, PROCESSES_PER_WORKER);
        if !aggregators.contains(&host) {
            service.args(hosts.flags("--aggregator", &aggregators[AGGREGATORS.len()..]));
        }
        if WORKERS.contains(&host) {
            // It starts faster if it need not prepare for downloads.
            service.arg("--suite").arg(suite::binary());
        }
        // Pods have the same process ids, which are part of the names of temporary files.
        let private = hosts.scratch.path().join(host);
        fs::create_dir_all(&private).unwrap();
        service.env("TMPDIR", &private).env("XDG_CACHE_HOME", &private);
        let mut command = hosts.lab.in_pod(host, &service);
        let log = File::options().create(true).append(true).open(log(hosts, host)).unwrap();
        let parent = command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();
        let pid = i32::try_from(parent.id()).unwrap();
        let service = wait_for(&format!("process 1 of {host}"), || tree(pid).get(1).copied());
        Self { parent, service: Pid::from_raw(service) }
    }
}

impl Drop for Pod {
    fn drop(&mut self) {
        if self.parent.try_wait().is_ok_and(|status| status.is_none()) {
            let _ = kill(self.service, Signal::SIGKILL);
            let _ = self.parent.wait();
        }
    }
}

fn log(hosts: &Hosts, host: Host) -> PathBuf {
    hosts.scratch.path().join(format!("logs/{host}.log"))
}

fn mount_disk(hosts: &Hosts, host: Host) -> Option<SmallDisk> {
    fs::create_dir(hosts.data_dir(host)).unwrap();
    SmallDisk::mount(&hosts.data_dir(host), DISK_SIZE)
}

//! The faults of one seed, and when they begin and end.

use std::fmt;
use std::time::Duration;

use fastrand::Rng;
use nix::sys::signal::Signal;

use crate::support::netns::{AGGREGATORS, COORDINATORS, SPARE_AGGREGATOR, WORKERS};

pub(super) type Host = &'static str;

/// The most service faults in a plan. Each may cost a spec one attempt, and the run allows one more than this.
pub(super) const MAX_SERVICE_FAULTS: usize = 4;

/// Faults begin within this time. The specs take about as long without them.
pub(super) const FAULT_WINDOW: Duration = Duration::from_secs(10);

/// The longest fault that ends. It outlasts a lease, a takeover, and the time to notice a broken connection.
const MAX_LENGTH: Duration = Duration::from_secs(20);

/// How long all services of a role fail together: long enough that the run has to show why it stands still.
const OUTAGE_LENGTH: Duration = Duration::from_secs(40);

pub(super) struct Plan {
    pub(super) clusters: &'static [&'static str],
    /// Whether its time counts from the first spec. Otherwise faults also hit the preparation of the run.
    pub(super) awaits_first_spec: bool,
    pub(super) steps: Vec<Step>,
    /// The aggregator whose faults may stay.
    weak_aggregator: Host,
    /// What the operator does, in order, and when at the earliest.
    pub(super) tasks: Vec<(Duration, Task)>,
    /// Whether all services are installed again in the end, and restored from the backup.
    pub(super) restore: Option<Restore>,
}

/// Something that the operator does while the faults happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    Backup,
    /// Restores the backup over the running ledger, which has to refuse.
    RestoreByMistake,
    /// Adds the spare aggregator.
    Add,
    Remove(Host),
}

/// How the first attempt to restore the backup goes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Restore {
    /// This aggregator is killed, this long after the command has begun.
    pub(super) kill: (Host, Duration),
}

pub(super) struct Step {
    start: Duration,
    /// `None` for a fault that stays.
    length: Option<Duration>,
    pub(super) fault: Fault,
}

/// The beginning or the end of a step.
pub(super) struct Change {
    pub(super) at: Duration,
    pub(super) step: usize,
    pub(super) is_start: bool,
}

pub(super) enum Fault {
    Service(ServiceFault),
    Client(ClientFault),
}

/// Something that is wrong with some services of one role.
#[derive(Clone, Debug)]
pub(super) struct ServiceFault {
    pub(super) hosts: Vec<Host>,
    pub(super) harm: Harm,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Harm {
    /// SIGKILL. At the end, the service starts again with the same host name and process id.
    Kill,
    /// SIGTERM. At the end, the service is killed if it still runs, and starts again.
    Stop,
    /// SIGSTOP, and SIGCONT at the end.
    Pause,
    /// Packets between the hosts and these peers are dropped.
    Cut(Direction, Vec<Host>),
    /// The server restarts with a certificate for another address, and at the end with a good one.
    BadCertificate,
    /// The aggregator's disk has less space than its reserve.
    NearlyFullDisk,
}

/// Which packets a cut drops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    To,
    From,
    Both,
}

/// A user's command, and what happens to it.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClientFault {
    pub(super) request: Request,
    pub(super) treatment: Treatment,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Status,
    Runs,
    Grid,
    Results,
    Logs,
    /// The log of an earlier run, which is larger than all buffers on its way.
    LargeLog,
    /// Half of that log.
    HalfOfLargeLog,
    Watch,
    /// Submits another run, and follows it.
    Submit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Treatment {
    Undisturbed,
    /// Its link passes 1 Mbit/s.
    SlowLink,
    /// Nobody reads its output until the end, as with `| less`.
    Unread,
    /// It is stopped from its first output until the end, as with Ctrl-Z.
    Suspended,
    /// It gets this signal at the end.
    Ended(Signal),
}

impl Plan {
    pub(super) fn new(rng: &mut Rng) -> Self {
        let clusters: &[&str] = if rng.bool() { &["a"] } else { &["a", "b"] };
        let mut plan = Self {
            clusters,
            awaits_first_spec: rng.u8(..4) > 0,
            steps: Vec::new(),
            weak_aggregator: AGGREGATORS[0],
            tasks: Vec::new(),
            restore: None,
        };
        plan.add_service_faults(rng);
        plan.add_clients(rng);
        plan.steps.sort_by_key(|step| step.start);
        plan
    }

    pub(super) fn workers(&self) -> Vec<Host> {
        WORKERS.into_iter().filter(|host| self.clusters.contains(&&host[..1])).collect()
    }

    /// Only the faults of one victim in each role may stay, so that a majority, a coordinator, and a worker of each
    /// cluster are sound in the end.
    fn add_service_faults(&mut self, rng: &mut Rng) {
        let roles = [AGGREGATORS.to_vec(), COORDINATORS.to_vec(), self.workers()];
        // Clients try the first server first.
        let victims =
            roles.each_ref().map(|role| if rng.bool() { role[0] } else { pick(rng, role) });
        self.weak_aggregator = victims[0];
        for index in 0..rng.usize(2..=MAX_SERVICE_FAULTS) {
            let role = rng.usize(..roles.len());
            let host = if rng.u8(..3) > 0 { victims[role] } else { pick(rng, &roles[role]) };
            let harm = Harm::new(rng, host, &roles);
            let (hosts, length) = match rng.u8(..10) {
                0..2 if index == 0 => (roles[role].clone(), Some(OUTAGE_LENGTH)),
                0..6 if host == victims[role] => (vec![host], None),
                _ => (vec![host], Some(length(rng))),
            };
            self.add(rng, length, Fault::Service(ServiceFault { hosts, harm }));
        }
    }

    fn add_clients(&mut self, rng: &mut Rng) {
        use Request::{Grid, HalfOfLargeLog, LargeLog, Logs, Results, Runs, Status, Submit, Watch};
        use Treatment::{Ended, SlowLink, Suspended, Undisturbed, Unread};

        let client = |request, treatment| Fault::Client(ClientFault { request, treatment });
        let instantly = Some(Duration::ZERO);
        for _ in 0..rng.usize(4..=8) {
            let request = pick(rng, &[Status, Runs, Grid, Results, Logs]);
            self.add(rng, instantly, client(request, Undisturbed));
        }
        for _ in 0..rng.usize(..=2) {
            let treatment = pick(rng, &[Undisturbed, Unread, Suspended, Ended(Signal::SIGKILL)]);
            let length = Some(length(rng));
            self.add(rng, length, client(Watch, treatment));
        }
        for _ in 0..rng.usize(..=2) {
            let signal = pick(rng, &[Signal::SIGINT, Signal::SIGKILL]);
            let length = Some(up_to(rng, Duration::from_secs(2)));
            self.add(rng, length, client(Submit, Ended(signal)));
        }
        match rng.u8(..8) {
            0 => self.add(rng, instantly, client(HalfOfLargeLog, SlowLink)),
            1 | 2 => {
                for _ in 0..8 {
                    let (treatment, length) = match rng.u8(..8) {
                        0 => (Ended(Signal::SIGKILL), Some(up_to(rng, Duration::from_secs(1)))),
                        1 => (Unread, Some(length(rng))),
                        _ => (Unread, None),
                    };
                    self.add(rng, length, client(LargeLog, treatment));
                }
            }
            _ => {}
        }
    }

    /// Draws the operator's work. Only the weak aggregator leaves before its successor votes, so that a majority is sound
    /// in the end.
    pub(super) fn add_tasks(&mut self, rng: &mut Rng) {
        let mut tasks = match rng.u8(..4) {
            0 => vec![Task::Remove(self.weak_aggregator), Task::Add],
            1 => vec![Task::Add, Task::Remove(pick(rng, &AGGREGATORS))],
            _ => Vec::new(),
        };
        let backup = rng.usize(..=tasks.len());
        tasks.insert(backup, Task::Backup);
        tasks.insert(rng.usize(backup + 1..=tasks.len()), Task::RestoreByMistake);
        let mut times = Vec::from_iter(tasks.iter().map(|_| up_to(rng, FAULT_WINDOW)));
        times.sort();
        self.tasks = times.into_iter().zip(tasks).collect();
        let kill = (pick(rng, &AGGREGATORS), up_to(rng, Duration::from_secs(1)));
        self.restore = (rng.u8(..3) == 0).then_some(Restore { kill });
    }

    /// The hosts of all aggregators that may run.
    pub(super) fn aggregators(&self) -> Vec<Host> {
        let has_spare = self.tasks.iter().any(|(_, task)| *task == Task::Add);
        AGGREGATORS.into_iter().chain(has_spare.then_some(SPARE_AGGREGATOR)).collect()
    }

    /// Adds a step at any moment, or soon after a service fault has begun, when the system is least settled.
    fn add(&mut self, rng: &mut Rng, length: Option<Duration>, fault: Fault) {
        let earlier = self.steps.iter().filter(|step| matches!(step.fault, Fault::Service(_)));
        let start = match rng.choice(Vec::from_iter(earlier)) {
            Some(step) if rng.bool() => step.start + up_to(rng, Duration::from_secs(1)),
            _ => up_to(rng, FAULT_WINDOW),
        };
        self.steps.push(Step { start, length, fault });
    }

    /// What happens, in order.
    pub(super) fn changes(&self) -> Vec<Change> {
        let mut changes = Vec::new();
        for (step, &Step { start, length, .. }) in self.steps.iter().enumerate() {
            changes.push(Change { at: start, step, is_start: true });
            changes.extend(length.map(|length| Change {
                at: start + length,
                step,
                is_start: false,
            }));
        }
        changes.sort_by_key(|change| change.at);
        changes
    }

    pub(super) fn reads_large_log(&self) -> bool {
        self.steps.iter().any(|step| {
            matches!(step.fault, Fault::Client(ClientFault { request, .. })
                if matches!(request, Request::LargeLog | Request::HalfOfLargeLog))
        })
    }

    /// How often a worker is stopped gracefully.
    pub(super) fn worker_stops(&self) -> usize {
        let stopped = self.steps.iter().flat_map(|step| match &step.fault {
            Fault::Service(ServiceFault { hosts, harm: Harm::Stop }) => &hosts[..],
            _ => &[],
        });
        stopped.filter(|host| WORKERS.contains(host)).count()
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let origin = if self.awaits_first_spec { "first spec" } else { "submission" };
        writeln!(f, "with the workers {}, after the {origin}:", self.workers().join(", "))?;
        for Step { start, length, fault } in &self.steps {
            let end = length.map(|length| format!("{:.2}", (*start + length).as_secs_f64()));
            write!(
                f,
                "{:6.2} to {:>5} s  ",
                start.as_secs_f64(),
                end.as_deref().unwrap_or("ever")
            )?;
            match fault {
                Fault::Service(ServiceFault { hosts, harm }) => {
                    writeln!(f, "{}: {harm:?}", hosts.join(", "))?;
                }
                Fault::Client(ClientFault { request, treatment }) => {
                    writeln!(f, "    {request:?}, {treatment:?}")?;
                }
            }
        }
        for (start, task) in &self.tasks {
            writeln!(f, "{:6.2} s or later  the operator: {task:?}", start.as_secs_f64())?;
        }
        self.restore.iter().try_for_each(|restore| writeln!(f, "in the end: {restore:.2?}"))
    }
}

impl Harm {
    fn new(
        rng: &mut Rng,
        host: Host,
        [aggregators, coordinators, workers]: &[Vec<Host>; 3],
    ) -> Self {
        let (peers, special): (&[&Vec<Host>], &[Self]) = if aggregators.contains(&host) {
            (&[aggregators, coordinators, workers], &[Self::BadCertificate, Self::NearlyFullDisk])
        } else if coordinators.contains(&host) {
            (&[aggregators, workers], &[Self::BadCertificate])
        } else {
            (&[aggregators, coordinators], &[Self::Kill])
        };
        let mut role = pick(rng, peers).clone();
        role.retain(|peer| *peer != host);
        let cut_off = if rng.u8(..3) == 0 { vec![pick(rng, &role)] } else { role };
        let direction = pick(rng, &[Direction::To, Direction::From, Direction::Both]);
        let cut = Self::Cut(direction, cut_off);
        pick(rng, &[&[Self::Kill, Self::Stop, Self::Pause, cut.clone(), cut], special].concat())
    }
}

/// The length of a fault. Half of them are well within a lease.
fn length(rng: &mut Rng) -> Duration {
    let max = if rng.bool() { Duration::from_secs(3) } else { MAX_LENGTH };
    up_to(rng, max)
}

fn up_to(rng: &mut Rng, max: Duration) -> Duration {
    max.mul_f64(rng.f64())
}

fn pick<T: Clone>(rng: &mut Rng, items: &[T]) -> T {
    items[rng.usize(..items.len())].clone()
}

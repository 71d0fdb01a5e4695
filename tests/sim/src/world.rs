//! The world: virtual time, machines, and a queue of future events.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_fixtures::Rng;
use multibeam_model::{Moment, ProcessId};

use crate::aggregator::Aggregator;
use crate::client::Call;
use crate::clock::Clock;
use crate::coordinator::Coordinator;
use crate::event_counts::EventCounts;
use crate::fault::Fault;
use crate::message::{Frame, Packet};
use crate::net::{MIN_LATENCY, Net};
use crate::rules::Rules;
use crate::setting::Setting;
use crate::stream::Stream;
use crate::suite::Suite;
use crate::transfer::Transfer;
use crate::trouble::FaultEvent;
use crate::worker::Worker;

/// The number of a machine: nodes come first, then coordinators, then workers.
pub(crate) type Host = usize;

/// A future event.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// A message arrives.
    Arrival { from: Host, to: Host, packet: Packet },
    /// A service that was paused reads a frame that arrived meanwhile.
    Unread { to: Host, stream: u64, frame: Frame },
    /// A timer of a service. It is ignored if the service was restarted.
    Timer { host: Host, life: u32, timer: Timer },
    /// A suite process does its next step. This is ignored if its generation has changed.
    Suite { host: Host, process: ProcessId, generation: u64 },
    /// A worker's guards check whether the lease is over.
    Guard { host: Host, life: u32 },
    /// The transfer of a snapshot between two nodes continues.
    Transfer(u64),
    /// Something goes wrong, or is repaired.
    Fault(FaultEvent),
}

/// The timers of services.
#[derive(Clone, Debug)]
pub(crate) enum Timer {
    /// A node's election clock.
    Tick,
    /// A node's disk is done.
    Disk,
    /// A call was not answered in time.
    Call {
        call: u64,
        attempt: u32,
    },
    /// A call is tried again.
    Retry {
        call: u64,
    },
    /// A coordinator asks to become active, says that it is alive, or gives up silent workers.
    Claim,
    CoordinatorHeartbeat,
    LeaseCheck,
    /// The scheduler has a deadline.
    Scheduler {
        generation: u64,
    },
    /// A worker connects, or sends a heartbeat.
    Connect,
    Heartbeat,
    /// One side notices that a stream is broken.
    Broken {
        stream: u64,
    },
    /// A worker has discovered a target, or has cleaned up after a process.
    Discovered {
        target: multibeam_model::TargetId,
    },
    Cleaned {
        process: ProcessId,
    },
    /// A worker gets something from one of its suite processes.
    FromProcess {
        process: ProcessId,
        message: crate::suite::ProcessMessage,
    },
}

/// One machine and the service on it.
#[derive(Debug)]
pub(crate) struct Machine {
    pub(crate) clock: Clock,
    pub(crate) up: bool,
    /// Increases with each start and stop of the service, so that stale timers are ignored.
    pub(crate) life: u32,
    pub(crate) paused: bool,
    /// Whether the whole machine is suspended, so that messages to it are lost.
    pub(crate) asleep: bool,
    /// Events that came while it was paused.
    deferred: Vec<Event>,
}

/// The whole simulated world.
pub(crate) struct World {
    pub(crate) rng: Rng,
    pub(crate) setting: Setting,
    pub(crate) fault: Option<Fault>,
    pub(crate) now: Moment,
    pub(crate) machines: Vec<Machine>,
    pub(crate) net: Net,
    pub(crate) nodes: Vec<Aggregator>,
    pub(crate) coordinators: Vec<Coordinator>,
    pub(crate) workers: Vec<Worker>,
    pub(crate) suites: BTreeMap<(Host, ProcessId), Suite>,
    pub(crate) streams: BTreeMap<u64, Stream>,
    pub(crate) calls: BTreeMap<u64, Call>,
    pub(crate) transfers: BTreeMap<u64, Transfer>,
    pub(crate) unready: Vec<bool>,
    pub(crate) rules: Rules,
    pub(crate) counts: EventCounts,
    pub(crate) trace: Option<Vec<String>>,
    pub(crate) healed: bool,
    pub(crate) cancelled: bool,
    /// When the run was over and all faults were repaired, and how long the log was then.
    pub(crate) over_since: Option<(Moment, u64)>,
    /// The last number that was used for a stream, call, transfer, or worker.
    pub(crate) last_id: u64,
    queue: BTreeMap<(Moment, u64), Event>,
    seq: u64,
}

/// Adds a line to the trace, if there is one.
macro_rules! note {
    ($world:expr, $($arg:tt)*) => {
        if $world.trace.is_some() {
            let line = format!($($arg)*);
            $world.write_down(line);
        }
    };
}
pub(crate) use note;

impl World {
    pub(crate) fn new(seed: u64, fault: Option<Fault>, traced: bool) -> Self {
        let mut rng = Rng::new(seed);
        let setting = Setting::random(&mut rng, seed);
        let hosts = setting.nodes + setting.coordinators + setting.worker_placements.len();
        let drift = setting.drift;
        let machines = (0..hosts).map(|_| Machine {
            clock: Clock::new(
                rng.range(1, 1_000_000_000),
                i64::try_from(rng.range(0, 2 * drift)).unwrap_or(0)
                    - i64::try_from(drift).unwrap_or(0),
            ),
            up: false,
            life: 0,
            paused: false,
            asleep: false,
            deferred: Vec::new(),
        });
        let machines = machines.collect();
        let net = Net::new(&setting);
        let mut world = Self {
            rules: Rules::new(&setting),
            unready: vec![false; setting.shape.clusters.len()],
            rng,
            fault,
            now: Moment(0),
            machines,
            net,
            nodes: Vec::new(),
            coordinators: Vec::new(),
            workers: Vec::new(),
            suites: BTreeMap::new(),
            streams: BTreeMap::new(),
            calls: BTreeMap::new(),
            transfers: BTreeMap::new(),
            counts: EventCounts::default(),
            trace: traced.then(Vec::new),
            healed: false,
            cancelled: false,
            over_since: None,
            last_id: 0,
            queue: BTreeMap::new(),
            seq: 0,
            setting,
        };
        world.bootstrap();
        world
    }

    /// Sets everything up and starts it.
    fn bootstrap(&mut self) {
        self.bootstrap_nodes();
        for n in 0..self.setting.coordinators {
            self.coordinators.push(Coordinator::new(n));
            self.start_coordinator(n);
        }
        for n in 0..self.setting.worker_placements.len() {
            self.workers.push(Worker::new(self.setting.worker_placements[n]));
            self.start_worker(n);
        }
        self.plan_faults();
    }

    /// Runs until the run has ended, or a rule is broken.
    pub(crate) fn run(&mut self) {
        let limit = Moment(0) + self.setting.heal_after + crate::scale::RUN_TIMEOUT;
        while self.rules.broken.is_none() && !self.is_over() {
            let Some(((at, _), event)) = self.queue.pop_first() else {
                self.rules.record_violation(
                    "there are no more events, but the run has not ended".to_owned(),
                );
                return;
            };
            self.now = at;
            if at > limit {
                let description = self.describe();
                self.rules.record_violation(format!(
                    "the run does not end although all faults were repaired: {description}"
                ));
                return;
            }
            self.step(event);
        }
        if self.rules.broken.is_none() {
            self.check_end();
        }
    }

    fn step(&mut self, event: Event) {
        let host = match &event {
            Event::Arrival { to, .. } | Event::Unread { to, .. } => Some(*to),
            Event::Timer { host, life, .. } => {
                let machine = &self.machines[*host];
                if !machine.up || machine.life != *life {
                    return;
                }
                Some(*host)
            }
            _ => None,
        };
        if let Some(host) = host
            && self.machines[host].paused
        {
            match event {
                // A stream breaks if it loses a message.
                Event::Arrival { packet: Packet::Frame { stream, .. }, .. }
                    if self.machines[host].asleep =>
                {
                    self.break_stream(stream);
                }
                Event::Arrival { .. } if self.machines[host].asleep => {}
                // The operating system has already received it, even if the stream breaks now.
                Event::Arrival { from, to, packet: Packet::Frame { stream, frame } } => {
                    if self.stream_delivers(from, to, stream) {
                        self.machines[host].deferred.push(Event::Unread { to, stream, frame });
                    }
                }
                event => self.machines[host].deferred.push(event),
            }
            return;
        }
        match event {
            Event::Arrival { from, to, packet } => self.arrive(from, to, packet),
            Event::Unread { to, stream, frame } => self.read_frame(to, stream, frame),
            Event::Timer { host, timer, .. } => self.timer(host, timer),
            Event::Suite { host, process, generation } => {
                self.step_suite(host, process, generation)
            }
            Event::Guard { host, life } => self.guard(host, life),
            Event::Transfer(id) => self.advance_transfer(id),
            Event::Fault(fault) => self.inject(fault),
        }
    }

    pub(crate) fn at(&mut self, after: Duration, event: Event) {
        self.seq += 1;
        self.queue.insert((self.now + after, self.seq), event);
    }

    /// The time on a machine's own clock.
    pub(crate) fn local_time(&self, host: Host) -> Moment {
        self.machines[host].clock.at(self.now)
    }

    /// Sets a timer of the service on a machine, by that machine's clock.
    pub(crate) fn set_timer(&mut self, host: Host, after: Duration, timer: Timer) {
        let machine = &self.machines[host];
        let (life, real) = (machine.life, machine.clock.real(after));
        self.at(real, Event::Timer { host, life, timer });
    }

    /// A random number of milliseconds in this range.
    pub(crate) fn random_ms(&mut self, low: u64, high: u64) -> Duration {
        Duration::from_millis(self.rng.range(low, high))
    }

    pub(crate) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(crate) fn coordinator_host(&self, n: usize) -> Host {
        self.setting.nodes + n
    }

    pub(crate) fn worker_host(&self, n: usize) -> Host {
        self.setting.nodes + self.setting.coordinators + n
    }

    /// A name for the trace.
    pub(crate) fn name(&self, host: Host) -> String {
        let (nodes, coordinators) = (self.setting.nodes, self.setting.coordinators);
        if host < nodes {
            format!("node{}", host + 1)
        } else if host < nodes + coordinators {
            format!("coordinator{}", host - nodes)
        } else {
            format!("worker{}", host - nodes - coordinators)
        }
    }

    pub(crate) fn boot(&mut self, host: Host) {
        let machine = &mut self.machines[host];
        machine.up = true;
        machine.paused = false;
        machine.asleep = false;
        machine.life += 1;
        machine.deferred.clear();
    }

    /// Stops the service on a machine.
    pub(crate) fn halt(&mut self, host: Host) {
        let machine = &mut self.machines[host];
        machine.up = false;
        machine.paused = false;
        machine.asleep = false;
        machine.life += 1;
        machine.deferred.clear();
        self.calls.retain(|_, call| call.host != host);
        self.break_streams_of(host);
    }

    pub(crate) fn pause(&mut self, host: Host) {
        if self.machines[host].up {
            self.machines[host].paused = true;
        }
    }

    pub(crate) fn resume(&mut self, host: Host) {
        let machine = &mut self.machines[host];
        if !machine.paused {
            return;
        }
        machine.paused = false;
        machine.asleep = false;
        for event in std::mem::take(&mut machine.deferred) {
            self.at(Duration::ZERO, event);
        }
    }

    /// Sends a message, which may be lost, duplicated, or overtaken.
    pub(crate) fn send(&mut self, from: Host, to: Host, packet: Packet) {
        if !self.net.reaches(from, to) {
            self.counts.count("message cut off");
            return;
        }
        if self.rng.permille(self.net.loss) {
            self.counts.count("message lost");
            return;
        }
        if self.rng.permille(self.net.duplication) {
            self.counts.count("message duplicated");
            let delay = self.delay() * 4;
            self.at(delay, Event::Arrival { from, to, packet: packet.clone() });
        }
        let delay = self.delay();
        self.at(delay, Event::Arrival { from, to, packet });
    }

    pub(crate) fn delay(&mut self) -> Duration {
        let max_micros = self.net.max_latency.max(MIN_LATENCY + 1);
        // Most messages are fast, and some are slow.
        let max_micros = if self.rng.chance(80) {
            MIN_LATENCY + (max_micros - MIN_LATENCY) / 8
        } else {
            max_micros
        };
        Duration::from_micros(self.rng.range(MIN_LATENCY, max_micros))
    }

    fn arrive(&mut self, from: Host, to: Host, packet: Packet) {
        if !self.machines[to].up {
            return;
        }
        match packet {
            Packet::Raft(bytes) => self.on_raft_message(to, &bytes),
            Packet::Request { call, attempt, request } => {
                self.on_ledger_request(to, from, call, attempt, &request)
            }
            Packet::Response { call, attempt, response } => {
                self.on_ledger_response(call, attempt, response)
            }
            Packet::Connect { stream, hello } => self.connected(to, stream, hello),
            Packet::Frame { stream, frame } => self.frame_arrives(to, stream, frame),
            Packet::Close { stream, refused: true } => self.on_worker_refused(to, stream),
            Packet::Close { stream, refused: false } => self.stream_ended(to, stream),
        }
    }

    fn timer(&mut self, host: Host, timer: Timer) {
        let nodes = self.setting.nodes;
        match timer {
            Timer::Tick => self.tick(host),
            Timer::Disk => self.disk_done(host),
            Timer::Call { call, attempt } => self.on_call_timeout(call, attempt),
            Timer::Retry { call } => self.send_call_attempt(call),
            Timer::Claim => self.claim(host - nodes, false),
            Timer::CoordinatorHeartbeat => self.send_coordinator_heartbeat(host - nodes),
            Timer::LeaseCheck => self.lease_check(host - nodes),
            Timer::Scheduler { generation } => self.scheduler_wakes(host - nodes, generation),
            Timer::Connect => self.connect(host),
            Timer::Heartbeat => self.heartbeat(host),
            Timer::Broken { stream } => self.stream_ended(host, stream),
            Timer::Discovered { target } => self.discovered(host, target),
            Timer::Cleaned { process } => self.cleaned(host, process),
            Timer::FromProcess { process, message } => {
                self.on_process_message(host, process, message)
            }
        }
    }
}

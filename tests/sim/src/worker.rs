//! A simulated worker: its stream to the active coordinator, and its lease.

mod connection;
mod handover;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::relay::{Inbox, Outbox};
use multibeam_model::{Epoch, Moment, ProcessId, SessionId, TargetId, WorkerId};

use crate::fault::Fault;
use crate::message::{Body, Frame, Order, WorkerUpdate};
use crate::rules::run_id;
use crate::scale;
use crate::setting::WorkerPlacement;
use crate::world::{Event, Host, Timer, World, note};
use connection::Connection;
use handover::Handover;

/// A worker host, and the worker process on it.
#[derive(Debug)]
pub(crate) struct Worker {
    pub(crate) placement: WorkerPlacement,
    pub(crate) id: WorkerId,
    pub(crate) agent: Agent,
    /// Set if it will be suspended after its next heartbeat, and then be cut off for a while.
    pub(crate) planned_suspension: Option<(Duration, Duration)>,
}

/// The in-memory state of a worker process, which is lost when it exits.
#[derive(Debug, Default)]
pub(crate) struct Agent {
    epoch: Option<Epoch>,
    outbox: Outbox<WorkerUpdate>,
    inbox: Inbox,
    stream: Option<u64>,
    welcomed: bool,
    connection: Connection,
    /// When something last came from the coordinator.
    last_received: Moment,
    /// When the last acknowledged heartbeat was sent.
    lease_start: Moment,
    /// Processes that can still get orders.
    pub(crate) processes: BTreeSet<ProcessId>,
    /// Whether each before-suite that it knows about has passed.
    pub(crate) facts: BTreeMap<SessionId, bool>,
    handover: Handover,
    ready: bool,
    /// Whether it is shutting down: it interrupts its processes and starts no more.
    leaving: bool,
    /// When the worker last announced that it is leaving.
    leave_sent_at: Option<Moment>,
}

impl Worker {
    pub(crate) fn new(placement: WorkerPlacement) -> Self {
        Self {
            placement,
            id: WorkerId(String::new()),
            agent: Agent::default(),
            planned_suspension: None,
        }
    }
}

impl Agent {
    /// Whether this worker process started the suite process.
    pub(crate) fn knows(&self, process: ProcessId) -> bool {
        self.handover.alive.contains(&process)
    }
}

impl World {
    fn worker(&mut self, host: Host) -> &mut Worker {
        let n = host - self.setting.nodes - self.setting.coordinators;
        &mut self.workers[n]
    }

    pub(crate) fn agent(&mut self, host: Host) -> &mut Agent {
        &mut self.worker(host).agent
    }

    pub(crate) fn start_worker(&mut self, n: usize) {
        let host = self.worker_host(n);
        if self.machines[host].up {
            return;
        }
        self.boot(host);
        let number = self.next_id();
        let now = self.local_time(host);
        let connection = Connection::new(self.rng.below(self.setting.coordinators));
        let worker = &mut self.workers[n];
        worker.id = WorkerId(format!("w{n}-{number}"));
        worker.agent = Agent {
            lease_start: now,
            last_received: now,
            ready: true,
            connection,
            ..Agent::default()
        };
        self.set_guard(host);
        let after = self.random_ms(0, 2_000);
        self.set_timer(host, after, Timer::Connect);
        self.set_timer(host, after, Timer::Heartbeat);
    }

    pub(crate) fn kill_worker(&mut self, n: usize) {
        let host = self.worker_host(n);
        if !self.machines[host].up {
            return;
        }
        self.counts.count("worker killed");
        note!(self, "worker{n} ({}) is killed", self.workers[n].id);
        self.halt(host);
        // Its guards see the end of their pipes.
        for process in self.suites_of(host) {
            self.kill(host, process, ProcessEnd::Signal(9), 60);
        }
        self.workers[n].agent = Agent::default();
    }

    /// Stops a worker like a service manager does: it interrupts its processes, and then says that it leaves.
    pub(crate) fn stop_worker(&mut self, n: usize) {
        let host = self.worker_host(n);
        if !self.machines[host].up {
            return;
        }
        self.counts.count("worker shut down cleanly");
        self.agent(host).leaving = true;
        for process in self.suites_of(host) {
            self.kill(host, process, ProcessEnd::Exit(1), 3_000);
        }
    }

    /// Handles a coordinator's acknowledgement that the worker leaves. The worker restarts soon.
    fn on_leave_acknowledged(&mut self, host: Host) {
        let n = host - self.worker_host(0);
        note!(self, "worker{n} has left");
        self.halt(host);
        self.workers[n].agent = Agent::default();
        let after = self.random_ms(200, 4_000);
        self.at(after, Event::Fault(crate::trouble::FaultEvent::StartWorker(n)));
    }

    /// The coordinator has given this worker up. It connects again under a new id.
    pub(crate) fn on_worker_refused(&mut self, host: Host, stream: u64) {
        let n = host - self.worker_host(0);
        if self.agent(host).stream != Some(stream) {
            return;
        }
        self.counts.count("worker started again under a new id");
        note!(self, "worker{n} was given up and starts again under a new id");
        self.halt(host);
        for process in self.suites_of(host) {
            self.kill(host, process, ProcessEnd::Signal(9), 60);
        }
        self.workers[n].agent = Agent::default();
        let after = self.random_ms(200, 2_000);
        self.at(after, Event::Fault(crate::trouble::FaultEvent::StartWorker(n)));
    }

    pub(crate) fn order_arrives(&mut self, host: Host, stream: u64, frame: Frame) {
        let now = self.local_time(host);
        let twice = self.fault == Some(Fault::OrderTwice);
        let any_epoch = self.fault == Some(Fault::EpochsIgnored);
        let agent = self.agent(host);
        if agent.stream != Some(stream) {
            return;
        }
        agent.last_received = now;
        agent.outbox.acknowledge(frame.acknowledged);
        let Body::Order(order) = frame.body else { return };
        if let Order::Welcome { epoch } = &order {
            let older = agent.epoch.is_some_and(|highest| *epoch < highest);
            if older && !any_epoch {
                self.counts.count("old coordinator ignored");
                return self.worker_lost_stream(host, stream);
            }
            if agent.epoch != Some(*epoch) {
                // A new coordinator starts numbering its messages from 1.
                agent.inbox = Inbox::default();
            }
            agent.welcomed = true;
            if older {
                let violation =
                    format!("a worker obeys epoch {epoch} after it has obeyed a newer one");
                return self.rules.record_violation(violation);
            }
            let unacknowledged: Vec<(u64, WorkerUpdate)> = agent
                .outbox
                .unacknowledged()
                .map(|(number, update)| (number, update.clone()))
                .collect();
            let acknowledged = agent.inbox.last();
            for (number, update) in unacknowledged {
                let frame = Frame { number, acknowledged, body: Body::Update(update) };
                self.send_frame(host, stream, frame);
            }
        }
        let new = frame.number == 0 || self.agent(host).inbox.accept(frame.number);
        if !new {
            self.counts.count("order arrived twice");
        }
        if new || twice {
            self.handle_order(host, order);
        }
    }

    fn handle_order(&mut self, host: Host, order: Order) {
        if let Order::Process { process, order } = &order
            && !self.agent(host).leaving
        {
            self.agent(host).handover.inventory.note_order(&run_id(), *process, order);
        }
        match order {
            Order::Welcome { epoch } => self.on_welcome(host, epoch),
            Order::HeartbeatAck { sent_at } if self.agent(host).leave_sent_at == Some(sent_at) => {
                self.on_leave_acknowledged(host);
            }
            Order::HeartbeatAck { sent_at } => self.renew(host, sent_at),
            Order::Process { .. } | Order::Prepare { .. } if self.agent(host).leaving => {}
            Order::Prepare { target } => {
                let after = self.random_ms(100, 2_500);
                self.set_timer(host, after, Timer::Discovered { target });
            }
            Order::Process { process, order: ProcessOrder::Start(start) } => {
                self.start_suite(host, process, start);
            }
            Order::Process { process, order } => {
                if self.agent(host).processes.contains(&process) {
                    self.order_suite(host, process, order);
                }
            }
            Order::Fact { session, fact } => self.learn_fact(host, session, &fact),
            Order::CleanUp { process } => {
                let after = self.random_ms(50, 3_000);
                self.set_timer(host, after, Timer::Cleaned { process });
            }
            Order::Forget => {
                self.agent(host).handover.inventory.forget(&run_id());
                self.forget(host);
            }
        }
    }

    /// Ends all processes, without waiting for reports on their way to the ledger.
    fn forget(&mut self, host: Host) {
        let processes = std::mem::take(&mut self.agent(host).processes);
        for process in processes {
            // Usually this is fast, but a process that waits for its disk takes longer.
            let max_ms = if self.rng.chance(6) { 3_000 } else { 60 };
            self.kill(host, process, ProcessEnd::Signal(9), max_ms);
        }
    }

    pub(crate) fn send_update(&mut self, host: Host, update: WorkerUpdate) {
        self.update_inventory(host, &update);
        let agent = self.agent(host);
        let number = match update {
            WorkerUpdate::Heartbeat { .. } => 0,
            _ => agent.outbox.push(update.clone()),
        };
        let acknowledged = agent.inbox.last();
        if let Some(stream) = agent.stream.filter(|_| agent.welcomed) {
            let frame = Frame { number, acknowledged, body: Body::Update(update) };
            self.send_frame(host, stream, frame);
        }
    }

    /// Sends a process event. Events stay in order, and wait for a report that is in flight to the ledger.
    pub(crate) fn send_event(&mut self, host: Host, process: ProcessId, event: ProcessEvent) {
        if self.agent(host).leaving && matches!(event, ProcessEvent::Ended { .. }) {
            return;
        }
        if let Some(suite) = self.suite_mut(host, process).filter(|suite| suite.shipping.is_some())
        {
            return suite.held_events.push(event);
        }
        self.send_update(host, WorkerUpdate::Process { process, event });
    }

    pub(crate) fn discovered(&mut self, host: Host, target: TargetId) {
        self.send_update(host, WorkerUpdate::Prepared { target });
    }

    pub(crate) fn cleaned(&mut self, host: Host, process: ProcessId) {
        self.send_update(host, WorkerUpdate::CleanedUp { process });
    }

    /// Reports that the worker's cluster has started or stopped responding.
    pub(crate) fn report_readiness(&mut self, host: Host, ready: bool) {
        if self.machines[host].up {
            self.agent(host).ready = ready;
            self.send_update(host, WorkerUpdate::ClusterReady { ready });
        }
    }

    pub(crate) fn heartbeat(&mut self, host: Host) {
        let now = self.local_time(host);
        let interval = self.setting.shape.limits.heartbeat;
        self.set_timer(host, interval, Timer::Heartbeat);
        self.check_connection(host);
        let agent = self.agent(host);
        match agent.stream {
            Some(stream) if now.since(agent.last_received) > scale::STREAM_TIMEOUT => {
                self.counts.count("worker left a silent coordinator");
                self.close_stream(host, stream, false);
                self.worker_lost_stream(host, stream);
            }
            Some(_) => {
                let early = self.fault == Some(Fault::LeavesTooEarly);
                let agent = self.agent(host);
                let leaves = agent.leaving && (agent.handover.alive.is_empty() || early);
                agent.leave_sent_at = leaves.then_some(now);
                self.send_update(host, WorkerUpdate::Heartbeat { sent_at: now, leaves });
                if let Some((suspended_for, isolated_for)) =
                    self.worker(host).planned_suspension.take().filter(|_| !self.healed)
                {
                    self.suspend_worker(host, suspended_for, isolated_for);
                }
            }
            None => self.connect(host),
        }
    }

    fn renew(&mut self, host: Host, sent_at: Moment) {
        let now = self.local_time(host);
        let from = if self.fault == Some(Fault::LeaseFromReceipt) { now } else { sent_at };
        let agent = self.agent(host);
        agent.lease_start = agent.lease_start.max(from);
        self.set_guard(host);
    }

    /// Tells the guards when the lease ends.
    fn set_guard(&mut self, host: Host) {
        let now = self.local_time(host);
        let deadline = self.agent(host).lease_start + self.setting.shape.limits.lease;
        let machine = &self.machines[host];
        let (life, real) = (machine.life, machine.clock.real(deadline.since(now)));
        self.at(real, Event::Guard { host, life });
    }

    pub(crate) fn lease_is_over(&mut self, host: Host) -> bool {
        let lease = self.setting.shape.limits.lease;
        let now = self.local_time(host);
        now >= self.agent(host).lease_start + lease
    }

    /// The guards check the lease. A paused worker cannot prevent that.
    pub(crate) fn guard(&mut self, host: Host, life: u32) {
        let over = self.machines[host].life == life && self.lease_is_over(host);
        if !over || self.fault == Some(Fault::GuardSleeps) {
            return;
        }
        for process in self.suites_of(host) {
            self.counts.count("killed at the end of the lease");
            self.kill(host, process, ProcessEnd::LeaseExpired, 60);
        }
    }

    pub(crate) fn learn_fact(&mut self, host: Host, session: SessionId, fact: &SessionFact) {
        if let SessionFact::BeforeSuite { state, .. } = fact {
            let passed = !state.is_failure();
            self.agent(host).facts.entry(session).or_insert(passed);
            self.advance_after_fact(host, session);
        }
    }
}

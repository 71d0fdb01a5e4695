//! The workers registered with the active coordinator, and sequenced message delivery to each.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::link::{ProcessEvent, ProcessOrder};
use multibeam_model::relay::{Inbox, Outbox};
use multibeam_model::{Moment, ProcessId, WorkerId};

use super::Stage;
use crate::fault::Fault;
use crate::message::{Body, Frame, Hello, Order, Packet, WorkerUpdate};
use crate::world::{Host, World, note};

/// All workers.
#[derive(Debug, Default)]
pub(crate) struct Workers {
    registered: BTreeMap<WorkerId, RegisteredWorker>,
    /// Workers that were given up, and when they were last heard from, if their processes may be alive. They
    /// may only come back under a new id.
    lost: BTreeMap<WorkerId, Option<Moment>>,
}

/// One worker.
#[derive(Debug)]
struct RegisteredWorker {
    hello: Hello,
    outbox: Outbox<Order>,
    inbox: Inbox,
    stream: Option<u64>,
    last_heard: Moment,
    unready: bool,
    /// Whether all processes that earlier coordinators had started there are dead, or were listed.
    settled: bool,
    /// Processes that this coordinator has started there, and whose end is not known.
    processes: BTreeSet<ProcessId>,
}

impl Workers {
    /// The latest time at which the lease of a worker can have been renewed; `None` if it has no processes.
    /// `sole` is when other coordinators could no longer renew any.
    pub(super) fn last_renewal(&self, worker: &WorkerId, sole: Moment) -> Option<Moment> {
        match self.registered.get(worker) {
            Some(registered) => (!registered.processes.is_empty() || !registered.settled)
                .then(|| registered.renewed(sole)),
            None => self.lost.get(worker).copied().unwrap_or(Some(sole)),
        }
    }

    pub(super) fn all(&self) -> Vec<(Hello, bool)> {
        self.registered
            .values()
            .map(|registered| (registered.hello.clone(), registered.unready))
            .collect()
    }
}

impl RegisteredWorker {
    /// The latest time at which its lease can have been renewed. Until it has ended the earlier processes, it
    /// may not even know that there is a new coordinator.
    fn renewed(&self, sole: Moment) -> Moment {
        if self.settled { self.last_heard } else { self.last_heard.max(sole) }
    }
}

impl World {
    pub(crate) fn connected(&mut self, host: Host, stream: u64, hello: Hello) {
        let Some(from) = self.streams.get(&stream).map(|stream| stream.worker) else { return };
        if !self.stream_delivers(from, host, stream) || !self.is_coordinator(host) {
            return;
        }
        let n = host - self.setting.nodes;
        let now = self.local_time(host);
        let is_active =
            self.considers_itself_active(n) || self.fault == Some(Fault::AcksOutOfOffice);
        let adopts = self.setting.adopts;
        let Some(active_state) = self.active_state(n).filter(|_| is_active) else {
            return self.close_stream(host, stream, false);
        };
        if adopts && matches!(active_state.stage, Stage::Loading) {
            // It serves once it knows the run.
            return self.close_stream(host, stream, false);
        }
        if active_state.workers.lost.contains_key(&hello.worker) {
            self.counts.count("worker refused");
            return self.close_stream(host, stream, true);
        }
        let epoch = active_state.epoch;
        let new = !active_state.workers.registered.contains_key(&hello.worker);
        let registered =
            active_state.workers.registered.entry(hello.worker.clone()).or_insert_with(|| {
                RegisteredWorker {
                    hello: hello.clone(),
                    outbox: Outbox::default(),
                    inbox: Inbox::default(),
                    stream: None,
                    last_heard: now,
                    unready: false,
                    settled: false,
                    processes: BTreeSet::new(),
                }
            });
        registered.last_heard = now;
        let old = registered.stream.replace(stream);
        let unacknowledged: Vec<(u64, Order)> = registered
            .outbox
            .unacknowledged()
            .map(|(number, order)| (number, order.clone()))
            .collect();
        let acknowledged = registered.inbox.last();
        if !new {
            self.counts.count("worker reconnected");
        }
        if let Some(old) = old {
            self.streams.remove(&old);
        }
        let mut frames = vec![(0, Order::Welcome { epoch })];
        frames.extend(unacknowledged);
        for (number, order) in frames {
            let frame = Frame { number, acknowledged, body: Body::Order(order) };
            self.send_frame(host, stream, frame);
        }
        if new {
            note!(self, "coordinator{n} welcomes {}", hello.worker);
            self.worker_joins(n, &hello, false);
        }
    }

    pub(crate) fn on_worker_frame(&mut self, host: Host, stream: u64, frame: Frame) {
        let n = host - self.setting.nodes;
        let now = self.local_time(host);
        let Some(active_state) = self.active_state(n) else { return };
        let matching = active_state
            .workers
            .registered
            .iter_mut()
            .find(|(_, registered)| registered.stream == Some(stream));
        let Some((worker, registered)) = matching else { return };
        let worker = worker.clone();
        registered.last_heard = now;
        registered.outbox.acknowledge(frame.acknowledged);
        let new = frame.number == 0 || registered.inbox.accept(frame.number);
        let Body::Update(update) = frame.body else { return };
        if !new {
            // This is rare, because the welcome says what has arrived.
            return;
        }
        self.on_worker_update(n, &worker, update);
    }

    fn on_worker_update(&mut self, n: usize, worker: &WorkerId, update: WorkerUpdate) {
        match update {
            WorkerUpdate::Heartbeat { sent_at, leaves } => {
                if self.considers_itself_active(n) || self.fault == Some(Fault::AcksOutOfOffice) {
                    self.send_now(n, worker, Order::HeartbeatAck { sent_at });
                    if leaves {
                        self.worker_leaves(n, worker);
                    }
                }
            }
            WorkerUpdate::Prepared { target } => self.on_worker_prepared(n, worker, target),
            // The inventory covers all events that the worker sent before it.
            WorkerUpdate::Process { .. }
                if self.setting.adopts
                    && self
                        .registered_worker(n, worker)
                        .is_none_or(|registered| !registered.settled) => {}
            WorkerUpdate::Process { process, event: update } => {
                if matches!(update, ProcessEvent::Ended { .. })
                    && let Some(registered) = self.registered_worker(n, worker)
                {
                    registered.processes.remove(&process);
                    self.finish_takeover(n);
                }
                self.on_process_event(n, process, update);
            }
            WorkerUpdate::ClusterReady { ready } => {
                if let Some(registered) = self.registered_worker(n, worker) {
                    registered.unready = !ready;
                }
                self.cluster_ready(n, worker, ready);
            }
            WorkerUpdate::CleanedUp { process } => self.cleaned_up(n, process),
            WorkerUpdate::Inventory { epoch, processes } => {
                let Some(active_state) =
                    self.active_state(n).filter(|active_state| active_state.epoch == epoch)
                else {
                    return;
                };
                if let Some(registered) = active_state.workers.registered.get_mut(worker) {
                    registered.settled = true;
                    let alive = processes.iter().filter(|process| !process.has_ended());
                    registered.processes.extend(alive.map(|process| process.process));
                }
                self.adopt_processes(n, worker, processes);
            }
            WorkerUpdate::Settled { epoch } => {
                let Some(active_state) =
                    self.active_state(n).filter(|active_state| active_state.epoch == epoch)
                else {
                    return;
                };
                if let Some(registered) = active_state.workers.registered.get_mut(worker) {
                    registered.settled = true;
                }
                self.finish_takeover(n);
            }
        }
    }

    fn registered_worker(&mut self, n: usize, worker: &WorkerId) -> Option<&mut RegisteredWorker> {
        self.active_state(n)?.workers.registered.get_mut(worker)
    }

    pub(crate) fn coordinator_lost_stream(&mut self, host: Host, stream: u64) {
        let n = host - self.setting.nodes;
        self.streams.remove(&stream);
        let Some(active_state) = self.active_state(n) else { return };
        for registered in active_state.workers.registered.values_mut() {
            registered.stream.take_if(|open| *open == stream);
        }
    }

    pub(super) fn close_streams(&mut self, n: usize) {
        let host = self.coordinator_host(n);
        let Some(active_state) = self.active_state(n) else { return };
        let open = active_state
            .workers
            .registered
            .values_mut()
            .filter_map(|registered| registered.stream.take());
        for stream in open.collect::<Vec<_>>() {
            self.close_stream(host, stream, false);
        }
    }

    /// Sends an order, and repeats it until it has arrived.
    pub(super) fn send_order(&mut self, n: usize, worker: &WorkerId, order: Order) {
        let host = self.coordinator_host(n);
        let Some(registered) = self.registered_worker(n, worker) else { return };
        if let Order::Process { process, order: ProcessOrder::Start(_) } = &order {
            registered.processes.insert(*process);
        }
        let number = registered.outbox.push(order.clone());
        let acknowledged = registered.inbox.last();
        if let Some(stream) = registered.stream {
            let frame = Frame { number, acknowledged, body: Body::Order(order) };
            self.send_frame(host, stream, frame);
        }
    }

    /// Sends an order that is useless later, so it is not repeated.
    fn send_now(&mut self, n: usize, worker: &WorkerId, order: Order) {
        let host = self.coordinator_host(n);
        let Some(registered) = self.registered_worker(n, worker) else { return };
        let acknowledged = registered.inbox.last();
        if let Some(stream) = registered.stream {
            let frame = Frame { number: 0, acknowledged, body: Body::Order(order) };
            self.send_on_stream(host, stream, Packet::Frame { stream, frame });
        }
    }

    /// Gives up the workers that were silent for longer than their lease and its margin.
    pub(super) fn expire_workers(&mut self, n: usize) {
        let now = self.local_time(self.coordinator_host(n));
        let timeout = self.worker_loss_timeout();
        let Some(active_state) = self.active_state(n) else { return };
        let sole = active_state.sole_since();
        let silent = |registered: &RegisteredWorker| now.since(registered.renewed(sole)) > timeout;
        let registered = active_state.workers.registered.iter();
        let expired: Vec<WorkerId> = registered
            .filter(|(_, registered)| silent(registered))
            .map(|(id, _)| id.clone())
            .collect();
        for worker in expired {
            if let Some(registered) = self
                .active_state(n)
                .and_then(|active_state| active_state.workers.registered.remove(&worker))
            {
                if let Some(active_state) = self.active_state(n) {
                    active_state
                        .workers
                        .lost
                        .insert(worker.clone(), Some(registered.renewed(sole)));
                }
                self.counts.count("worker given up");
                self.check_nothing_lives(n, &worker);
                note!(self, "coordinator{n} gives {worker} up");
                self.worker_lost(n, &worker);
            }
        }
    }

    /// A worker has shut down cleanly, so its lease does not matter.
    fn worker_leaves(&mut self, n: usize, worker: &WorkerId) {
        let Some(active_state) = self.active_state(n) else { return };
        if active_state.workers.registered.get(worker).is_none_or(|registered| !registered.settled)
        {
            return;
        }
        active_state.workers.registered.remove(worker);
        active_state.workers.lost.insert(worker.clone(), None);
        self.counts.count("worker left");
        self.check_nothing_lives(n, worker);
        self.finish_takeover(n);
        self.worker_lost(n, worker);
    }

    /// Checks the purpose of leases and margins: if a worker is given up, its processes are dead.
    fn check_nothing_lives(&mut self, n: usize, worker: &WorkerId) {
        let newest = self.rules.state.epoch();
        if self.active_state(n).is_none_or(|active_state| active_state.epoch != newest) {
            // Its reports would be ignored.
            return;
        }
        let index = self.workers.iter().position(|host| host.id == *worker);
        let Some(host) = index.map(|n| self.worker_host(n)) else { return };
        let survivor =
            self.suites.iter().find(|((suite_host, _), suite)| *suite_host == host && !suite.dead);
        if let Some(((_, process), _)) = survivor {
            self.rules.record_violation(format!(
                "{worker} was given up, but its process {process} is alive"
            ));
        }
    }

    pub(super) fn worker_loss_timeout(&self) -> Duration {
        let limits = &self.setting.shape.limits;
        if self.fault == Some(Fault::NoMargin) {
            limits.lease
        } else {
            limits.worker_loss_timeout()
        }
    }

    /// Tells all workers to forget the run, because it is over or belongs to another coordinator.
    pub(super) fn release_workers(&mut self, n: usize) {
        let Some(active_state) = self.active_state(n) else { return };
        let Stage::Active(run) = &mut active_state.stage else { return };
        let workers: Vec<WorkerId> = std::mem::take(&mut run.workers).into_keys().collect();
        for worker in workers {
            self.send_order(n, &worker, Order::Forget);
        }
    }
}

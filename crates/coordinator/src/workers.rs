//! The workers that this coordinator knows, and the numbered delivery of messages to them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::inventory::ListedProcess;
use multibeam_model::link::{CoordinatorMessage, Hello, ProcessOrder};
use multibeam_model::load::Load;
use multibeam_model::relay::{Inbox, Outbox};
use multibeam_model::{Epoch, Moment, ProcessId, RunId, WorkerId};
use multibeam_proto::coordinator::v1 as wire;
use tokio::sync::mpsc;
use tonic::Status;

use crate::clock::Clock;

/// How many messages may wait for one stream. A worker that reads too slowly loses its stream, and gets
/// everything again on the next one.
pub(crate) const STREAM_QUEUE: usize = 1024;

/// The sending half of a worker's stream.
pub(crate) type ToStream = mpsc::Sender<Result<wire::CoordinatorMessage, Status>>;

/// All workers.
#[derive(Debug, Default)]
pub(crate) struct Workers {
    known: BTreeMap<WorkerId, Worker>,
    /// Workers that are gone, with the time when their leases were last renewed if their processes may be
    /// alive. Their attempts are lost, so they cannot come back under the same id.
    lost: BTreeMap<WorkerId, Option<Moment>>,
    /// The time since which no earlier coordinator can have renewed a lease.
    sole_since: Moment,
}

/// One worker.
#[derive(Debug)]
pub(crate) struct Worker {
    /// What the worker has said about itself.
    pub(crate) hello: Hello,
    /// Messages with their trace contexts.
    outbox: Outbox<(CoordinatorMessage, Vec<String>)>,
    inbox: Inbox,
    stream: Option<(u64, ToStream)>,
    heard: Moment,
    /// The last answer of its cluster, if the cluster is not ready.
    unready: Option<String>,
    /// The worker's last reading, if it has `processes: auto`.
    load: Option<Load>,
    /// Whether the worker has sent its inventory. Only news after the inventory is new to this coordinator.
    has_inventory: bool,
    /// The processes that the worker has or was ordered to start, except for those whose end it has reported.
    processes: BTreeSet<(RunId, ProcessId)>,
}

/// The answer to a worker that shuts down. It is sent when this is dropped, and the stream ends.
#[derive(Debug)]
pub(crate) struct Farewell {
    worker: Worker,
    sent_at: Moment,
}

impl Farewell {
    /// The cluster of the worker.
    pub(crate) fn cluster(&self) -> &str {
        &self.worker.hello.cluster
    }
}

impl Drop for Farewell {
    fn drop(&mut self) {
        self.worker.put(CoordinatorMessage::HeartbeatAck { sent_at: self.sent_at }, Vec::new(), 0);
    }
}

impl Workers {
    /// The number of workers with a lease.
    pub(crate) fn count(&self) -> usize {
        self.known.len()
    }

    /// Records that a worker has opened a stream. Returns whether the worker is new.
    ///
    /// # Errors
    /// If the worker was given up, or already knows a newer coordinator.
    pub(crate) fn connect(
        &mut self,
        hello: Hello,
        stream: u64,
        sender: ToStream,
        epoch: Epoch,
        now: Moment,
    ) -> Result<bool, Status> {
        if self.lost.contains_key(&hello.worker) {
            return Err(Status::failed_precondition(
                "this worker was given up; it has to connect again under a new id",
            ));
        }
        if hello.epoch > epoch {
            return Err(Status::unavailable("a newer coordinator is active"));
        }
        let new = !self.known.contains_key(&hello.worker);
        let worker = self.known.entry(hello.worker.clone()).or_insert_with(|| Worker {
            hello: hello.clone(),
            outbox: Outbox::default(),
            inbox: Inbox::default(),
            stream: None,
            heard: now,
            unready: None,
            load: None,
            has_inventory: false,
            processes: BTreeSet::new(),
        });
        worker.hello = hello;
        worker.heard = now;
        worker.stream = Some((stream, sender));
        worker.put(CoordinatorMessage::Welcome { epoch }, Vec::new(), 0);
        let again: Vec<_> =
            worker.outbox.unacknowledged().map(|(number, m)| (number, m.clone())).collect();
        for (number, (message, contexts)) in again {
            worker.put(message, contexts, number);
        }
        Ok(new)
    }

    /// Records that a stream has ended. The worker may come back until its lease is over.
    pub(crate) fn disconnect(&mut self, worker: &WorkerId, stream: u64) {
        if let Some(worker) = self.known.get_mut(worker)
            && worker.stream.as_ref().is_some_and(|(number, _)| *number == stream)
        {
            worker.stream = None;
        }
    }

    /// Notes that a message has arrived. Returns whether it is new.
    pub(crate) fn heard(
        &mut self,
        worker: &WorkerId,
        number: u64,
        acknowledged: u64,
        now: Moment,
    ) -> bool {
        let Some(worker) = self.known.get_mut(worker) else { return false };
        worker.heard = now;
        worker.outbox.acknowledge(acknowledged);
        number == 0 || worker.inbox.accept(number)
    }

    /// Sends a message and repeats it until it has arrived. Orders that the worker does not understand are
    /// left out.
    pub(crate) fn send(
        &mut self,
        to: &WorkerId,
        message: CoordinatorMessage,
        contexts: Vec<String>,
    ) {
        if let Some(worker) = self.known.get_mut(to) {
            if let CoordinatorMessage::Process { run, process, order } = &message {
                if order.format() > worker.hello.format {
                    return;
                }
                if matches!(order, ProcessOrder::Start(_)) {
                    worker.processes.insert((run.clone(), *process));
                }
            }
            let number = worker.outbox.push((message.clone(), contexts.clone()));
            worker.put(message, contexts, number);
        }
    }

    /// Records that a worker has sent its inventory.
    pub(crate) fn set_inventory(
        &mut self,
        worker: &WorkerId,
        processes: &[(RunId, ListedProcess)],
    ) {
        if let Some(worker) = self.known.get_mut(worker) {
            worker.has_inventory = true;
            let alive = processes.iter().filter(|(_, process)| !process.has_ended());
            worker.processes.extend(alive.map(|(run, process)| (run.clone(), process.process)));
        }
    }

    /// Whether a worker has sent its inventory, so that its news is new to this coordinator.
    pub(crate) fn has_inventory(&self, worker: &WorkerId) -> bool {
        self.known.get(worker).is_some_and(|worker| worker.has_inventory)
    }

    /// Records that a process is gone.
    pub(crate) fn ended(&mut self, worker: &WorkerId, run: &RunId, process: ProcessId) {
        if let Some(worker) = self.known.get_mut(worker) {
            worker.processes.remove(&(run.clone(), process));
        }
    }

    /// The latest time at which the lease of a worker can have been renewed, if the worker may still have
    /// processes of a run. If it never connected, this is when earlier coordinators can have granted their
    /// last lease.
    pub(crate) fn last_renewal(&self, worker: &WorkerId, run: &RunId) -> Option<Moment> {
        match self.known.get(worker) {
            Some(known) => {
                let any = known.processes.iter().any(|(of, _)| of == run);
                (any || !known.has_inventory).then(|| known.renewed(self.sole_since))
            }
            None => self.lost.get(worker).copied().unwrap_or(Some(self.sole_since)),
        }
    }

    /// Sends a message that is useless later, so it is not repeated.
    pub(crate) fn send_now(&mut self, to: &WorkerId, message: CoordinatorMessage) {
        if let Some(worker) = self.known.get_mut(to) {
            worker.put(message, Vec::new(), 0);
        }
    }

    /// Notes whether the cluster of a worker is ready, also for runs that begin later.
    pub(crate) fn cluster_ready(&mut self, worker: &WorkerId, ready: bool, detail: &str) {
        if let Some(worker) = self.known.get_mut(worker) {
            worker.unready = (!ready).then(|| detail.to_owned());
        }
    }

    /// Notes the reading of a worker, for runs that begin later.
    pub(crate) fn measured(&mut self, worker: &WorkerId, load: Load) {
        if let Some(worker) = self.known.get_mut(worker) {
            worker.load = Some(load);
        }
    }

    /// The last reading of a worker.
    pub(crate) fn load(&self, worker: &WorkerId) -> Option<Load> {
        self.known.get(worker)?.load
    }

    /// The workers of a cluster, each with the cluster's last answer to it if that was not "ready".
    pub(crate) fn of_cluster<'a>(
        &'a self,
        name: &'a str,
    ) -> impl Iterator<Item = (&'a Hello, Option<&'a str>)> {
        let workers = self.known.values().filter(move |worker| worker.hello.cluster == name);
        workers.map(|worker| (&worker.hello, worker.unready.as_deref()))
    }

    /// Notes that an earlier coordinator may have renewed leases for this long after this one became active.
    pub(crate) fn expect_other_renewals(&mut self, after: Duration) {
        self.sole_since = Clock::START + after;
    }

    /// The latest time at which the lease of a worker can have been renewed; `None` for an unknown worker.
    pub(crate) fn renewed(&self, worker: &WorkerId) -> Option<Moment> {
        self.known.get(worker).map(|worker| worker.renewed(self.sole_since))
    }

    /// Removes and returns the workers that were silent for longer than this.
    pub(crate) fn expire(&mut self, patience: Duration, now: Moment) -> Vec<Hello> {
        let silent = |worker: &Worker| now.since(worker.renewed(self.sole_since)) > patience;
        let gone: Vec<WorkerId> = self
            .known
            .iter()
            .filter(|(_, worker)| silent(worker))
            .map(|(id, _)| id.clone())
            .collect();
        gone.iter().filter_map(|id| self.remove(id)).collect()
    }

    /// Gives a worker up.
    pub(crate) fn remove(&mut self, worker: &WorkerId) -> Option<Hello> {
        let removed = self.known.remove(worker)?;
        self.lost.insert(worker.clone(), Some(removed.renewed(self.sole_since)));
        Some(removed.hello)
    }

    /// A worker shuts down, and all its processes have ended. If it has not sent its inventory, the message
    /// may be for an earlier coordinator, and the worker stays.
    pub(crate) fn leave(&mut self, worker: &WorkerId, sent_at: Moment) -> Option<Farewell> {
        if !self.has_inventory(worker) {
            return None;
        }
        self.lost.insert(worker.clone(), None);
        Some(Farewell { worker: self.known.remove(worker)?, sent_at })
    }
}

impl Worker {
    /// The latest time at which its lease can have been renewed. A worker that has sent its inventory obeys
    /// only this coordinator. Before that, it may not even know that there is a new one.
    fn renewed(&self, sole_since: Moment) -> Moment {
        if self.has_inventory { self.heard } else { self.heard.max(sole_since) }
    }

    fn put(&mut self, message: CoordinatorMessage, traceparents: Vec<String>, number: u64) {
        let Some((_, stream)) = &self.stream else { return };
        let acknowledged = self.inbox.last();
        let frame =
            wire::CoordinatorMessage { number, acknowledged, traceparents, ..message.into() };
        if stream.try_send(Ok(frame)).is_err() {
            self.stream = None;
        }
    }
}

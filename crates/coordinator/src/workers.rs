//! The coordinator's registry of workers, and reliable delivery of messages to them, with sequence numbers and
//! acknowledgements.
//!
//! A lease is renewed only for work that the worker has and can report. So a worker that cannot reach the ledger
//! loses its lease, and is not admitted to runs when it starts again.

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

/// How many messages may be queued on one stream. If the queue overflows, the stream is closed, and unacknowledged
/// messages are resent when the worker reconnects.
pub(crate) const STREAM_CAPACITY: usize = 1024;

/// How long a worker without processes keeps its lease while only it cannot reach the ledger. Coordinator and worker
/// notice the start and the end of a shared outage within less than this time.
const IDLE_CUT_OFF_TIMEOUT: Duration = Duration::from_secs(10);

/// The sending half of a worker's stream.
pub(crate) type WorkerStreamSender = mpsc::Sender<Result<wire::CoordinatorMessage, Status>>;

/// The workers that hold a lease, and those that no longer do.
#[derive(Debug, Default)]
pub(crate) struct Workers {
    active: BTreeMap<WorkerId, Worker>,
    /// Workers that were lost or have shut down, and so may not reconnect under the same id. The value is the worker's
    /// last lease renewal, or `None` if all its processes are known to have exited.
    lost: BTreeMap<WorkerId, Option<Moment>>,
    /// The time after which only this coordinator can renew leases.
    exclusive_since: Moment,
    /// Whether this coordinator cannot use the ledger either.
    pub(crate) is_ledger_down: bool,
    /// Whether the ledger has changed under the earlier coordinators, so that their workers may rely on what it lacks.
    pub(crate) has_ledger_changed: bool,
}

/// A worker that holds a lease.
#[derive(Debug)]
pub(crate) struct Worker {
    /// The worker's handshake.
    pub(crate) hello: Hello,
    /// Why the worker cannot store results, if it cannot.
    pub(crate) ledger_outage: Option<String>,
    /// Whether runs may use the worker. A worker that has just started must first reach the ledger.
    is_admitted: bool,
    /// Messages with their trace contexts.
    outbox: Outbox<(CoordinatorMessage, Vec<String>)>,
    inbox: Inbox,
    stream: Option<(u64, WorkerStreamSender)>,
    /// When the worker was last heard from while it was not cut off from the ledger.
    last_heard: Moment,
    /// Why the worker's cluster is not ready, if it is not.
    unready_reason: Option<String>,
    /// The worker's last load measurement, if it has `processes: auto`.
    load: Option<Load>,
    /// Whether the worker has sent its inventory (its list of processes), which includes all earlier updates.
    has_inventory: bool,
    /// The processes that the worker has or was ordered to start, except for those whose end it has reported.
    processes: BTreeSet<(RunId, ProcessId)>,
}

/// A guard for a worker that is shutting down. Dropping the guard acknowledges the shutdown and closes the worker's
/// stream.
#[derive(Debug)]
pub(crate) struct ShutdownAck {
    worker: Worker,
    sent_at: Moment,
}

impl ShutdownAck {
    pub(crate) fn cluster(&self) -> &str {
        &self.worker.hello.cluster
    }
}

impl Drop for ShutdownAck {
    fn drop(&mut self) {
        self.worker.write_frame(
            CoordinatorMessage::HeartbeatAck { sent_at: self.sent_at },
            Vec::new(),
            0,
        );
    }
}

impl Workers {
    /// The number of workers with a lease.
    pub(crate) fn count(&self) -> usize {
        self.active.len()
    }

    /// The number of admitted workers of each cluster that has any.
    pub(crate) fn count_by_cluster(&self) -> BTreeMap<String, u32> {
        let mut counts = BTreeMap::new();
        for worker in self.active.values().filter(|worker| worker.is_admitted) {
            *counts.entry(worker.hello.cluster.clone()).or_default() += 1;
        }
        counts
    }

    /// Records that a worker has opened a stream. Returns whether it is admitted with this stream.
    ///
    /// # Errors
    /// If the worker was declared lost, has restarted under the same id, is from before a change of the ledger, or
    /// already knows a newer coordinator.
    pub(crate) fn connect(
        &mut self,
        hello: Hello,
        ledger_outage: Option<String>,
        stream: (u64, WorkerStreamSender),
        epoch: Epoch,
        now: Moment,
    ) -> Result<bool, Status> {
        let has_just_started = hello.epoch == Epoch(0);
        // Workers before 0.8 get the same id when their container restarts. The processes of that id are dead.
        if self.lost.contains_key(&hello.worker)
            || has_just_started && self.has_inventory(&hello.worker)
        {
            return Err(Status::failed_precondition(
                "this worker was given up; it has to connect again under a new id",
            ));
        }
        if self.has_ledger_changed && !has_just_started && !self.active.contains_key(&hello.worker)
        {
            return Err(Status::failed_precondition(
                "the ledger has changed since this worker started",
            ));
        }
        if hello.epoch > epoch {
            return Err(Status::unavailable("a newer coordinator is active"));
        }
        let is_new = !self.active.contains_key(&hello.worker);
        let worker = self.active.entry(hello.worker.clone()).or_insert_with(|| Worker {
            hello: hello.clone(),
            ledger_outage: None,
            is_admitted: false,
            outbox: Outbox::default(),
            inbox: Inbox::default(),
            stream: None,
            last_heard: now,
            unready_reason: None,
            load: None,
            has_inventory: false,
            processes: BTreeSet::new(),
        });
        if ledger_outage.is_none() || !worker.is_cut_off(self.is_ledger_down) {
            worker.last_heard = now;
        }
        // A worker that comes from an earlier coordinator may have processes, which their runs have to adopt.
        let may_work = ledger_outage.is_none() || is_new && !has_just_started;
        let is_newly_admitted = may_work && !worker.is_admitted;
        worker.is_admitted |= may_work;
        worker.hello = hello;
        worker.ledger_outage = ledger_outage;
        worker.stream = Some(stream);
        worker.write_frame(CoordinatorMessage::Welcome { epoch }, Vec::new(), 0);
        let to_resend: Vec<_> =
            worker.outbox.unacknowledged().map(|(number, m)| (number, m.clone())).collect();
        for (number, (message, contexts)) in to_resend {
            worker.write_frame(message, contexts, number);
        }
        Ok(is_newly_admitted)
    }

    /// Records that a stream has ended. The worker may come back until its lease is over.
    pub(crate) fn disconnect(&mut self, worker: &WorkerId, stream: u64) {
        if let Some(worker) = self.active.get_mut(worker)
            && worker.stream.as_ref().is_some_and(|(number, _)| *number == stream)
        {
            worker.stream = None;
        }
    }

    /// Records the arrival of the message with sequence number `number`. Returns false for a duplicate or an unknown
    /// worker. Number 0 marks a message that is never resent.
    pub(crate) fn accept_message(
        &mut self,
        worker: &WorkerId,
        number: u64,
        acknowledged: u64,
        now: Moment,
    ) -> bool {
        let Some(worker) = self.active.get_mut(worker) else { return false };
        if !worker.is_cut_off(self.is_ledger_down) {
            worker.last_heard = now;
        }
        worker.outbox.acknowledge(acknowledged);
        number == 0 || worker.inbox.accept(number)
    }

    /// Sends a message, and resends it after reconnects until it is acknowledged. An order is dropped if the worker's
    /// protocol version is too old to understand it.
    pub(crate) fn send(
        &mut self,
        recipient: &WorkerId,
        message: CoordinatorMessage,
        contexts: Vec<String>,
    ) {
        if let Some(worker) = self.active.get_mut(recipient) {
            if let CoordinatorMessage::Process { run, process, order } = &message {
                if order.format() > worker.hello.format {
                    return;
                }
                if matches!(order, ProcessOrder::Start(_)) {
                    worker.processes.insert((run.clone(), *process));
                }
            }
            let number = worker.outbox.push((message.clone(), contexts.clone()));
            worker.write_frame(message, contexts, number);
        }
    }

    /// Records that a worker has sent its inventory.
    pub(crate) fn set_inventory(
        &mut self,
        worker: &WorkerId,
        processes: &[(RunId, ListedProcess)],
    ) {
        if let Some(worker) = self.active.get_mut(worker) {
            worker.has_inventory = true;
            let alive = processes.iter().filter(|(_, process)| !process.has_ended());
            worker.processes.extend(alive.map(|(run, process)| (run.clone(), process.process)));
        }
    }

    /// Whether a worker has sent its inventory. Its process updates are ignored until then.
    pub(crate) fn has_inventory(&self, worker: &WorkerId) -> bool {
        self.active.get(worker).is_some_and(|worker| worker.has_inventory)
    }

    /// Records that a process has exited.
    pub(crate) fn remove_process(&mut self, worker: &WorkerId, run: &RunId, process: ProcessId) {
        if let Some(worker) = self.active.get_mut(worker) {
            worker.processes.remove(&(run.clone(), process));
        }
    }

    /// The latest possible time of a worker's last lease renewal; `None` if the worker is known to have no processes of
    /// `run`. For a worker that never connected, returns the last moment at which an earlier coordinator could renew
    /// leases.
    pub(crate) fn last_lease_renewal_for_run(
        &self,
        worker: &WorkerId,
        run: &RunId,
    ) -> Option<Moment> {
        match self.active.get(worker) {
            Some(state) => {
                let has_processes =
                    state.processes.iter().any(|(process_run, _)| process_run == run);
                (has_processes || !state.has_inventory)
                    .then(|| state.lease_renewed_at(self.exclusive_since))
            }
            None => self.lost.get(worker).copied().unwrap_or(Some(self.exclusive_since)),
        }
    }

    /// Renews a worker's lease, unless the worker is cut off from the ledger.
    pub(crate) fn acknowledge_heartbeat(&mut self, recipient: &WorkerId, sent_at: Moment) {
        if let Some(worker) = self.active.get_mut(recipient)
            && !worker.is_cut_off(self.is_ledger_down)
        {
            worker.write_frame(CoordinatorMessage::HeartbeatAck { sent_at }, Vec::new(), 0);
        }
    }

    /// The workers that have sent their inventory.
    pub(crate) fn with_inventory(&self) -> Vec<WorkerId> {
        self.active.keys().filter(|id| self.has_inventory(id)).cloned().collect()
    }

    /// The workers that cannot store results, each with its reason.
    pub(crate) fn ledger_outages(&self) -> impl Iterator<Item = (&Hello, &str)> {
        self.active
            .values()
            .filter_map(|worker| Some((&worker.hello, worker.ledger_outage.as_deref()?)))
    }

    /// Records whether a worker's cluster is ready, for runs that start later.
    pub(crate) fn set_cluster_ready(&mut self, worker: &WorkerId, ready: bool, detail: &str) {
        if let Some(worker) = self.active.get_mut(worker) {
            worker.unready_reason = (!ready).then(|| detail.to_owned());
        }
    }

    /// Records a worker's load measurement, for runs that start later.
    pub(crate) fn set_load(&mut self, worker: &WorkerId, load: Load) {
        if let Some(worker) = self.active.get_mut(worker) {
            worker.load = Some(load);
        }
    }

    /// A worker's last load measurement.
    pub(crate) fn measured_load(&self, worker: &WorkerId) -> Option<Load> {
        self.active.get(worker)?.load
    }

    /// The admitted workers of a cluster, each with its `unready_reason`.
    pub(crate) fn in_cluster<'a>(
        &'a self,
        name: &'a str,
    ) -> impl Iterator<Item = (&'a Hello, Option<&'a str>)> {
        let workers = self
            .active
            .values()
            .filter(move |worker| worker.is_admitted && worker.hello.cluster == name);
        workers.map(|worker| (&worker.hello, worker.unready_reason.as_deref()))
    }

    /// Notes that an earlier coordinator may have renewed leases for this long after this one became active.
    pub(crate) fn set_predecessor_lease_margin(&mut self, margin: Duration) {
        self.exclusive_since = Clock::START + margin;
    }

    /// The latest time at which the lease of a worker can have been renewed; `None` for an unknown worker.
    pub(crate) fn lease_renewed_at(&self, worker: &WorkerId) -> Option<Moment> {
        self.active.get(worker).map(|worker| worker.lease_renewed_at(self.exclusive_since))
    }

    /// Removes and returns the workers whose lease was last renewed more than `timeout` ago.
    pub(crate) fn remove_expired(&mut self, timeout: Duration, now: Moment) -> Vec<Worker> {
        let silent = |worker: &Worker| {
            let is_idle = worker.has_inventory && worker.processes.is_empty();
            let is_useless = is_idle && worker.is_cut_off(self.is_ledger_down);
            let timeout = if is_useless { timeout.min(IDLE_CUT_OFF_TIMEOUT) } else { timeout };
            now.since(worker.lease_renewed_at(self.exclusive_since)) > timeout
        };
        let expired: Vec<WorkerId> = self
            .active
            .iter()
            .filter(|(_, worker)| silent(worker))
            .map(|(id, _)| id.clone())
            .collect();
        expired.iter().filter_map(|id| self.remove(id)).collect()
    }

    /// Declares a worker lost.
    pub(crate) fn remove(&mut self, worker: &WorkerId) -> Option<Worker> {
        let removed = self.active.remove(worker)?;
        self.lost.insert(worker.clone(), Some(removed.lease_renewed_at(self.exclusive_since)));
        Some(removed)
    }

    /// Removes a worker that has announced its shutdown and has no processes left. A worker that has not sent its
    /// inventory is kept, because the announcement may have been meant for an earlier coordinator.
    pub(crate) fn remove_on_shutdown(
        &mut self,
        worker: &WorkerId,
        sent_at: Moment,
    ) -> Option<ShutdownAck> {
        if !self.has_inventory(worker) {
            return None;
        }
        self.lost.insert(worker.clone(), None);
        Some(ShutdownAck { worker: self.active.remove(worker)?, sent_at })
    }
}

impl Worker {
    /// Whether the worker may have work that it cannot report, although the ledger works.
    fn is_cut_off(&self, is_ledger_down: bool) -> bool {
        self.is_admitted && self.ledger_outage.is_some() && !is_ledger_down
    }

    /// The latest time at which the worker's lease can have been renewed. A worker that has sent its inventory obeys
    /// only this coordinator. Until then, it may still get renewals from the previous coordinator.
    fn lease_renewed_at(&self, exclusive_since: Moment) -> Moment {
        if self.has_inventory { self.last_heard } else { self.last_heard.max(exclusive_since) }
    }

    fn write_frame(&mut self, message: CoordinatorMessage, traceparents: Vec<String>, number: u64) {
        let Some((_, stream)) = &self.stream else { return };
        let acknowledged = self.inbox.last();
        let frame =
            wire::CoordinatorMessage { number, acknowledged, traceparents, ..message.into() };
        if stream.try_send(Ok(frame)).is_err() {
            self.stream = None;
        }
    }
}

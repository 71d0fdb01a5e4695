//! Delays resuming a run until its survivors, the suite processes from before the resume, must have exited.
//!
//! Survivors exist if the run had ended or could not be taken over, so that no coordinator adopted its processes. An
//! unreachable worker keeps such processes running until its lease expires. Their specs must not be reassigned before
//! that expiry.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_model::record::RunRecord;
use multibeam_model::{Moment, RunId, WorkerId};
use tokio::sync::oneshot;

use crate::workers::Workers;

/// A run's processes that are not known to have exited.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SurvivingProcesses {
    run: RunId,
    /// The workers that may have such processes.
    workers: BTreeSet<WorkerId>,
    /// How long the processes can live after the last renewal of their worker's lease.
    worker_timeout: Duration,
}

impl SurvivingProcesses {
    /// Finds the workers that may have survivors: workers with a started process that has no recorded exit, or with an
    /// unfinished attempt. No worker is missed, because process starts and attempts are recorded in the ledger before
    /// the worker is told of them.
    pub(crate) fn from_record(record: &RunRecord, worker_timeout: Duration) -> Self {
        let open = record.sessions.values().filter(|session| session.closed.is_none());
        let processes = open.flat_map(|session| session.processes.values());
        let alive = processes.filter(|process| process.ended.is_none());
        let alive = alive.map(|process| process.worker.clone());
        let live = record.live_attempts().map(|(_, attempt)| attempt.worker.clone());
        Self { run: record.run.clone(), workers: alive.chain(live).collect(), worker_timeout }
    }

    /// Whether none of the processes can be alive. `last_renewal` is [`Workers::last_lease_renewal_for_run`] for the run.
    fn have_exited(&self, now: Moment, last_renewal: impl Fn(&WorkerId) -> Option<Moment>) -> bool {
        let has_expired = |renewed: Moment| now.since(renewed) > self.worker_timeout;
        self.workers.iter().all(|worker| last_renewal(worker).is_none_or(has_expired))
    }
}

/// Resume requests that wait for their survivors to exit.
#[derive(Debug, Default)]
pub(crate) struct PendingResumes {
    waiting: Vec<(SurvivingProcesses, oneshot::Sender<()>)>,
}

impl PendingResumes {
    /// Registers a request, which gets its reply once the survivors have exited.
    pub(crate) fn add(&mut self, survivors: SurvivingProcesses, reply: oneshot::Sender<()>) {
        tracing::info!(run = %survivors.run, workers = ?survivors.workers, "waiting for processes that an earlier coordinator left running");
        self.waiting.push((survivors, reply));
    }

    /// Replies to the requests whose survivors have exited. Call this whenever a worker's state changes, and
    /// periodically, because leases expire without a message.
    pub(crate) fn reply_if_survivors_exited(&mut self, now: Moment, workers: &Workers) {
        for (survivors, reply) in std::mem::take(&mut self.waiting) {
            if survivors.have_exited(now, |worker| {
                workers.last_lease_renewal_for_run(worker, &survivors.run)
            }) {
                // The caller may have disconnected.
                let _ = reply.send(());
            } else if !reply.is_closed() {
                self.waiting.push((survivors, reply));
            }
        }
    }
}

#[cfg(test)]
mod tests;

//! Suite processes that may still be alive when their run is resumed.
//!
//! No coordinator could adopt them, because the run had ended, or nobody could take it over. A worker that
//! cannot be reached keeps them running until its lease is over, so the groups that they may still run are
//! not assigned again before that.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_model::record::RunRecord;
use multibeam_model::{Moment, RunId, WorkerId};
use tokio::sync::oneshot;

use crate::workers::Workers;

/// The processes of a run whose end is not known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SurvivingProcesses {
    run: RunId,
    /// The workers that may have such processes.
    workers: BTreeSet<WorkerId>,
    /// How long the processes can live after the last renewal of their worker's lease.
    worker_timeout: Duration,
}

impl SurvivingProcesses {
    /// The processes that may be alive according to the record of a run: those that were ordered to start and
    /// whose end is not known, with or without an attempt, and those of live attempts. This is complete,
    /// because both are in the ledger before a worker gets an order.
    pub(crate) fn from_record(record: &RunRecord, worker_timeout: Duration) -> Self {
        let open = record.sessions.values().filter(|session| session.closed.is_none());
        let processes = open.flat_map(|session| session.processes.values());
        let alive = processes.filter(|process| process.ended.is_none());
        let alive = alive.map(|process| process.worker.clone());
        let live = record.live().map(|(_, attempt)| attempt.worker.clone());
        Self { run: record.run.clone(), workers: alive.chain(live).collect(), worker_timeout }
    }

    /// Whether none of the processes can be alive. `last_renewal` is [`Workers::last_renewal`] for the run.
    fn have_exited(&self, now: Moment, last_renewal: impl Fn(&WorkerId) -> Option<Moment>) -> bool {
        let has_expired = |renewed: Moment| now.since(renewed) > self.worker_timeout;
        self.workers.iter().all(|worker| last_renewal(worker).is_none_or(has_expired))
    }
}

/// Resumes that wait until all survivors are gone.
#[derive(Debug, Default)]
pub(crate) struct PendingResumes {
    waiting: Vec<(SurvivingProcesses, oneshot::Sender<()>)>,
}

impl PendingResumes {
    /// Replies once the survivors are gone.
    pub(crate) fn add(&mut self, survivors: SurvivingProcesses, reply: oneshot::Sender<()>) {
        tracing::info!(run = %survivors.run, workers = ?survivors.workers, "waiting for processes that an earlier coordinator left running");
        self.waiting.push((survivors, reply));
    }

    /// Replies to the resumes whose survivors are gone. Has to be called when something about a worker has changed, and
    /// regularly, because leases also end by silence.
    pub(crate) fn release_ready(&mut self, now: Moment, workers: &Workers) {
        for (survivors, reply) in std::mem::take(&mut self.waiting) {
            if survivors.have_exited(now, |worker| workers.last_renewal(worker, &survivors.run)) {
                // The caller may be gone.
                let _ = reply.send(());
            } else if !reply.is_closed() {
                self.waiting.push((survivors, reply));
            }
        }
    }
}

#[cfg(test)]
mod tests;

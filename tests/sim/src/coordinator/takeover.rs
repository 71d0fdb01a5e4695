//! A new coordinator's takeover of the run in the ledger. If it does not adopt the processes that earlier coordinators
//! left running, it waits until these are dead, and then counts their attempts as lost.

use std::collections::BTreeSet;
use std::sync::Arc;

use multibeam_model::command::{Change, Command, Decision, Refusal, Reply};
use multibeam_model::record::{AttemptState, RunRecord};
use multibeam_model::{LossCause, Moment, WorkerId};
use multibeam_sched::RecoveredRun;

use super::{ActiveState, Stage};
use crate::client::Purpose;
use crate::fault::Fault;
use crate::message::LedgerRequest;
use crate::rules::run_id;
use crate::scale;
use crate::world::{World, note};

/// Processes that earlier coordinators may have left running.
#[derive(Clone, Debug)]
pub(crate) struct Takeover {
    /// The workers that may still have such processes.
    workers: BTreeSet<WorkerId>,
    /// Whether unknown workers may have such processes too.
    anywhere: bool,
}

impl Takeover {
    /// Finds the processes that may still run according to a record. Processes of an open session that have no group
    /// yet may be on workers that the record does not name.
    fn from_record(record: &RunRecord) -> Self {
        let open =
            |session| record.sessions.get(session).is_some_and(|stored| stored.closed.is_none());
        let named = record.attempts().filter(|(_, attempt)| {
            attempt.state == AttemptState::Live || open(&attempt.process.session)
        });
        let named: Vec<_> = named.map(|(_, attempt)| attempt).collect();
        let sessions: BTreeSet<_> = named.iter().map(|attempt| attempt.process.session).collect();
        Self {
            anywhere: record
                .sessions
                .keys()
                .any(|session| open(session) && !sessions.contains(session)),
            workers: named.into_iter().map(|attempt| attempt.worker.clone()).collect(),
        }
    }
}

impl ActiveState {
    /// Since when no other coordinator can have renewed a lease. After a forced takeover, the previous one
    /// may have continued until it noticed.
    pub(super) fn sole_since(&self) -> Moment {
        if self.forced { self.since + scale::COORDINATOR_LEASE } else { self.since }
    }
}

impl World {
    /// Reads the ledger's record of the run.
    pub(super) fn read_run(&mut self, n: usize) {
        let host = self.coordinator_host(n);
        let stale = self.fault == Some(Fault::StaleTakeover);
        self.call(
            host,
            Purpose::Read,
            if stale { LedgerRequest::ReadStale } else { LedgerRequest::Read },
        );
    }

    pub(crate) fn on_run_read(&mut self, n: usize, record: Option<Arc<RunRecord>>) {
        let adopts = self.setting.adopts;
        let Some(active_state) = self.active_state(n) else { return };
        let Some(record) = record else { return self.create(n) };
        if record.ended.is_some() {
            active_state.stage = Stage::Over;
            return self.publish_end(n, &record);
        }
        match &active_state.stage {
            Stage::Loading if adopts => self.adopt_run(n, &record),
            Stage::Loading => {
                let takeover = Takeover::from_record(&record);
                note!(self, "coordinator{n} takes the run over: {takeover:?}");
                if let Some(active_state) = self.active_state(n) {
                    active_state.stage = Stage::Waiting(takeover);
                }
                self.finish_takeover(n);
            }
            Stage::Waiting(_) => self.mark_remaining_as_lost(n, &record),
            Stage::Active(_) => self.apply_recorded_seals(n, &record),
            Stage::Over => {}
        }
    }

    /// Continues as soon as no earlier process can be alive.
    pub(super) fn finish_takeover(&mut self, n: usize) {
        let host = self.coordinator_host(n);
        let now = self.local_time(host);
        let timeout = self.worker_loss_timeout();
        let at_once = self.fault == Some(Fault::TakeoverWithoutWait);
        let Some(active_state) = self.active_state(n) else { return };
        let sole_since = active_state.sole_since();
        let Stage::Waiting(takeover) = &active_state.stage else { return };
        let has_expired = |renewed: Moment| now.since(renewed) > timeout && now > renewed;
        let has_no_processes = |worker: &WorkerId| {
            let renewed = active_state.workers.last_renewal(worker, sole_since);
            renewed.is_none_or(has_expired)
        };
        let all_dead = takeover.workers.iter().all(has_no_processes)
            && (!takeover.anywhere || has_expired(sole_since));
        if !all_dead && !at_once {
            return;
        }
        // The record is read again, because much may have changed meanwhile.
        let has_pending_call = self.calls.values().any(|call| {
            call.host == host && matches!(call.purpose, Purpose::Read | Purpose::TakeOver)
        });
        if !has_pending_call {
            self.read_run(n);
        }
    }

    fn mark_remaining_as_lost(&mut self, n: usize, record: &RunRecord) {
        let host = self.coordinator_host(n);
        let Some(active_state) = self.active_state(n) else { return };
        let epoch = active_state.epoch;
        if epoch == self.rules.state.epoch() {
            self.check_nothing_runs(record);
        }
        let decide =
            |decision| Command::Run { run: run_id(), change: Change::Decide { epoch, decision } };
        let lost = record.live_attempts().map(|(attempt, live)| {
            let worker = live.worker.0.clone();
            decide(Decision::Lose { attempt, cause: LossCause::WorkerLost { worker } })
        });
        let open = record.sessions.iter().filter(|(_, session)| session.closed.is_none());
        let closed = open
            .map(|(session, _)| decide(Decision::CloseSession { session: *session, lost: true }));
        let commands: Vec<Command> = lost.chain(closed).collect();
        if commands.is_empty() {
            return self.start_run(n, RecoveredRun::from_record(record), record);
        }
        self.counts.count("run taken over");
        for command in &commands {
            self.rules.record_proposal(command);
        }
        self.call(host, Purpose::TakeOver, LedgerRequest::Propose(commands));
    }

    /// Checks that everything that counts as lost is dead. A process without any group yet may be on a worker
    /// that the record does not name, so that case is only counted.
    fn check_nothing_runs(&mut self, record: &RunRecord) {
        let open =
            |session| record.sessions.get(session).is_some_and(|stored| stored.closed.is_none());
        let alive = self
            .suites
            .iter()
            .filter(|((_, process), suite)| open(&process.session) && !suite.dead);
        for process in alive.map(|((_, process), _)| *process).collect::<Vec<_>>() {
            if record.attempts().any(|(_, attempt)| attempt.process == process) {
                self.rules.record_violation(format!(
                    "{process} is alive, but its attempts count as lost"
                ));
            } else {
                self.counts.count("idle process outlives its session");
            }
        }
    }

    pub(crate) fn on_takeover_committed(&mut self, n: usize, replies: &[Reply]) {
        for reply in replies {
            match reply {
                Reply::Refused(Refusal::OldEpoch { .. }) => return self.on_fenced(n),
                Reply::AlreadySealed => self.counts.count("sealed before the takeover's loss"),
                _ => {}
            }
        }
        // The record has all losses now, so nothing is left to be lost.
        self.read_run(n);
    }

    /// The first coordinator creates the run.
    fn create(&mut self, n: usize) {
        let host = self.coordinator_host(n);
        let create = Command::CreateRun {
            run: run_id(),
            spec: b"{}".to_vec(),
            seed: 1,
            at: multibeam_model::Timestamp(1),
        };
        self.call(host, Purpose::Create, LedgerRequest::Propose(vec![create]));
    }

    pub(crate) fn on_run_created(&mut self, n: usize) {
        self.read_run(n);
    }
}

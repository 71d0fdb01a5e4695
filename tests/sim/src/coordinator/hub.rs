//! The run in progress: worker events go to the scheduler, and the scheduler's output goes to the committer.

mod start;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use multibeam_model::command::{Change, Command, Decision, Refusal};
use multibeam_model::event::{EventKind, Phase};
use multibeam_model::link::{ProcessEvent, ProcessOrder};
use multibeam_model::outcome::{LossCause, ProcessEnd, SpecState, Verdict};
use multibeam_model::record::{AttemptState, RunRecord};
use multibeam_model::{AttemptId, ClusterId, Moment, ProcessId, TargetId, Timestamp, WorkerId};
use multibeam_sched::{Input, Output, Scheduler};

use super::Stage;
use super::committer::Effect;
use crate::client::Purpose;
use crate::fault::Fault;
use crate::message::{Hello, LedgerRequest, Order};
use crate::rules::run_id;
use crate::world::{Timer, World, note};

/// Replies of the ledger that the scheduler needs to know.
#[derive(Debug, Default)]
pub(super) struct CommitOutcome {
    /// Attempts whose loss or return came after their seal.
    pub(super) voided: Vec<AttemptId>,
    /// Attempts that were lost or returned.
    pub(super) taken: Vec<AttemptId>,
    /// Assignments that were refused.
    pub(super) refused: Vec<(AttemptId, Refusal)>,
}

/// The coordinator's state for the run in progress.
#[derive(Debug)]
pub(crate) struct ActiveRun {
    scheduler: Scheduler,
    pub(super) workers: BTreeMap<WorkerId, ClusterId>,
    unready: BTreeSet<WorkerId>,
    failed: BTreeSet<AttemptId>,
    /// Attempts whose loss had no effect, until the ledger's record was read.
    voided: BTreeSet<AttemptId>,
    /// Assignments that were refused, perhaps because an earlier attempt was sealed.
    refused: Vec<(AttemptId, Refusal)>,
    /// Targets whose catalog is in the ledger, and targets that the scheduler knows.
    admitted: BTreeSet<TargetId>,
    prepared: BTreeSet<TargetId>,
    pub(super) effects: VecDeque<Effect>,
    pub(super) committing: Vec<Effect>,
    /// The timer that is set for the scheduler.
    alarm: Option<Moment>,
    generation: u64,
}

impl World {
    fn active_run(&mut self, n: usize) -> Option<&mut ActiveRun> {
        match &mut self.active_state(n)?.stage {
            Stage::Active(run) => Some(run),
            _ => None,
        }
    }

    pub(super) fn worker_joins(&mut self, n: usize, hello: &Hello, unready: bool) {
        let cluster = ClusterId(hello.cluster);
        let worker = hello.worker.clone();
        let Some(run) = self.active_run(n) else { return };
        run.workers.insert(worker.clone(), cluster);
        if unready {
            self.cluster_ready(n, &worker, false);
        }
        let slots = hello.slots;
        self.schedule(n, Input::WorkerJoined { worker: worker.clone(), cluster, slots });
        for (target, shape) in (0..).map(TargetId).zip(self.setting.shape.targets.clone()) {
            if shape.clusters.contains(&cluster) {
                self.send_order(n, &worker, Order::Prepare { target });
            }
        }
    }

    pub(super) fn worker_lost(&mut self, n: usize, worker: &WorkerId) {
        let Some(run) = self.active_run(n) else { return };
        let Some(cluster) = run.workers.remove(worker) else { return };
        if run.unready.remove(worker) {
            self.update_readiness(n, cluster);
        }
        self.schedule(n, Input::WorkerLost { worker: worker.clone() });
    }

    pub(super) fn on_worker_prepared(&mut self, n: usize, worker: &WorkerId, target: TargetId) {
        let plan = self.setting.plan(target);
        let Some(run) = self.active_run(n).filter(|run| run.workers.contains_key(worker)) else {
            return;
        };
        if run.prepared.insert(target) {
            if run.admitted.insert(target) {
                let catalog = Decision::AdmitCatalog {
                    target,
                    digest: "catalog".to_owned(),
                    catalog: vec![0; 40],
                    at: Timestamp(1),
                };
                self.queue_effect(n, Effect { decisions: vec![catalog], ..Effect::default() });
            }
            self.schedule(n, Input::TargetPrepared(plan));
        }
        self.schedule(n, Input::WorkerPrepared { worker: worker.clone(), target });
    }

    pub(super) fn cluster_ready(&mut self, n: usize, worker: &WorkerId, ready: bool) {
        let Some(run) = self.active_run(n) else { return };
        let Some(cluster) = run.workers.get(worker).copied() else { return };
        if ready {
            run.unready.remove(worker);
        } else {
            run.unready.insert(worker.clone());
        }
        self.update_readiness(n, cluster);
    }

    fn update_readiness(&mut self, n: usize, cluster: ClusterId) {
        let Some(run) = self.active_run(n) else { return };
        let ready = !run.unready.iter().any(|worker| run.workers.get(worker) == Some(&cluster));
        self.schedule(n, Input::ClusterReady { cluster, ready, detail: String::new() });
    }

    pub(super) fn cleaned_up(&mut self, n: usize, process: ProcessId) {
        self.schedule(n, Input::CleanedUp { process });
    }

    pub(super) fn on_process_event(&mut self, n: usize, process: ProcessId, event: ProcessEvent) {
        let ignores_skips = self.fault == Some(Fault::SkipsNotOffered);
        if let ProcessEvent::SpecDone { attempt, spec, state, .. } = &event
            && let Some(run) = self.active_run(n)
        {
            run.failed.extend(state.is_failure().then_some(*attempt));
            if *state == SpecState::Skipped && !ignores_skips {
                run.scheduler.note_skip(*attempt, *spec);
            }
        }
        self.publish_process_event(n, process, &event);
        self.schedule(n, Input::Process { process, news: event });
    }

    /// Passes the ledger's replies to the scheduler. If an attempt was sealed, the ledger's record is read first,
    /// because the events of its failed specs may have been lost with the worker.
    pub(super) fn apply_commit_outcome(&mut self, n: usize, outcome: CommitOutcome) {
        let CommitOutcome { voided, taken, refused } = outcome;
        let host = self.coordinator_host(n);
        self.publish_losses(n, &taken);
        if !taken.is_empty() {
            self.schedule(n, Input::EndsTaken { attempts: taken });
        }
        for _ in &voided {
            self.counts.count("loss voided");
        }
        for _ in &refused {
            self.counts.count("assignment refused");
        }
        let trusts_worker_events = self.fault == Some(Fault::SealByHearsay);
        let Some(run) = self.active_run(n) else { return };
        let sealed =
            !voided.is_empty() || refused.iter().any(|(_, refusal)| *refusal == Refusal::GroupDone);
        if sealed && !trusts_worker_events {
            run.voided.extend(voided);
            run.refused.extend(refused);
            return self.call(host, Purpose::Read, LedgerRequest::Read);
        }
        for attempt in voided {
            let failed = self.active_run(n).is_some_and(|run| run.failed.contains(&attempt));
            self.schedule(n, Input::LossVoided { attempt, failed });
        }
        if !refused.is_empty() {
            self.schedule(n, Input::CommitRefused { refused });
        }
    }

    pub(super) fn apply_recorded_seals(&mut self, n: usize, record: &RunRecord) {
        let Some(run) = self.active_run(n) else { return };
        let mut sealed = std::mem::take(&mut run.voided);
        let refused = std::mem::take(&mut run.refused);
        for (AttemptId { target, group, .. }, refusal) in &refused {
            let stored = record.group(*target, *group).filter(|_| *refusal == Refusal::GroupDone);
            let attempts = stored.iter().flat_map(|group| &group.attempts);
            for stored in attempts.filter(|candidate| candidate.state == AttemptState::Sealed) {
                sealed.insert(AttemptId { target: *target, group: *group, number: stored.number });
            }
        }
        for attempt in sealed {
            let failed = record.attempt(attempt).is_some_and(|attempt| attempt.has_failed());
            if let Some((run, record)) = self.active_run(n).zip(record.attempt(attempt)) {
                run.scheduler.note_attempt_record(attempt, record);
            }
            self.schedule(n, Input::LossVoided { attempt, failed });
        }
        if !refused.is_empty() {
            self.schedule(n, Input::CommitRefused { refused });
        }
    }

    /// A user cancels the run.
    pub(crate) fn cancel(&mut self, n: usize, force: bool) {
        let host = self.coordinator_host(n);
        if self.active_run(n).is_none() {
            return;
        }
        let change = Change::Cancel { by: "user".to_owned(), force, at: Timestamp(2) };
        let cancel = Command::Run { run: run_id(), change };
        self.cancelled = true;
        self.call(host, Purpose::Cancel { force }, LedgerRequest::Propose(vec![cancel]));
    }

    pub(crate) fn on_cancel_committed(&mut self, n: usize, force: bool) {
        self.counts.count("cancelled");
        self.schedule(n, Input::Cancel { force });
    }

    pub(crate) fn scheduler_wakes(&mut self, n: usize, generation: u64) {
        let Some(run) = self.active_run(n).filter(|run| run.generation == generation) else {
            return;
        };
        run.alarm = None;
        self.schedule(n, Input::Tick);
    }

    pub(super) fn schedule(&mut self, n: usize, input: Input) {
        let host = self.coordinator_host(n);
        let now = self.local_time(host);
        let Some(run) = self.active_run(n) else { return };
        let mut out = Vec::new();
        run.scheduler.handle(now, input, &mut out);
        let has_deferred = run.scheduler.has_deferred_pass();
        if has_deferred {
            self.counts.count("scheduler defers a full pass");
        }
        for output in out {
            self.perform(n, output);
        }
        self.set_alarm(n, now);
        self.commit(n);
    }

    fn set_alarm(&mut self, n: usize, now: Moment) {
        let host = self.coordinator_host(n);
        let Some(run) = self.active_run(n) else { return };
        let deadline = run.scheduler.next_deadline();
        if run.alarm == deadline {
            return;
        }
        run.alarm = deadline;
        run.generation += 1;
        let generation = run.generation;
        if let Some(deadline) = deadline {
            let after = deadline.since(now) + Duration::from_micros(2);
            self.set_timer(host, after, Timer::Scheduler { generation });
        }
    }

    fn perform(&mut self, n: usize, output: Output) {
        note!(self, "coordinator{n}: {}", crate::rules::log::shorten(&format!("{output:?}")));
        match output {
            Output::Commit { decisions, then } => {
                if decisions.iter().any(|decision| matches!(decision, Decision::OpenSession { .. }))
                {
                    self.counts.count("session opened");
                } else {
                    // A session's first processes start with it.
                    for order in &then {
                        self.count_start(&order.order, order.process);
                    }
                }
                let sends = then.into_iter().map(message).collect();
                self.queue_effect(n, Effect { decisions, sends, ends_run: false });
            }
            Output::Send(order) => {
                let (process, released) =
                    (order.process, order.order == ProcessOrder::NoMoreGroups);
                let sends = vec![message(order)];
                self.queue_effect(n, Effect { sends, ..Effect::default() });
                if self.fault == Some(Fault::SerialTooEarly) && released {
                    self.pretend_end(n, process);
                }
            }
            Output::SendFact { worker, session, fact } => {
                let sends = vec![(worker, Order::Fact { session, fact })];
                self.queue_effect(n, Effect { sends, ..Effect::default() });
            }
            Output::CleanUp { worker, process } => {
                self.counts.count("clean-up");
                let sends = vec![(worker, Order::CleanUp { process })];
                self.queue_effect(n, Effect { sends, ..Effect::default() });
            }
            Output::Event(event) => self.count_event(&event),
            Output::AttemptLost { attempt, cause, given_up } => {
                self.count_loss(&cause);
                self.defer_loss(n, attempt, cause, given_up);
            }
            Output::TargetEnded { target, verdict, cause } => {
                let end = Decision::EndTarget { target, verdict, cause, at: Timestamp(3) };
                self.queue_effect(n, Effect { decisions: vec![end], ..Effect::default() });
            }
            Output::SkipRetriesEnded { .. } => self.counts.count("offer ended"),
            Output::QuarantineLifted { .. } => self.counts.count("cluster restored"),
            Output::SetAside { .. } => self.counts.count("cluster set aside"),
            Output::SkipRetryRefused => {
                let may_refuse = self.setting.has_old_ledger || self.fault.is_some();
                assert!(may_refuse, "this ledger takes offers");
                self.counts.count("offer refused");
            }
            Output::RunEnded { verdict } => {
                self.counts.count(match verdict {
                    Verdict::Passed => "run passed",
                    Verdict::Failed => "run failed",
                    Verdict::Incomplete => "run incomplete",
                    Verdict::Environment => "run ended by its environment",
                });
                let decisions = vec![Decision::EndRun { at: Timestamp(4) }];
                self.queue_effect(n, Effect { decisions, sends: Vec::new(), ends_run: true });
            }
        }
    }

    /// A planted fault: treats a process that gets no more groups as if it had exited.
    fn pretend_end(&mut self, n: usize, process: ProcessId) {
        if !process.number.is_first() {
            let end = ProcessEnd::Exit(0);
            let event = ProcessEvent::Ended { end, complete: true, last_output: String::new() };
            self.schedule(n, Input::Process { process, news: event });
        }
    }

    fn count_start(&mut self, order: &ProcessOrder, process: ProcessId) {
        if matches!(order, ProcessOrder::Start(_)) {
            self.counts.count(match (process.number.is_first(), process.incarnation > 1) {
                (true, _) => "process 1 restarted",
                (false, true) => "process restarted",
                (false, false) => "process added",
            });
        }
    }

    fn count_event(&mut self, event: &EventKind) {
        match event {
            EventKind::ClusterGivenUp { .. } => self.counts.count("cluster given up"),
            EventKind::SessionOpened { session, .. } if session.0 > 1 => {
                self.counts.count("session reopened");
            }
            EventKind::SessionClosed { lost: true, .. } => self.counts.count("session lost"),
            EventKind::PhaseBegan { phase: Phase::Serial, .. } => self.counts.count("serial phase"),
            _ => {}
        }
    }

    fn count_loss(&mut self, cause: &LossCause) {
        self.counts.count(match cause {
            LossCause::ProcessDied { .. } => "lost: process",
            LossCause::WorkerLost { .. } => "lost: worker",
            LossCause::ClusterLost { .. } => "lost: cluster",
            LossCause::Hung { .. } => "lost: hung",
            LossCause::Killed => "lost: killed",
        });
    }
}

fn message(order: multibeam_sched::Order) -> (WorkerId, Order) {
    let multibeam_sched::Order { worker, process, order } = order;
    (worker, Order::Process { process, order })
}

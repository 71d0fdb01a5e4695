//! A model of the part of the ledger that the scheduler depends on.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::command::{Decision, Refusal};
use multibeam_model::link::SessionFact;
use multibeam_model::record::{
    AttemptRecord, AttemptState, CancellationRecord, GroupRecord, PayloadRef, ProcessRecord,
    ReportRecord, Reports, RunRecord, SessionRecord, TargetEnd,
};
use multibeam_model::{
    AttemptId, ClusterId, Epoch, GroupId, LossCause, ProcessId, ProcessNumber, RunId, SessionId,
    SpecIndex, SpecState, TargetId, Timestamp, WorkerId,
};
use multibeam_sched::RecoveredRun;

/// The spec of the last report of each attempt. Only that may fail or skip itself.
pub(crate) const LAST_SPEC: SpecIndex = SpecIndex(99);

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum State {
    Live,
    Sealed {
        failed: bool,
    },
    Lost(LossCause),
    Returned,
    /// Another writer took this attempt number.
    Foreign,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Ledger {
    pub(crate) groups: BTreeMap<(TargetId, GroupId), Vec<State>>,
    pub(crate) given_up: BTreeMap<(TargetId, GroupId), LossCause>,
    /// Set if the run is cancelled: whether by force.
    pub(crate) cancelled: Option<bool>,
    pub(crate) open: BTreeSet<SessionId>,
    pub(crate) last_session: u32,
    /// The process and the worker of each attempt.
    assigned_to: BTreeMap<AttemptId, (ProcessId, WorkerId)>,
    sessions: BTreeMap<SessionId, (TargetId, ClusterId)>,
    facts: BTreeMap<SessionId, Vec<SessionFact>>,
    pub(crate) processes: BTreeMap<ProcessId, ProcessRecord>,
    /// Whether the run was resumed, which may give groups another attempt.
    pub(crate) resumed: bool,
    /// Every hand-out, in order.
    pub(crate) handed_out: Vec<(AttemptId, ProcessId)>,
    /// Attempts with a report, and attempts after which their process continues without a seal.
    pub(crate) reported: BTreeSet<AttemptId>,
    pub(crate) abandoned: BTreeSet<AttemptId>,
    /// Attempts that were sealed with a skip.
    pub(crate) skipped: BTreeSet<AttemptId>,
}

impl Ledger {
    pub(crate) fn state(&mut self, id: AttemptId) -> Option<&mut State> {
        let attempts = self.groups.get_mut(&(id.target, id.group))?;
        attempts.get_mut(id.number as usize - 1)
    }

    pub(crate) fn losses(&self, target: TargetId, group: GroupId) -> usize {
        let attempts = self.groups.get(&(target, group)).into_iter().flatten();
        attempts.filter(|state| matches!(state, State::Lost(_))).count()
    }

    pub(crate) fn hand_out(
        &mut self,
        id: AttemptId,
        process: ProcessId,
        worker: &WorkerId,
    ) -> Result<(), Refusal> {
        assert!(self.open.contains(&process.session), "{id} handed out in a closed session");
        let started = self.processes.get(&process).is_some_and(|p| p.ended.is_none());
        assert!(started, "{id} handed out to {process}, which the ledger does not know");
        let given_up = self.given_up.contains_key(&(id.target, id.group));
        assert!(!given_up, "{id} handed out after its group was given up");
        let conflicts = self.conflicting_attempts(id, process);
        if conflicts.iter().any(|state| matches!(state, State::Sealed { .. })) {
            return Err(Refusal::GroupDone);
        }
        assert!(!conflicts.contains(&State::Live), "two live attempts: {id}");
        let attempts = self.groups.entry((id.target, id.group)).or_default();
        let expected = attempts.len() as u32 + 1;
        if id.number != expected {
            return Err(Refusal::WrongNumber { expected });
        }
        if self.cancelled.is_some() {
            return Err(Refusal::RunOver);
        }
        attempts.push(State::Live);
        self.assigned_to.insert(id, (process, worker.clone()));
        self.handed_out.push((id, process));
        Ok(())
    }

    /// The states of the attempts that can conflict with running `id` in `process`. For a skipped group that is offered
    /// to other clusters, only attempts on the same cluster count.
    pub(crate) fn conflicting_attempts(&self, id: AttemptId, process: ProcessId) -> Vec<State> {
        let is_offer = self.is_offer(id.target, id.group);
        let cluster = self.sessions[&process.session].1;
        let states = (1..).zip(self.groups.get(&(id.target, id.group)).into_iter().flatten());
        let conflicts = states.filter(|(number, _)| {
            !is_offer || self.cluster_of(AttemptId { number: *number, ..id }) == Some(cluster)
        });
        conflicts.map(|(_, state)| state.clone()).collect()
    }

    pub(crate) fn is_offer(&self, target: TargetId, group: GroupId) -> bool {
        self.skipped.iter().any(|id| (id.target, id.group) == (target, group))
    }

    pub(crate) fn cluster_of(&self, id: AttemptId) -> Option<ClusterId> {
        Some(self.sessions[&self.assigned_to.get(&id)?.0.session].1)
    }

    /// Applies any decision except a hand-out. If it ends an attempt that is already sealed, returns that attempt and
    /// whether it failed.
    pub(crate) fn decide(&mut self, decision: &Decision) -> Option<(AttemptId, bool)> {
        match decision {
            Decision::Lose { attempt, cause } => self.end(*attempt, State::Lost(cause.clone())),
            Decision::Return { attempt } => self.end(*attempt, State::Returned),
            Decision::GiveUp { target, group, .. } if self.is_offer(*target, *group) => None,
            Decision::GiveUp { target, group, cause } => {
                let previous = self.given_up.insert((*target, *group), cause.clone());
                assert!(previous.is_none(), "given up twice: {target} {group}");
                None
            }
            Decision::OpenSession { session, target, cluster } => {
                assert!(session.0 > self.last_session, "session numbers grow");
                self.sessions.insert(*session, (*target, *cluster));
                self.last_session = session.0;
                self.open.insert(*session);
                None
            }
            Decision::CloseSession { session, .. } => {
                assert!(self.open.remove(session), "only open sessions are closed");
                let mut in_session = self.processes.iter().filter(|(id, _)| id.session == *session);
                assert!(
                    in_session.all(|(_, p)| p.ended.is_some()),
                    "{session} closes with a process"
                );
                None
            }
            Decision::StartProcess { process, worker, total, share } => {
                assert!(self.open.contains(&process.session), "{process} starts after its session");
                let (worker, share) = (worker.clone(), share.clone());
                let record = ProcessRecord { worker, total: *total, share, ended: None };
                let previous = self.processes.insert(*process, record);
                assert!(previous.is_none(), "{process} starts twice");
                None
            }
            Decision::EndProcess { process, complete } => {
                let live = |(id, state): (&AttemptId, &State)| {
                    *state == State::Live && self.assigned_to[id].0 == *process
                };
                assert!(
                    !self.attempts().any(|(id, state)| live((&id, state))),
                    "{process} ends early"
                );
                let record = self.processes.get_mut(process).expect("only started ones end");
                assert!(record.ended.replace(*complete).is_none(), "{process} ends twice");
                None
            }
            other => panic!("not the scheduler's decision: {other:?}"),
        }
    }

    fn attempts(&self) -> impl Iterator<Item = (AttemptId, &State)> {
        self.groups.iter().flat_map(|(&(target, group), states)| {
            (1..)
                .zip(states)
                .map(move |(number, state)| (AttemptId { target, group, number }, state))
        })
    }

    pub(crate) fn record_fact(&mut self, session: SessionId, fact: SessionFact) {
        let facts = self.facts.entry(session).or_default();
        let kind = std::mem::discriminant(&fact);
        if !facts.iter().any(|existing| std::mem::discriminant(existing) == kind) {
            facts.push(fact);
        }
    }

    fn end(&mut self, id: AttemptId, to: State) -> Option<(AttemptId, bool)> {
        // The hand-out was refused, and the scheduler does not know yet.
        let state = self.state(id)?;
        match state {
            State::Live => *state = to,
            State::Sealed { failed } => return Some((id, *failed)),
            // Its own hand-out was refused.
            State::Foreign => return None,
            other => panic!("{id} is ended twice: {other:?}"),
        }
        None
    }

    pub(crate) fn is_sealed(&self, target: TargetId, group: GroupId) -> Option<bool> {
        let attempts = self.groups.get(&(target, group))?;
        let sealed = attempts.iter().filter_map(|state| match state {
            State::Sealed { failed } => Some(*failed),
            _ => None,
        });
        assert!(sealed.clone().count() < 2 || self.is_offer(target, group), "sealed twice");
        sealed.max()
    }

    /// The live attempts that cannot have started, by the same rule as in the real ledger.
    pub(crate) fn queued(&mut self) -> BTreeSet<AttemptId> {
        let mut busy = BTreeSet::new();
        let mut queued = BTreeSet::new();
        for (id, process) in self.handed_out.clone() {
            if self.state(id) != Some(&mut State::Live) {
                continue;
            }
            if busy.contains(&process) && !self.reported.contains(&id) {
                queued.insert(id);
            }
            if !self.abandoned.contains(&id) {
                busy.insert(process);
            }
        }
        queued
    }

    /// Builds the state for a coordinator that resumes the run. Live attempts become lost, or returned if they cannot
    /// have started.
    pub(crate) fn recover(
        &mut self,
        ended: &BTreeMap<TargetId, multibeam_model::outcome::Verdict>,
    ) -> RecoveredRun {
        self.resumed = true;
        self.open.clear();
        for process in self.processes.values_mut() {
            process.ended.get_or_insert(false);
        }
        for id in self.queued() {
            *self.state(id).expect("it is live") = State::Returned;
        }
        for state in self.groups.values_mut().flatten().filter(|state| **state == State::Live) {
            *state = State::Lost(LossCause::WorkerLost { worker: "gone".to_owned() });
        }
        RecoveredRun::from_record(&self.record(ended))
    }

    /// Builds the record that a coordinator reads when it takes over.
    pub(crate) fn record(
        &self,
        ended: &BTreeMap<TargetId, multibeam_model::outcome::Verdict>,
    ) -> RunRecord {
        let mut record = RunRecord {
            run: RunId::from("r"),
            spec: Vec::new(),
            seed: 1,
            created: Timestamp(0),
            cancelled: self.cancelled.map(|force| CancellationRecord {
                by: String::new(),
                force,
                at: Timestamp(0),
            }),
            resumed: self.resumed.then_some(Timestamp(0)).into_iter().collect(),
            ended: None,
            targets: BTreeMap::new(),
            sessions: BTreeMap::new(),
            cleaned: Vec::new(),
            parts: Default::default(),
        };
        for (&(target, group), states) in &self.groups {
            let ids = (1..).map(|number| AttemptId { target, group, number });
            let attempts = ids.zip(states).map(|(id, state)| self.attempt_record(id, state));
            let given_up = self.given_up.get(&(target, group)).cloned();
            let group_record = GroupRecord { attempts: attempts.collect(), given_up };
            record.targets.entry(target).or_default().groups.insert(group, group_record);
        }
        for (&target, &verdict) in ended {
            let end = TargetEnd { verdict, cause: None, at: Timestamp(0) };
            record.targets.entry(target).or_default().end = Some(end);
        }
        for (&session, &(target, cluster)) in &self.sessions {
            let in_session = self.processes.iter().filter(|(id, _)| id.session == session);
            let session_record = SessionRecord {
                target,
                cluster,
                closed: (!self.open.contains(&session)).then_some(false),
                facts: self.facts.get(&session).cloned().unwrap_or_default(),
                processes: in_session.map(|(id, process)| (*id, process.clone())).collect(),
                nodes: BTreeMap::new(),
            };
            record.sessions.insert(session, session_record);
        }
        record
    }

    pub(crate) fn attempt_record(&self, id: AttemptId, state: &State) -> AttemptRecord {
        let placeholder = || {
            let (session, number) = (SessionId(0), ProcessNumber(2));
            (ProcessId { session, number, incarnation: 1 }, WorkerId::from("nobody"))
        };
        let (process, worker) = self.assigned_to.get(&id).cloned().unwrap_or_else(placeholder);
        let report = |failed: bool| ReportRecord {
            spec: SpecIndex(0),
            state: if failed { SpecState::Failed } else { SpecState::Passed },
            explained: false,
            cluster_lost: self.abandoned.contains(&id),
            payload: PayloadRef { index: 1 },
            len: 1,
        };
        let last = |failed| ReportRecord { spec: LAST_SPEC, ..report(failed) };
        let skip = ReportRecord { state: SpecState::Skipped, explained: true, ..last(false) };
        let received = match state {
            _ if self.skipped.contains(&id) => Reports::from_iter([(0, skip)]),
            State::Sealed { failed } => Reports::from_iter([(0, last(*failed))]),
            _ if self.reported.contains(&id) || self.abandoned.contains(&id) => {
                Reports::from_iter([(0, report(false))])
            }
            _ => Reports::default(),
        };
        AttemptRecord {
            number: id.number,
            process,
            worker,
            epoch: Epoch(1),
            handed_out: self.handed_out.iter().position(|(attempt, _)| *attempt == id).unwrap_or(0)
                as u64,
            reports: 2,
            state: match state {
                State::Live => AttemptState::Live,
                State::Sealed { .. } => AttemptState::Sealed,
                State::Lost(cause) => AttemptState::Lost(cause.clone()),
                State::Returned | State::Foreign => AttemptState::Returned,
            },
            received,
            late: Reports::default(),
        }
    }
}

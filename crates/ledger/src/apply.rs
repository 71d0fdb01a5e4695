//! Applies log commands to the ledger: coordinator claims, and the lifecycle of runs, targets, sessions, and processes.
//! Commands about attempts are delegated to the `attempt` module.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_model::command::{Change, Command, Decision, Refusal, Reply, ReportId, SuiteNode};
use multibeam_model::link::SessionFact;
use multibeam_model::outcome::Verdict;
use multibeam_model::record::{
    CancellationRecord, CatalogRecord, CleanupRecord, NodeRecord, PayloadRef, ProcessRecord,
    RunRecord, SessionRecord, TargetEnd,
};
use multibeam_model::reopen::ReopenEntry;
use multibeam_model::{Epoch, ProcessId, RunId, SessionId, TargetId, Timestamp};

use crate::context::ApplyContext;
use crate::{Claim, Ledger, attempt, parts};

impl Ledger {
    /// Applies the command at `index` in the log and returns the reply, which is the same on every replica.
    ///
    /// # Panics
    /// If `index` is not greater than the last applied index, because applying commands out of order would make this
    /// replica diverge. Gaps between indexes are allowed.
    pub fn apply(&mut self, index: u64, command: &Command) -> Reply {
        self.advance_applied_index(index);
        match command {
            Command::Claim { coordinator, at, take_over: _ } => self.apply_claim(coordinator, *at),
            Command::CreateRun { run, spec, seed, at } => self.create_run(run, spec, *seed, *at),
            Command::Expire { runs } => self.expire(runs),
            // `Witness` changes nothing here. The replication layer uses it to compare the replicas' state hashes.
            Command::Witness { .. } => Reply::Done,
            Command::Raise { format } => self.raise_format(*format),
            Command::Identify { id } => set_once(&mut self.id, *id),
            Command::Learn(measurement) => self.add_measurement(measurement),
            Command::Plan { run, target, planned } => {
                self.record_initial_forecast(run, *target, *planned)
            }
            Command::Note { run, incident } => self.record_incident(run, incident),
            Command::Run { run, change } => {
                let entry = PayloadRef { index };
                let context = ApplyContext { epoch: self.epoch(), format: self.format, entry };
                match self.run_mut(run) {
                    Some(run) => apply_change(run, context, change),
                    None => Reply::Refused(Refusal::NoSuchRun),
                }
            }
        }
    }

    /// Applies the log entry at `index`, which reopens a completed attempt. Like a coordinator's decision, the entry
    /// must carry the newest epoch.
    pub fn apply_reopen_entry(
        &mut self,
        index: u64,
        ReopenEntry { run, epoch, attempt }: &ReopenEntry,
    ) -> Reply {
        self.advance_applied_index(index);
        let newest = self.epoch();
        match self.run_mut(run) {
            None => Reply::Refused(Refusal::NoSuchRun),
            Some(_) if *epoch != newest => Reply::Refused(Refusal::OldEpoch { newest }),
            Some(run) => attempt::reopen(run, *attempt),
        }
    }

    pub(crate) fn advance_applied_index(&mut self, index: u64) {
        assert!(
            index > self.applied,
            "command {index} applied after command {}: the log is out of order",
            self.applied
        );
        self.applied = index;
    }

    /// Makes a coordinator the active one, under a new epoch. A retry of the same claim gets the same epoch.
    fn apply_claim(&mut self, coordinator: &str, at: Timestamp) -> Reply {
        let repeated =
            self.claim.as_ref().filter(|last| last.coordinator == coordinator && last.at == at);
        if let Some(last) = repeated {
            return Reply::Claimed(last.epoch);
        }
        let epoch = Epoch(self.epoch().0 + 1);
        self.claim = Some(Claim { epoch, coordinator: coordinator.to_owned(), at });
        Reply::Claimed(epoch)
    }

    /// Deletes runs. Deletes nothing if any of the runs is still in progress.
    fn expire(&mut self, runs: &[RunId]) -> Reply {
        let mut unpacked = runs.iter().filter_map(|id| self.runs.get(id));
        if let Some(run) = unpacked.find(|run| run.ended.is_none()) {
            return Reply::Refused(Refusal::UnderWay { run: run.run.clone() });
        }
        if !runs.iter().any(|run| self.has_run(run)) {
            return Reply::Duplicate;
        }
        for run in runs {
            self.runs.remove(run);
            self.packed_runs.remove(run);
            self.attachments.remove(run);
            self.hash_cache.invalidate_run(run);
            self.remove_forecasts_and_incidents(run);
        }
        Reply::Done
    }

    /// Raises the newest command format version that the ledger accepts.
    fn raise_format(&mut self, format: u8) -> Reply {
        if format <= self.format {
            return Reply::Duplicate;
        }
        self.format = format;
        Reply::Done
    }

    fn create_run(&mut self, id: &RunId, spec: &[u8], seed: i64, at: Timestamp) -> Reply {
        if let Some(run) = self.run(id) {
            let same = run.spec == spec && run.seed == seed;
            return if same { Reply::Duplicate } else { Reply::Refused(Refusal::RunExists) };
        }
        let run = RunRecord {
            run: id.clone(),
            spec: spec.to_vec(),
            seed,
            created: at,
            cancelled: None,
            resumed: Vec::new(),
            ended: None,
            targets: BTreeMap::new(),
            sessions: BTreeMap::new(),
            cleaned: Vec::new(),
            parts: Default::default(),
        };
        self.pack_ended_runs();
        self.runs.insert(id.clone(), Arc::new(run));
        Reply::Done
    }
}

fn apply_change(run: &mut RunRecord, context: ApplyContext, change: &Change) -> Reply {
    let ApplyContext { epoch: newest, entry, .. } = context;
    match change {
        Change::Decide { epoch, .. } if *epoch != newest => {
            Reply::Refused(Refusal::OldEpoch { newest })
        }
        Change::Decide { decision, .. } => apply_decision(run, context, decision),
        Change::Report(report) => {
            let owner = ReportId::Report { attempt: report.attempt, ordinal: report.ordinal };
            let reply = attempt::add_report(run, entry, report);
            parts::link_to_report(run, owner, entry, &reply);
            reply
        }
        Change::SuiteNode(node) => {
            let owner = ReportId::SuiteNode { process: node.process, ordinal: node.ordinal };
            let reply = add_suite_node(run, entry, node);
            parts::link_to_report(run, owner, entry, &reply);
            reply
        }
        Change::Part(part) => parts::add_part(run, entry, part),
        Change::Fact { session, fact } => add_fact(run, *session, fact),
        Change::Cancel { by, force, at } => cancel(run, by, *force, *at),
    }
}

/// Applies a decision of the active coordinator. A session is one Ginkgo run on one cluster, and an attempt is one
/// execution of a group of specs.
fn apply_decision(run: &mut RunRecord, context: ApplyContext, decision: &Decision) -> Reply {
    match decision {
        Decision::AdmitCatalog { target, digest, catalog: _, at } => {
            let record = CatalogRecord { digest: digest.clone(), payload: context.entry, at: *at };
            admit_catalog(run, *target, record)
        }
        Decision::OpenSession { session, target, cluster } => {
            let record = SessionRecord {
                target: *target,
                cluster: *cluster,
                closed: None,
                facts: Vec::new(),
                processes: BTreeMap::new(),
                nodes: BTreeMap::new(),
            };
            open_session(run, *session, record)
        }
        Decision::CloseSession { session, lost } => match run.sessions.get_mut(session) {
            None => Reply::Refused(Refusal::Unknown),
            Some(session) => set_once(&mut session.closed, *lost),
        },
        Decision::HandOut { attempt, process, worker, reports } => {
            attempt::assign(run, context, *attempt, *process, worker, *reports)
        }
        Decision::Lose { attempt, cause } => attempt::mark_lost(run, *attempt, cause),
        Decision::Return { attempt } => attempt::mark_returned(run, *attempt),
        Decision::GiveUp { target, group, cause } => attempt::give_up(run, *target, *group, cause),
        Decision::Clean { cluster, removed } => {
            let cleaned = CleanupRecord { cluster: *cluster, removed: removed.clone() };
            // `removed` contains generated object names, so equal lists are the same clean-up, reported twice.
            if run.cleaned.contains(&cleaned) {
                return Reply::Duplicate;
            }
            run.cleaned.push(cleaned);
            Reply::Done
        }
        Decision::EndTarget { target, verdict, cause, at } => {
            end_target(run, *target, TargetEnd { verdict: *verdict, cause: cause.clone(), at: *at })
        }
        Decision::EndRun { at } => {
            if run.ended.is_some() {
                return Reply::Duplicate;
            }
            run.ended = Some(*at);
            Reply::Done
        }
        Decision::Resume { at } => resume(run, *at),
        Decision::StartProcess { process, worker, total, share } => {
            let record = ProcessRecord {
                worker: worker.clone(),
                total: *total,
                share: share.clone(),
                ended: None,
            };
            start_process(run, *process, record)
        }
        Decision::EndProcess { process, complete } => {
            let session = run.sessions.get_mut(&process.session);
            match session.and_then(|session| session.processes.get_mut(process)) {
                None => Reply::Refused(Refusal::Unknown),
                Some(process) => set_once(&mut process.ended, *complete),
            }
        }
    }
}

/// Sets a value that must not be replaced.
fn set_once<T: PartialEq>(slot: &mut Option<T>, value: T) -> Reply {
    match slot {
        None => {
            *slot = Some(value);
            Reply::Done
        }
        Some(old) if *old == value => Reply::Duplicate,
        Some(_) => Reply::Refused(Refusal::Conflict),
    }
}

/// Stores a target's catalog (its list of specs). A second, different catalog is refused.
fn admit_catalog(run: &mut RunRecord, target: TargetId, catalog: CatalogRecord) -> Reply {
    let target = run.targets.entry(target).or_default();
    match &target.catalog {
        None => {
            target.catalog = Some(catalog);
            Reply::Done
        }
        Some(first) if first.digest == catalog.digest => Reply::Duplicate,
        Some(_) => Reply::Refused(Refusal::OtherCatalog),
    }
}

fn open_session(run: &mut RunRecord, id: SessionId, session: SessionRecord) -> Reply {
    match run.sessions.get(&id) {
        None => {
            run.sessions.insert(id, session);
            Reply::Done
        }
        Some(old) if (old.target, old.cluster) == (session.target, session.cluster) => {
            Reply::Duplicate
        }
        Some(_) => Reply::Refused(Refusal::Conflict),
    }
}

fn start_process(run: &mut RunRecord, id: ProcessId, process: ProcessRecord) -> Reply {
    let Some(session) = run.sessions.get_mut(&id.session) else {
        return Reply::Refused(Refusal::Unknown);
    };
    match session.processes.get(&id) {
        Some(old) if ProcessRecord { ended: None, ..old.clone() } == process => Reply::Duplicate,
        Some(_) => Reply::Refused(Refusal::Conflict),
        None if session.closed.is_some() => Reply::Refused(Refusal::Unknown),
        None => {
            session.processes.insert(id, process);
            Reply::Done
        }
    }
}

fn add_suite_node(run: &mut RunRecord, entry: PayloadRef, node: &SuiteNode) -> Reply {
    let Some(session) = run.sessions.get_mut(&node.process.session) else {
        return Reply::Refused(Refusal::Unknown);
    };
    let record = NodeRecord { state: node.state, payload: entry, len: node.payload.len() as u64 };
    let nodes = session.nodes.entry(node.process).or_default();
    match nodes.get(&node.ordinal) {
        None => {
            nodes.insert(node.ordinal, record);
            Reply::Done
        }
        Some(old) if (old.state, old.len) == (record.state, record.len) => Reply::Duplicate,
        Some(_) => Reply::Refused(Refusal::Conflict),
    }
}

/// Records a fact: a result that all processes of a session share, such as that of `BeforeSuite`. Only the first fact
/// of each kind is kept. If Ginkgo's process 1 is restarted, it runs `BeforeSuite` again, but no other process needs
/// that second result.
fn add_fact(run: &mut RunRecord, session: SessionId, fact: &SessionFact) -> Reply {
    let Some(session) = run.sessions.get_mut(&session) else {
        return Reply::Refused(Refusal::Unknown);
    };
    let same_kind = |old: &SessionFact| std::mem::discriminant(old) == std::mem::discriminant(fact);
    if session.facts.iter().any(same_kind) {
        return Reply::Duplicate;
    }
    session.facts.push(fact.clone());
    Reply::Done
}

fn cancel(run: &mut RunRecord, by: &str, force: bool, at: Timestamp) -> Reply {
    match &mut run.cancelled {
        Some(cancelled) if cancelled.force || !force => Reply::Duplicate,
        Some(cancelled) => {
            cancelled.force = true;
            Reply::Done
        }
        none => {
            *none = Some(CancellationRecord { by: by.to_owned(), force, at });
            Reply::Done
        }
    }
}

fn end_target(run: &mut RunRecord, target: TargetId, end: TargetEnd) -> Reply {
    // A target can end before it has a catalog, if no worker ever connected.
    let target = run.targets.entry(target).or_default();
    match &target.end {
        None => {
            target.end = Some(end);
            Reply::Done
        }
        Some(old) if (old.verdict, &old.cause) == (end.verdict, &end.cause) => Reply::Duplicate,
        Some(_) => Reply::Refused(Refusal::Conflict),
    }
}

/// Reopens a run: its incomplete targets, and their groups that had run out of attempts. The coordinator decides how
/// many more attempts those groups get. Their lost attempts stay on record.
fn resume(run: &mut RunRecord, at: Timestamp) -> Reply {
    if run.resumed.last() == Some(&at) {
        return Reply::Duplicate;
    }
    run.resumed.push(at);
    run.ended = None;
    run.cancelled = None;
    for target in run.targets.values_mut() {
        let incomplete = target
            .end
            .as_ref()
            .is_none_or(|end| matches!(end.verdict, Verdict::Incomplete | Verdict::Environment));
        if incomplete {
            target.end = None;
            for group in target.groups.values_mut() {
                group.given_up = None;
            }
        }
    }
    Reply::Done
}

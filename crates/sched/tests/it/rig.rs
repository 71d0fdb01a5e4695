//! A small language for scenarios. Ids are written as they are printed: `s1p2.3` is the third incarnation of
//! process 2 of session 1, and `g4#2` is the second attempt of group 4 (of the process's target).

mod ledger;

use std::collections::BTreeMap;
use std::time::Duration;

use ledger::Ledger;
use multibeam_model::command::Decision;
use multibeam_model::event::{EventKind, Phase};
use multibeam_model::inventory::ProcessInventory;
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact};
use multibeam_model::load::{Capacity, Load};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::plan::{GroupPlan, TargetPlan};
use multibeam_model::remark::ClusterFinding;
use multibeam_model::run::{Concurrency, Limits};
use multibeam_model::{
    AttemptId, ClusterId, GroupId, Moment, ProcessId, ProcessNumber, RunId, SessionId, SpecIndex,
    SpecState, TargetId, WorkerId,
};
use multibeam_sched::{
    Hints, Input, Order, Output, RecoveredRun, RecoveredTarget, RunShape, Scheduler,
    SchedulerNotice, TargetShape,
};

pub(crate) struct Rig {
    pub(crate) shape: RunShape,
    sched: Scheduler,
    now: Moment,
    out: Vec<String>,
    sessions: BTreeMap<SessionId, TargetId>,
    ledger: Ledger,
    inventory: ProcessInventory,
    /// Orders do not arrive any more.
    cut: bool,
    /// While the ledger does not answer: the ends of attempts that it has to confirm. Otherwise it confirms them
    /// at once.
    unanswered: Option<Vec<AttemptId>>,
    pub(crate) warnings: Vec<String>,
    /// The last phase of a session that began.
    pub(crate) phase: Option<Phase>,
    /// How the last process ended.
    pub(crate) end: Option<ProcessEnd>,
}

pub(crate) fn parallel(id: u32, secs: u64) -> GroupPlan {
    GroupPlan {
        id: GroupId(id),
        serial: false,
        reports: 1,
        expected: Duration::from_secs(secs),
        twin: None,
        avoid_first: false,
        limit: None,
        tag_limits: Vec::new(),
    }
}

pub(crate) fn serial(id: u32, secs: u64) -> GroupPlan {
    GroupPlan { serial: true, ..parallel(id, secs) }
}

pub(crate) fn process(text: &str) -> ProcessId {
    let (text, incarnation) = text.split_once('.').unwrap_or((text, "1"));
    let (session, number) = text[1..].split_once('p').expect("s1p1");
    ProcessId {
        session: SessionId(session.parse().expect("a number")),
        number: ProcessNumber(number.parse().expect("a number")),
        incarnation: incarnation.parse().expect("a number"),
    }
}

/// An attempt of target 0.
pub(crate) fn attempt(text: &str) -> AttemptId {
    let (group, number) = text[1..].split_once('#').expect("g1#1");
    AttemptId {
        target: TargetId(0),
        group: GroupId(group.parse().expect("a number")),
        number: number.parse().expect("a number"),
    }
}

impl Rig {
    pub(crate) fn new(targets: &[&[u32]], clusters: u32) -> Self {
        let target = |(n, serves): (usize, &&[u32])| TargetShape {
            name: format!("t{n}"),
            clusters: serves.iter().copied().map(ClusterId).collect(),
        };
        let shape = RunShape {
            targets: targets.iter().enumerate().map(target).collect(),
            clusters: (0..clusters).map(|n| format!("c{n}")).collect(),
            limits: Limits::default(),
            fail_fast: false,
            certified: false,
        };
        Self::with(shape, None)
    }

    pub(crate) fn with(shape: RunShape, past: Option<RecoveredRun>) -> Self {
        Self {
            sched: Scheduler::new(shape.clone(), past),
            shape,
            now: Moment(0),
            out: Vec::new(),
            sessions: BTreeMap::new(),
            ledger: Ledger::default(),
            inventory: ProcessInventory::default(),
            cut: false,
            unanswered: None,
            warnings: Vec::new(),
            phase: None,
            end: None,
        }
    }

    /// From now on the ledger does not answer.
    pub(crate) fn hold_answers(&mut self) {
        self.unanswered = Some(Vec::new());
    }

    /// The ledger answers, and has the results of some attempts that were lost or returned.
    pub(crate) fn answer(&mut self, sealed: &[&str]) {
        let sealed: Vec<AttemptId> = sealed.iter().map(|of| attempt(of)).collect();
        let mut taken = self.unanswered.take().unwrap_or_default();
        taken.retain(|ended| !sealed.contains(ended));
        for attempt in sealed {
            self.tell(Input::LossVoided { attempt, failed: false });
        }
        self.tell(Input::EndsTaken { attempts: taken });
    }

    pub(crate) fn fail_fast(mut self) -> Self {
        self.shape.fail_fast = true;
        Self::with(self.shape, None)
    }

    pub(crate) fn certified(mut self) -> Self {
        self.shape.certified = true;
        Self::with(self.shape, None)
    }

    pub(crate) fn at_once(mut self, concurrency: Concurrency) -> Self {
        self.shape.limits.concurrency = concurrency;
        Self::with(self.shape, None)
    }

    pub(crate) fn recover(&mut self, next_session: u32, target: RecoveredTarget) {
        let targets = BTreeMap::from([(TargetId(0), target)]);
        let past = RecoveredRun { next_session, targets, ..RecoveredRun::default() };
        let known = past.targets.clone();
        *self = Self::with(self.shape.clone(), Some(past));
        self.ledger.targets = known;
    }

    /// Full passes are deferred for a minute, unless one is needed earlier.
    pub(crate) fn defer_full_passes(&mut self) {
        self.sched.defer_full_passes(1_000, Duration::from_secs(60));
    }

    /// Waits until something is due. Returns how long that took.
    pub(crate) fn wait_until_due(&mut self) -> Duration {
        let due = self.sched.next_deadline().expect("something is due");
        let waited = due.since(self.now);
        self.now = due;
        self.tell(Input::Tick);
        waited
    }

    /// The record shows that an attempt cannot have begun.
    pub(crate) fn unbegun(&mut self, of: &str) {
        self.ledger.queued.insert(attempt(of));
    }

    /// The record shows the result of an attempt that its coordinator never heard of.
    pub(crate) fn sealed_before(&mut self, of: &str) {
        let sealed = ProcessEvent::Sealed { attempt: attempt(of), failed: false };
        self.ledger.news(SessionId(0), &sealed);
    }

    /// The record shows that somebody has taken the run up again.
    pub(crate) fn resumed(&mut self) {
        self.ledger.resumed = true;
    }

    /// From now on the coordinator's orders do not arrive.
    pub(crate) fn cut(&mut self) {
        self.cut = true;
    }

    /// The coordinator dies, and another one takes over.
    pub(crate) fn take_over(&mut self, cancelled: Option<bool>) {
        let past = self.ledger.recover(&self.shape, cancelled);
        self.sched = Scheduler::new(self.shape.clone(), Some(past));
        self.cut = false;
        self.out.clear();
    }

    /// A worker comes to the new coordinator with its inventory: the processes that were started on it.
    pub(crate) fn back(&mut self, name: &str, cluster: u32, slots: u32) {
        self.worker(name, cluster, slots);
        let mine = |process: &ProcessId| self.ledger.is_on(*process, name);
        let listed = self.inventory.processes(self.now).into_iter().map(|(_, process)| process);
        let processes = listed.filter(|entry| mine(&entry.process)).collect();
        self.tell(Input::Adopt { worker: WorkerId::from(name), processes });
    }

    /// From now on clean-ups are done at once and not shown.
    pub(crate) fn no_cleanup(&mut self) {
        self.shape.limits.cleanup = false;
    }

    pub(crate) fn worker(&mut self, name: &str, cluster: u32, slots: u32) {
        let worker = WorkerId::from(name);
        let cluster = ClusterId(cluster);
        self.tell(Input::WorkerJoined { worker: worker.clone(), cluster, slots });
        for target in 0..self.shape.targets.len() as u32 {
            let target = TargetId(target);
            self.tell(Input::WorkerPrepared { worker: worker.clone(), target });
        }
    }

    /// A reading of a worker with `processes: auto` and two slots.
    pub(crate) fn observe(&mut self, worker: &str, room: Capacity) {
        let load = Load { processes: 2, room: Some(room), ..Load::default() };
        self.sched.observe(self.now, WorkerId::from(worker), load, &mut Vec::new());
    }

    /// A minute in which pods take so many seconds to start.
    pub(crate) fn slow_pods(&mut self, worker: &str, secs: u64) {
        let load = Load { pod_wait: Duration::from_secs(secs), ..Load::ASSUMED };
        let mut out = Vec::new();
        for _ in 0..12 {
            self.now = self.now + Duration::from_secs(5);
            self.sched.observe(self.now, WorkerId::from(worker), load, &mut out);
        }
        self.sched.handle(self.now, Input::Tick, &mut out);
        out.into_iter().for_each(|output| self.note(output));
    }

    /// Has the scheduler watch the health of clusters.
    pub(crate) fn watched(self) -> Self {
        self.watched_with(&[])
    }

    /// The same with known failures. Each group has the spec with its own number.
    pub(crate) fn watched_with(mut self, known_failures: &[u32]) -> Self {
        self.sched.track_clusters(
            TargetId(0),
            known_failures.iter().copied().map(SpecIndex).collect(),
            None,
        );
        self
    }

    /// A process begins an attempt, asks for another, and seals it.
    pub(crate) fn runs(&mut self, id: &str, of: &str, state: SpecState) {
        self.started(id, of);
        self.reports(id, of, state);
    }

    /// The last spec of an attempt ends.
    pub(crate) fn reports(&mut self, id: &str, of: &str, state: SpecState) {
        let attempt = self.attempt(id, of);
        let (spec, message) = (SpecIndex(attempt.group.0), String::new());
        if state == SpecState::Skipped {
            self.sched.note_skip(attempt, spec);
        }
        self.news(id, ProcessEvent::SpecDone { attempt, spec, state, run_time_us: 1, message });
        self.news(id, ProcessEvent::Sealed { attempt, failed: state.is_failure() });
    }

    pub(crate) fn node(&mut self, id: &str, node: &str, state: SpecState) {
        let (node, message) = (node.to_owned(), String::new());
        self.news(id, ProcessEvent::SuiteNodeDone { node, state, message });
    }

    /// What a worker has found out about a cluster of target 0.
    pub(crate) fn found(&mut self, cluster: u32, finding: ClusterFinding) {
        self.sched.note_finding(TargetId(0), ClusterId(cluster), finding);
        self.tell(Input::Tick);
    }

    /// The clusters that were set aside since the last call, and why.
    pub(crate) fn set_aside(&mut self) -> Vec<(u32, String)> {
        let notices = self.sched.take_notices().into_iter();
        let set_aside = notices.filter_map(|notice| match notice {
            SchedulerNotice::SetAside { cluster, reason, .. } => Some((cluster.0, reason)),
            _ => None,
        });
        set_aside.collect()
    }

    /// Whether a cluster was restored since the last call.
    pub(crate) fn has_restored(&mut self) -> bool {
        self.sched
            .take_notices()
            .iter()
            .any(|notice| matches!(notice, SchedulerNotice::QuarantineLifted { .. }))
    }

    /// The groups of target 0 whose durations are guesses.
    pub(crate) fn guess(&mut self, groups: &[u32]) {
        let guessed = groups.iter().copied().map(GroupId).collect();
        self.sched.set_hints(TargetId(0), Hints { guessed, ..Hints::default() });
    }

    /// The containers of groups 0, 1, and so on of target 0.
    pub(crate) fn containers(&mut self, containers: &[u32]) {
        let groups = (0..).map(GroupId).zip(containers.iter().copied());
        self.sched.set_containers(TargetId(0), groups.collect());
    }

    /// The turns of the groups of target 0.
    pub(crate) fn turns(&mut self, turns: &[(u32, u32)]) {
        let turns = turns.iter().map(|(group, turn)| (GroupId(*group), *turn));
        self.sched.set_priorities(TargetId(0), turns.collect());
    }

    pub(crate) fn expect_slots(&mut self, slots: u32) {
        self.sched.expect_slots(ClusterId(0), slots);
    }

    pub(crate) fn plan(&mut self, target: u32, groups: Vec<GroupPlan>) {
        let target = TargetId(target);
        self.tell(Input::TargetPrepared(TargetPlan { target, groups }));
    }

    pub(crate) fn news(&mut self, id: &str, news: ProcessEvent) {
        self.ledger.news(process(id).session, &news);
        self.inventory.note_news(&RunId::from("r"), process(id), &news, self.now);
        self.tell(Input::Process { process: process(id), news });
    }

    pub(crate) fn passed(&mut self, id: &str) {
        let state = SpecState::Passed;
        self.news(id, ProcessEvent::Fact(SessionFact::BeforeSuite { state, data: None }));
    }

    pub(crate) fn ask(&mut self, id: &str) {
        self.news(id, ProcessEvent::WantsGroup);
    }

    /// Process 1 has finished its before-suite and asks for a group, but only its serial share is left.
    pub(crate) fn goes_serial(&mut self, id: &str) {
        self.passed(id);
        self.ask(id);
    }

    pub(crate) fn started(&mut self, id: &str, of: &str) {
        self.news(id, ProcessEvent::Started { attempt: self.attempt(id, of) });
        self.ask(id);
    }

    pub(crate) fn sealed(&mut self, id: &str, of: &str) {
        let attempt = self.attempt(id, of);
        self.news(id, ProcessEvent::Sealed { attempt, failed: false });
    }

    fn attempt(&self, id: &str, of: &str) -> AttemptId {
        let target = self.sessions[&process(id).session];
        AttemptId { target, ..attempt(of) }
    }

    pub(crate) fn ended(&mut self, id: &str) {
        let end = ProcessEnd::Exit(0);
        self.news(id, ProcessEvent::Ended { end, complete: true, last_output: String::new() });
    }

    pub(crate) fn died(&mut self, id: &str) {
        self.ends(id, ProcessEnd::Signal(9));
    }

    pub(crate) fn ends(&mut self, id: &str, end: ProcessEnd) {
        self.news(id, ProcessEvent::Ended { end, complete: false, last_output: String::new() });
    }

    /// Lets seconds pass. A tick comes only if the scheduler asked for one.
    pub(crate) fn wait(&mut self, secs: u64) {
        self.now = self.now + Duration::from_secs(secs);
        if self.sched.next_deadline().is_some_and(|at| at <= self.now) {
            self.tell(Input::Tick);
        }
    }

    pub(crate) fn tell(&mut self, input: Input) {
        let mut out = Vec::new();
        self.sched.handle(self.now, input, &mut out);
        let mut attempts = Vec::new();
        for output in out {
            if let Output::Commit { decisions, .. } = &output {
                attempts.extend(decisions.iter().filter_map(ended));
            }
            self.note(output);
        }
        match &mut self.unanswered {
            Some(unanswered) => unanswered.extend(attempts),
            None if attempts.is_empty() => {}
            None => self.tell(Input::EndsTaken { attempts }),
        }
    }

    /// How long the attempt that a process runs should still take, as forecasts are told.
    pub(crate) fn time_left(&self, id: &str) -> Duration {
        let all = self.sched.processes(self.now).expect("the processes are known");
        let matching = all.into_iter().find(|view| view.process == process(id));
        matching.and_then(|view| view.running).expect("view runs an attempt").1
    }

    /// Ignores the outputs so far.
    pub(crate) fn skip(&mut self) {
        self.out.clear();
    }

    /// The outputs since they were last taken.
    pub(crate) fn take(&mut self) -> Vec<String> {
        std::mem::take(&mut self.out)
    }

    #[track_caller]
    pub(crate) fn wants<const N: usize>(&mut self, expected: [&str; N]) {
        let expected: Vec<String> = expected.map(str::to_owned).into();
        assert_eq!(self.take(), expected);
    }

    fn note(&mut self, output: Output) {
        if let Output::Event(EventKind::Warning { message }) = &output {
            self.warnings.push(message.clone());
        }
        match output {
            Output::Commit { decisions, then } => {
                decisions.iter().for_each(|decision| self.note_decision(decision));
                then.iter().for_each(|order| self.note_order(order));
            }
            Output::Send(order) => self.note_order(&order),
            Output::SendFact { worker, session, .. } => {
                self.out.push(format!("fact of s{session} to {worker}"))
            }
            Output::CleanUp { process, .. } if self.shape.limits.cleanup => {
                self.out.push(format!("clean up {process}"));
            }
            Output::CleanUp { process, .. } => self.tell(Input::CleanedUp { process }),
            Output::Event(EventKind::ClusterGivenUp { cluster, .. }) => {
                self.out.push(format!("given up c{cluster}"))
            }
            Output::Event(EventKind::PhaseBegan { phase, .. }) => self.phase = Some(phase),
            Output::Event(EventKind::ProcessEnded { end, .. }) => self.end = Some(end),
            Output::Event(_) | Output::AttemptLost { .. } => {}
            Output::TargetEnded { target, verdict, .. } => {
                self.out.push(format!("end t{target} {verdict}"))
            }
            Output::RunEnded { verdict } => self.out.push(format!("end of run {verdict}")),
        }
    }

    fn note_decision(&mut self, decision: &Decision) {
        self.ledger.decide(decision);
        let short = |id: &AttemptId| format!("g{}#{}", id.group, id.number);
        let text = match decision {
            Decision::OpenSession { session, target, cluster } => {
                self.sessions.insert(*session, *target);
                format!("open s{session} t{target} c{cluster}")
            }
            Decision::CloseSession { session, lost: true } => format!("close s{session} lost"),
            Decision::CloseSession { session, .. } => format!("close s{session}"),
            Decision::HandOut { attempt, process, .. } => {
                format!("{} to {process}", short(attempt))
            }
            // Its order shows it, and what becomes of its session.
            Decision::StartProcess { .. } | Decision::EndProcess { .. } => return,
            Decision::Lose { attempt, .. } => format!("lose {}", short(attempt)),
            Decision::Return { attempt } => format!("return {}", short(attempt)),
            Decision::GiveUp { group, .. } => format!("give up {group}"),
            other => panic!("not the scheduler's decision: {other:?}"),
        };
        self.out.push(text);
    }

    fn note_order(&mut self, order: &Order) {
        let Order { worker, process, order } = order;
        if !self.cut {
            self.inventory.note_order(&RunId::from("r"), *process, order);
        }
        let text = match order {
            ProcessOrder::Start(start) => {
                let total = start.total;
                let share: Vec<u32> = start.serial_share.iter().map(|id| id.0).collect();
                let serial =
                    if share.is_empty() { String::new() } else { format!(" serial {share:?}") };
                format!("start {process} on {worker} total {total}{serial}")
            }
            // Its decision shows it.
            ProcessOrder::HandOut { .. } => return,
            ProcessOrder::TakeBack { attempt } => {
                format!("g{}#{} back from {process}", attempt.group, attempt.number)
            }
            ProcessOrder::NoMoreGroups => format!("no more {process}"),
            ProcessOrder::SerialPhase { attempts } => {
                let list: Vec<_> =
                    attempts.iter().map(|id| format!("g{}#{}", id.group, id.number)).collect();
                format!("serial {process} [{}]", list.join(", "))
            }
            ProcessOrder::Stop(how) => format!("stop {process} {how:?}"),
        };
        self.out.push(text);
    }
}

/// The attempt that a decision ends without a seal.
fn ended(decision: &Decision) -> Option<AttemptId> {
    match decision {
        Decision::Lose { attempt, .. } | Decision::Return { attempt } => Some(*attempt),
        _ => None,
    }
}

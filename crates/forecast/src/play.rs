//! The simulation: in virtual time, modelled workers follow the scheduler's orders until the run is over.
//!
//! Nothing fails unless the scene says so (a cluster is slow or dies). This is not a test of the scheduler's
//! rules. Nearly all of its CPU time is spent in the scheduler.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::command::Decision;
use multibeam_model::plan::GroupPlan;
use multibeam_model::remark::Finding;
use multibeam_model::{ClusterId, GroupId, Moment, ProcessId, SessionId, TargetId, WorkerId};
use multibeam_sched::{Input, Order, Output, Scheduler};

use crate::course::Course;
use crate::process::Process;
use crate::scene::{Environment, Scenario};

/// How long each group really takes, by target and group. A missing group takes as long as expected.
pub type Takes = BTreeMap<(TargetId, GroupId), Duration>;

/// A schedule counts as endless after this many inputs per group, plus [`EVENTS`]. A group causes about ten.
const EVENTS_PER_GROUP: u64 = 100;
const EVENTS: u64 = 100_000;

/// After how many events, or how much time, a rough simulation makes a full pass.
const DEFERRAL: (usize, Duration) = (64, Duration::from_secs(10));

/// Something that will happen.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// The scheduler gets an input.
    Tell(Input),
    /// The scheduler gets an input from a worker, if that worker is still alive.
    News(WorkerId, Input),
    /// A worker gets an order.
    Order(Order),
    /// A worker learns that a before-suite is over.
    Fact(WorkerId, SessionId),
    /// A stage of a process is over.
    Timer(ProcessId, u64),
    /// The workers of a cluster die.
    Die(ClusterId),
}

/// Simulates a run. `None` if it would never end, which the scheduler's own limits should make impossible.
#[must_use]
pub fn play(scene: &Scenario, takes: &Takes) -> Option<Course> {
    Environment::default().play(scene, takes)
}

impl Environment {
    /// [`play`] in this environment.
    #[must_use]
    pub fn play(&self, scene: &Scenario, takes: &Takes) -> Option<Course> {
        Play::beginning(scene, self, takes).run()
    }

    /// [`Self::play`] at a fraction of its cost. The run may end a few percent later.
    pub(crate) fn play_roughly(&self, scene: &Scenario, takes: &Takes) -> Option<Course> {
        Play::beginning(scene, self, takes).roughly().run()
    }

    /// The scheduler of a simulated run at each of these times, which ascend, until the run is over.
    #[must_use]
    pub fn replay(&self, scene: &Scenario, takes: &Takes, times: &[Moment]) -> Vec<Scheduler> {
        let mut play = Play::beginning(scene, self, takes);
        let at = |moment: &Moment| {
            while play.queue.first_key_value().is_some_and(|((at, _), _)| at <= moment) {
                play.next()?;
            }
            (!play.sched.is_over()).then(|| play.sched.clone())
        };
        times.iter().map_while(at).collect()
    }
}

/// Simulates a run, and returns all inputs of the scheduler with their times. A scheduler that gets the same
/// inputs makes the same decisions.
#[must_use]
pub fn record(scene: &Scenario, takes: &Takes) -> Option<Vec<(Moment, Input)>> {
    let mut play = Play::beginning(scene, &Environment::default(), takes);
    play.recorded = Some(Vec::new());
    play.go()?;
    play.recorded
}

pub(crate) struct Play<'a> {
    pub(crate) scene: &'a Scenario,
    pub(crate) takes: &'a Takes,
    pub(crate) plans: BTreeMap<(TargetId, GroupId), &'a GroupPlan>,
    pub(crate) sched: Scheduler,
    pub(crate) now: Moment,
    pub(crate) queue: BTreeMap<(Moment, u64), Event>,
    pub(crate) events: u64,
    pub(crate) workers: BTreeMap<WorkerId, ClusterId>,
    pub(crate) processes: BTreeMap<ProcessId, Process>,
    /// The sessions whose before-suite is done, and the workers that know about it.
    pub(crate) before_suite_done: BTreeSet<(SessionId, WorkerId)>,
    pub(crate) sessions: BTreeMap<SessionId, (TargetId, ClusterId)>,
    pub(crate) out: Vec<Output>,
    pub(crate) course: Course,
    pub(crate) recorded: Option<Vec<(Moment, Input)>>,
    /// After this many events, the run counts as endless.
    pub(crate) most_events: u64,
}

// === impl Play ===

impl<'a> Play<'a> {
    /// A run from its beginning.
    fn beginning(scene: &'a Scenario, environment: &Environment, takes: &'a Takes) -> Self {
        let mut play = Self::new(scene, takes, Scheduler::new(scene.shape(), None));
        play.set_up(environment);
        play
    }

    /// A scheduler without any worker.
    pub(crate) fn new(scene: &'a Scenario, takes: &'a Takes, sched: Scheduler) -> Self {
        let plans = scene.targets().flat_map(|(id, target)| {
            target.plan.groups.iter().map(move |group| ((id, group.id), group))
        });
        let plans: BTreeMap<_, _> = plans.collect();
        let most_events = EVENTS + EVENTS_PER_GROUP * plans.len() as u64;
        Self {
            scene,
            takes,
            plans,
            sched,
            now: Moment::default(),
            queue: BTreeMap::new(),
            events: 0,
            workers: BTreeMap::new(),
            processes: BTreeMap::new(),
            before_suite_done: BTreeSet::new(),
            sessions: BTreeMap::new(),
            out: Vec::new(),
            course: Course::default(),
            recorded: None,
            most_events,
        }
    }

    /// Defers full passes, so that idle processes wait a little longer for a group.
    pub(crate) fn roughly(mut self) -> Self {
        self.sched.defer_full_passes(DEFERRAL.0, DEFERRAL.1);
        self
    }

    /// Adds all workers, and the plans of all targets.
    fn set_up(&mut self, environment: &Environment) {
        for (target, hints) in &environment.hints {
            self.sched.set_hints(*target, hints.clone());
        }
        for (cluster, host) in &environment.hosts {
            self.sched.note_finding(TargetId(0), *cluster, Finding::Host(host.clone()));
        }
        for (cluster, setup) in self.scene.clusters() {
            for (n, &slots) in setup.workers.iter().enumerate() {
                let worker = WorkerId(format!("{}-{n:04}", setup.name));
                self.workers.insert(worker.clone(), cluster);
                if let Some(load) = environment.loads.get(&cluster) {
                    // This has no effect before the worker joins.
                    self.sched.observe(self.now, worker.clone(), *load, &mut self.out);
                }
                let joined = Input::WorkerJoined { worker: worker.clone(), cluster, slots };
                self.after(Duration::ZERO, Event::Tell(joined));
                for (target, target_setup) in self.scene.targets() {
                    if target_setup.clusters.contains(&cluster) {
                        let worker = worker.clone();
                        let prepared = Input::WorkerPrepared { worker, target };
                        self.after(Duration::ZERO, Event::Tell(prepared));
                    }
                }
            }
            if let Some(at) = setup.dies {
                self.after(at, Event::Die(cluster));
            }
        }
        for (_, target) in self.scene.targets() {
            let prepared = Input::TargetPrepared(target.plan.clone());
            self.after(Duration::ZERO, Event::Tell(prepared));
        }
        self.after(Duration::ZERO, Event::Tell(Input::Tick));
    }

    fn run(mut self) -> Option<Course> {
        self.go()?;
        Some(self.course)
    }

    /// Continues until the run is over.
    pub(crate) fn go(&mut self) -> Option<()> {
        while !self.sched.is_over() {
            if self.course.inputs > self.most_events {
                return None;
            }
            self.next()?;
        }
        Some(())
    }

    /// Handles the next event; `None` if there is none.
    fn next(&mut self) -> Option<()> {
        let next = self.queue.first_key_value().map(|((at, _), _)| *at);
        let due = self.sched.next_deadline();
        match (next, due) {
            (next, Some(due)) if next.is_none_or(|next| due < next) => {
                self.now = self.now.max(due);
                self.tell(Input::Tick);
            }
            _ => {
                let ((at, _), event) = self.queue.pop_first()?;
                self.now = self.now.max(at);
                self.step(event);
            }
        }
        Some(())
    }

    pub(crate) fn after(&mut self, time: Duration, event: Event) {
        self.events += 1;
        self.queue.insert((self.now + time, self.events), event);
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.now.since(Moment::default())
    }

    fn step(&mut self, event: Event) {
        match event {
            Event::Tell(input) => self.tell(input),
            Event::News(worker, input) => {
                if self.workers.contains_key(&worker) {
                    self.tell(input);
                }
            }
            Event::Order(order) => self.obey(order),
            Event::Fact(worker, session) => self.learn(worker, session),
            Event::Timer(process, stages) => {
                if self.processes.get(&process).is_some_and(|p| p.stages == stages) {
                    self.stage_over(process);
                }
            }
            Event::Die(cluster) => self.die(cluster),
        }
    }

    // === the scheduler's side ===

    fn tell(&mut self, input: Input) {
        self.course.inputs += 1;
        if let Some(recorded) = &mut self.recorded {
            recorded.push((self.now, input.clone()));
        }
        let mut out = std::mem::take(&mut self.out);
        self.sched.handle(self.now, input, &mut out);
        for output in out.drain(..) {
            self.perform(output);
        }
        self.out = out;
    }

    fn perform(&mut self, output: Output) {
        let latency = self.scene.costs.latency;
        match output {
            Output::Commit { decisions, then } => {
                let mut attempts = Vec::new();
                for decision in decisions {
                    match decision {
                        Decision::OpenSession { session, target, cluster } => {
                            self.sessions.insert(session, (target, cluster));
                        }
                        Decision::Lose { attempt, .. } | Decision::Return { attempt } => {
                            attempts.push(attempt);
                        }
                        _ => {}
                    }
                }
                if !attempts.is_empty() {
                    self.after(latency, Event::Tell(Input::EndsTaken { attempts }));
                }
                for order in then {
                    self.after(latency, Event::Order(order));
                }
            }
            Output::Send(order) => self.after(latency, Event::Order(order)),
            Output::SendFact { worker, session, .. } => {
                self.after(latency, Event::Fact(worker, session));
            }
            Output::CleanUp { process, .. } => {
                self.after(latency * 2, Event::Tell(Input::CleanedUp { process }));
            }
            Output::TargetEnded { target, verdict, .. } => {
                self.course.ends.insert(target, self.elapsed());
                self.course.verdicts.insert(target, verdict);
            }
            Output::Event(_) | Output::AttemptLost { .. } | Output::RunEnded { .. } => {}
        }
    }
}

//! The simulation: in virtual time, modelled workers follow the scheduler's orders until the run is over.
//!
//! Nothing fails unless the scenario says so (a cluster is slow or dies). The simulation does not check the scheduler's
//! rules, and spends nearly all of its CPU time in the scheduler. A group is a single spec or an Ordered container. A
//! session is one Ginkgo run on one cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::command::Decision;
use multibeam_model::plan::GroupPlan;
use multibeam_model::remark::ClusterFinding;
use multibeam_model::{ClusterId, GroupId, Moment, ProcessId, SessionId, TargetId, WorkerId};
use multibeam_sched::{Input, Order, Output, Scheduler};

use crate::process::Process;
use crate::scenario::{Environment, Scenario};
use crate::schedule::SimulatedRun;

/// How long each group really takes, by target and group. A missing group takes as long as expected.
pub type ActualDurations = BTreeMap<(TargetId, GroupId), Duration>;

/// A schedule counts as endless after this many inputs per group, plus [`BASE_EVENT_LIMIT`]. A group causes about ten.
const EVENTS_PER_GROUP: u64 = 100;
const BASE_EVENT_LIMIT: u64 = 100_000;

/// After how many events, or how much time, the scheduler reevaluates its whole state in
/// [`Environment::simulate_roughly`].
const FULL_PASS_DEFERRAL: (usize, Duration) = (64, Duration::from_secs(10));

/// A scheduled event of the simulation.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// The scheduler gets an input.
    SchedulerInput(Input),
    /// The scheduler gets an input from a worker, if that worker is still alive.
    WorkerInput(WorkerId, Input),
    /// A worker gets an order.
    Order(Order),
    /// A worker learns that a before-suite is over.
    BeforeSuiteDone(WorkerId, SessionId),
    /// A stage of a process is over. The number identifies the stage, so that outdated timers can be ignored.
    Timer(ProcessId, u64),
    /// The workers of a cluster die.
    KillCluster(ClusterId),
}

/// Simulates a run. `None` if it would never end, which the scheduler's own limits should make impossible.
pub fn simulate(scenario: &Scenario, durations: &ActualDurations) -> Option<SimulatedRun> {
    Environment::default().simulate(scenario, durations)
}

impl Environment {
    /// [`simulate`] in this environment.
    pub fn simulate(
        &self,
        scenario: &Scenario,
        durations: &ActualDurations,
    ) -> Option<SimulatedRun> {
        Simulation::from_start(scenario, self, durations).run()
    }

    /// [`Self::simulate`] at a fraction of its cost. The run may end a few percent later.
    pub(crate) fn simulate_roughly(
        &self,
        scenario: &Scenario,
        durations: &ActualDurations,
    ) -> Option<SimulatedRun> {
        Simulation::from_start(scenario, self, durations).with_deferred_passes().run()
    }

    /// Snapshots of a simulated run's scheduler at the ascending `times`, until the run is over.
    pub fn scheduler_snapshots(
        &self,
        scenario: &Scenario,
        durations: &ActualDurations,
        times: &[Moment],
    ) -> Vec<Scheduler> {
        let mut simulation = Simulation::from_start(scenario, self, durations);
        let at = |moment: &Moment| {
            while simulation.queue.first_key_value().is_some_and(|((at, _), _)| at <= moment) {
                simulation.step()?;
            }
            (!simulation.scheduler.is_over()).then(|| simulation.scheduler.clone())
        };
        times.iter().map_while(at).collect()
    }
}

/// Simulates a run, and returns all inputs of the scheduler with their times. A scheduler that gets the same
/// inputs makes the same decisions.
pub fn record_scheduler_inputs(
    scenario: &Scenario,
    durations: &ActualDurations,
) -> Option<Vec<(Moment, Input)>> {
    let mut simulation = Simulation::from_start(scenario, &Environment::default(), durations);
    simulation.recorded_inputs = Some(Vec::new());
    simulation.run_to_end()?;
    simulation.recorded_inputs
}

pub(crate) struct Simulation<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) durations: &'a ActualDurations,
    pub(crate) plans: BTreeMap<(TargetId, GroupId), &'a GroupPlan>,
    pub(crate) scheduler: Scheduler,
    pub(crate) now: Moment,
    pub(crate) queue: BTreeMap<(Moment, u64), Event>,
    pub(crate) event_count: u64,
    pub(crate) workers: BTreeMap<WorkerId, ClusterId>,
    pub(crate) processes: BTreeMap<ProcessId, Process>,
    /// The sessions whose before-suite is done, and the workers that know about it.
    pub(crate) before_suite_done: BTreeSet<(SessionId, WorkerId)>,
    pub(crate) sessions: BTreeMap<SessionId, (TargetId, ClusterId)>,
    pub(crate) out: Vec<Output>,
    pub(crate) result: SimulatedRun,
    pub(crate) recorded_inputs: Option<Vec<(Moment, Input)>>,
    /// After this many events, the run counts as endless.
    pub(crate) max_events: u64,
}

impl<'a> Simulation<'a> {
    /// A simulation of a whole run.
    fn from_start(
        scenario: &'a Scenario,
        environment: &Environment,
        durations: &'a ActualDurations,
    ) -> Self {
        let mut simulation =
            Self::new(scenario, durations, Scheduler::new(scenario.scheduler_config(), None));
        simulation.set_up(environment);
        simulation
    }

    /// A simulation without any workers yet.
    pub(crate) fn new(
        scenario: &'a Scenario,
        durations: &'a ActualDurations,
        scheduler: Scheduler,
    ) -> Self {
        let plans = scenario.targets().flat_map(|(id, target)| {
            target.plan.groups.iter().map(move |group| ((id, group.id), group))
        });
        let plans: BTreeMap<_, _> = plans.collect();
        let max_events = BASE_EVENT_LIMIT + EVENTS_PER_GROUP * plans.len() as u64;
        Self {
            scenario,
            durations,
            plans,
            scheduler,
            now: Moment::default(),
            queue: BTreeMap::new(),
            event_count: 0,
            workers: BTreeMap::new(),
            processes: BTreeMap::new(),
            before_suite_done: BTreeSet::new(),
            sessions: BTreeMap::new(),
            out: Vec::new(),
            result: SimulatedRun::default(),
            recorded_inputs: None,
            max_events,
        }
    }

    /// Makes the scheduler evaluate its whole state less often. The simulation gets cheaper, but idle processes wait a
    /// little longer for a group.
    pub(crate) fn with_deferred_passes(mut self) -> Self {
        self.scheduler.defer_full_passes(FULL_PASS_DEFERRAL.0, FULL_PASS_DEFERRAL.1);
        self
    }

    /// Adds all workers, and the plans of all targets.
    fn set_up(&mut self, environment: &Environment) {
        for (target, hints) in &environment.hints {
            self.scheduler.set_hints(*target, hints.clone());
        }
        for (cluster, host) in &environment.hosts {
            self.scheduler.note_finding(TargetId(0), *cluster, ClusterFinding::Host(host.clone()));
        }
        for (cluster, setup) in self.scenario.clusters() {
            for (n, &slots) in setup.workers.iter().enumerate() {
                let worker = WorkerId(format!("{}-{n:04}", setup.name));
                self.workers.insert(worker.clone(), cluster);
                if let Some(load) = environment.loads.get(&cluster) {
                    // The scheduler stores the sample, and applies it when the worker joins.
                    self.scheduler.handle_load_sample(
                        self.now,
                        worker.clone(),
                        *load,
                        &mut self.out,
                    );
                }
                let joined = Input::WorkerJoined { worker: worker.clone(), cluster, slots };
                self.schedule_after(Duration::ZERO, Event::SchedulerInput(joined));
                for (target, target_setup) in self.scenario.targets() {
                    if target_setup.clusters.contains(&cluster) {
                        let worker = worker.clone();
                        let prepared = Input::WorkerPrepared { worker, target };
                        self.schedule_after(Duration::ZERO, Event::SchedulerInput(prepared));
                    }
                }
            }
            if let Some(at) = setup.dies {
                self.schedule_after(at, Event::KillCluster(cluster));
            }
        }
        for (_, target) in self.scenario.targets() {
            let prepared = Input::TargetPrepared(target.plan.clone());
            self.schedule_after(Duration::ZERO, Event::SchedulerInput(prepared));
        }
        self.schedule_after(Duration::ZERO, Event::SchedulerInput(Input::Tick));
    }

    fn run(mut self) -> Option<SimulatedRun> {
        self.run_to_end()?;
        Some(self.result)
    }

    pub(crate) fn run_to_end(&mut self) -> Option<()> {
        while !self.scheduler.is_over() {
            if self.result.inputs > self.max_events {
                return None;
            }
            self.step()?;
        }
        Some(())
    }

    /// Handles the next event; `None` if there is none.
    fn step(&mut self) -> Option<()> {
        let next = self.queue.first_key_value().map(|((at, _), _)| *at);
        let due = self.scheduler.next_deadline();
        match (next, due) {
            (next, Some(due)) if next.is_none_or(|next| due < next) => {
                self.now = self.now.max(due);
                self.send_input(Input::Tick);
            }
            _ => {
                let ((at, _), event) = self.queue.pop_first()?;
                self.now = self.now.max(at);
                self.handle_event(event);
            }
        }
        Some(())
    }

    pub(crate) fn schedule_after(&mut self, delay: Duration, event: Event) {
        self.event_count += 1;
        self.queue.insert((self.now + delay, self.event_count), event);
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.now.since(Moment::default())
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::SchedulerInput(input) => self.send_input(input),
            Event::WorkerInput(worker, input) => {
                if self.workers.contains_key(&worker) {
                    self.send_input(input);
                }
            }
            Event::Order(order) => self.handle_order(order),
            Event::BeforeSuiteDone(worker, session) => {
                self.notify_before_suite_done(worker, session)
            }
            Event::Timer(process, stage_number) => {
                if self.processes.get(&process).is_some_and(|p| p.stage_number == stage_number) {
                    self.finish_stage(process);
                }
            }
            Event::KillCluster(cluster) => self.kill_cluster(cluster),
        }
    }

    fn send_input(&mut self, input: Input) {
        self.result.inputs += 1;
        if let Some(recorded) = &mut self.recorded_inputs {
            recorded.push((self.now, input.clone()));
        }
        let mut out = std::mem::take(&mut self.out);
        self.scheduler.handle(self.now, input, &mut out);
        for output in out.drain(..) {
            self.perform(output);
        }
        self.out = out;
    }

    /// Plays the coordinator and the ledger for one scheduler output: delivers orders after the latency, and confirms
    /// lost or returned attempts with `Input::EndsTaken`.
    fn perform(&mut self, output: Output) {
        let latency = self.scenario.costs.latency;
        match output {
            Output::Commit { decisions, then: orders } => {
                let mut ended_attempts = Vec::new();
                for decision in decisions {
                    match decision {
                        Decision::OpenSession { session, target, cluster } => {
                            self.sessions.insert(session, (target, cluster));
                        }
                        Decision::Lose { attempt, .. } | Decision::Return { attempt } => {
                            ended_attempts.push(attempt);
                        }
                        _ => {}
                    }
                }
                if !ended_attempts.is_empty() {
                    self.schedule_after(
                        latency,
                        Event::SchedulerInput(Input::EndsTaken { attempts: ended_attempts }),
                    );
                }
                for order in orders {
                    self.schedule_after(latency, Event::Order(order));
                }
            }
            Output::Send(order) => self.schedule_after(latency, Event::Order(order)),
            Output::SendFact { worker, session, .. } => {
                self.schedule_after(latency, Event::BeforeSuiteDone(worker, session));
            }
            Output::CleanUp { process, .. } => {
                self.schedule_after(
                    latency * 2,
                    Event::SchedulerInput(Input::CleanedUp { process }),
                );
            }
            Output::TargetEnded { target, verdict, .. } => {
                self.result.ends.insert(target, self.elapsed());
                self.result.verdicts.insert(target, verdict);
            }
            Output::Event(_)
            | Output::AttemptLost { .. }
            | Output::SkipRetriesEnded { .. }
            | Output::SkipRetryRefused
            | Output::SetAside { .. }
            | Output::QuarantineLifted { .. }
            | Output::RunEnded { .. } => {}
        }
    }
}

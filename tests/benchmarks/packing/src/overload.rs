//! The parallel specs of the real run on a simulated cluster that slows down under load.
//!
//! The cluster can handle some weight. With more, all work slows down in proportion, and a little
//! more for the crowding. Of each spec a part is work and the rest is waiting, which takes the same
//! time in any case. The true weights are not those that the scheduler knows. A spec fails if its
//! work is `FATAL` times as slow as usual on average. This is a model: it shows that the policy
//! is stable and reacts in time, not how a real cluster behaves.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use multibeam_forecast::{PendingOrders, ProcessAction, SeededRng};
use multibeam_model::link::{ProcessEvent, ProcessOrder};
use multibeam_model::load::{Load, MAX_PROCESSES};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::plan::TargetPlan;
use multibeam_model::{AttemptId, ClusterId, GroupId, Moment, ProcessId, WorkerId};
use multibeam_sched::{Input, Order, Output, Scheduler};

use crate::auto::{RealRun, TARGET};

/// A pod that usually starts in 3 s takes 30 s then, which is the shortest common timeout.
const FATAL: f64 = 10.0;

const STEP: Duration = Duration::from_millis(250);

/// Readings arrive with heartbeats, and show the state at the one before.
const STEPS_PER_READING: u32 = 20;

/// How long a process takes to start, in seconds.
const BOOT: f64 = 3.0;

/// A cluster that looks like [`Load::ASSUMED`], and a host.
#[derive(Clone, Copy, Debug)]
pub struct World {
    /// The weight that the cluster can handle, by the second of the run.
    pub capacity: fn(u64) -> f64,
    /// The processes that the host has memory for, by the second of the run.
    pub memory: fn(u64) -> u32,
    /// The number of processes; `None` for `auto`.
    pub processes: Option<u32>,
}

/// How a run went.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// How many specs failed.
    pub failed: u32,
    /// For each second: how many processes there were, and the weight of their specs.
    pub seconds: Vec<(u32, f64)>,
}

#[derive(Default)]
struct Process {
    orders: PendingOrders,
    age: f64,
    spec: Option<Spec>,
}

/// A spec that runs. Times are in seconds on an idle cluster, except for `took`.
struct Spec {
    attempt: AttemptId,
    weight: f64,
    left: f64,
    took: f64,
    slowdowns: f64,
}

struct Sim {
    run: RealRun,
    weights: BTreeMap<GroupId, f64>,
    scheduler: Scheduler,
    now: Moment,
    processes: BTreeMap<ProcessId, Process>,
    inputs: VecDeque<Input>,
    outcome: Outcome,
}

impl World {
    /// Simulates a run. The seed chooses the true weights.
    ///
    /// # Panics
    /// If it does not end within a day.
    pub fn run(self, seed: u64) -> Outcome {
        let (worker, mut sim) = (WorkerId::from("w"), Sim::new(seed));
        let slots = self.processes.unwrap_or(MAX_PROCESSES);
        let groups = sim.run.plan().groups.iter().filter(|group| !group.serial).cloned().collect();
        sim.inputs.extend([
            Input::WorkerJoined { worker: worker.clone(), cluster: ClusterId(0), slots },
            Input::WorkerPrepared { worker: worker.clone(), target: TARGET },
            Input::TargetPrepared(TargetPlan { target: TARGET, groups }),
        ]);
        let mut reading = Load { processes: (self.memory)(0), ..Load::ASSUMED };
        for step in 0..4 * 86_400 {
            let second = (STEP * step).as_secs();
            let specs = sim.processes.values().filter_map(|process| process.spec.as_ref());
            let weight: f64 = specs.map(|spec| spec.weight).sum();
            let slowdown = (weight / (self.capacity)(second)).max(1.0).powf(1.3);
            if step % 4 == 0 {
                sim.outcome.seconds.push((sim.processes.len() as u32, weight));
            }
            if self.processes.is_none() && step % STEPS_PER_READING == 0 {
                let mut out = Vec::new();
                sim.scheduler.handle_load_sample(sim.now, worker.clone(), reading, &mut out);
                sim.perform(out);
                // On average, starting pods are halfway through their startup time.
                reading.pod_wait = Duration::from_secs_f64(1.5 * slowdown);
                reading.processes = (self.memory)(second);
            }
            sim.step(slowdown);
            if sim.scheduler.is_over() {
                return sim.outcome;
            }
        }
        panic!("it never ends");
    }
}

impl Sim {
    fn new(seed: u64) -> Self {
        let (run, mut rng) = (RealRun::new(1, None), SeededRng(seed));
        let hints = run.environment.hints[&TARGET].clone();
        let weights =
            hints.weights.iter().map(|(id, weight)| (*id, weight * rng.off_by(2.0))).collect();
        let mut scheduler = Scheduler::new(run.scenario.scheduler_config(), None);
        scheduler.set_hints(TARGET, hints);
        let (now, processes, inputs, outcome) = Default::default();
        Self { run, weights, scheduler, now, processes, inputs, outcome }
    }

    fn step(&mut self, slowdown: f64) {
        if self.scheduler.next_deadline().is_some_and(|due| due <= self.now) {
            self.inputs.push_back(Input::Tick);
        }
        while let Some(input) = self.inputs.pop_front() {
            let mut out = Vec::new();
            self.scheduler.handle(self.now, input, &mut out);
            self.perform(out);
        }
        self.now = self.now + STEP;
        for id in self.processes.keys().copied().collect::<Vec<_>>() {
            let event = self.advance(id, slowdown).into_iter();
            self.inputs.extend(event.map(|event| Input::Process { process: id, news: event }));
        }
    }

    fn perform(&mut self, out: Vec<Output>) {
        let orders = out.into_iter().flat_map(|output| match output {
            Output::Commit { then, .. } => then,
            Output::Send(order) => vec![order],
            _ => Vec::new(),
        });
        for Order { process, order, .. } in orders {
            if matches!(order, ProcessOrder::Start(_)) {
                self.processes.insert(process, Process::default());
            } else if let Some(event) =
                self.processes.get_mut(&process).and_then(|state| state.orders.apply(order))
            {
                self.inputs.push_back(Input::Process { process, news: event });
            }
        }
    }

    fn advance(&mut self, id: ProcessId, slowdown: f64) -> Vec<ProcessEvent> {
        let (step, mut events) = (STEP.as_secs_f64(), Vec::new());
        let Some(process) = self.processes.get_mut(&id) else { return events };
        process.age += step;
        if let Some(spec) = &mut process.spec {
            let work_fraction = spec.weight.min(1.0);
            spec.left -= step / (1.0 - work_fraction + work_fraction * slowdown);
            spec.took += step;
            spec.slowdowns += step * slowdown;
        }
        if let Some(spec) = process.spec.take_if(|spec| spec.left <= 0.0) {
            let failed = spec.slowdowns / spec.took >= FATAL;
            self.outcome.failed += u32::from(failed);
            events.push(ProcessEvent::Sealed { attempt: spec.attempt, failed });
        }
        if process.age < BOOT || process.spec.is_some() {
            return events;
        }
        match process.orders.next(id.number.is_first()) {
            ProcessAction::Begin { attempt, asks } => {
                let left = self.run.plan().groups[attempt.group.0 as usize].expected.as_secs_f64();
                let weight = self.weights[&attempt.group];
                process.spec = Some(Spec { attempt, weight, left, took: 0.0, slowdowns: 0.0 });
                events.push(ProcessEvent::Started { attempt });
                events.extend(asks.then_some(ProcessEvent::WantsGroup));
            }
            ProcessAction::Ask => events.push(ProcessEvent::WantsGroup),
            ProcessAction::Skip { .. } | ProcessAction::Wait => {}
            ProcessAction::Finish => {
                self.processes.remove(&id);
                let (end, last_output) = (ProcessEnd::Exit(0), String::new());
                events.push(ProcessEvent::Ended { end, complete: true, last_output });
            }
        }
        events
    }
}

/// The worlds of the benchmark.
pub const WORLDS: [(&str, World); 5] = {
    let strong = World { capacity: |_| 16.0, memory: |_| MAX_PROCESSES, processes: None };
    [
        ("handles 16 specs", strong),
        ("handles 2", World { capacity: |_| 2.0, ..strong }),
        (
            "handles 4, and 2 from 150 s on",
            World { capacity: |at| if at < 150 { 4.0 } else { 2.0 }, ..strong },
        ),
        (
            "handles 16, but 2 from 40 to 160 s",
            World { capacity: |at| if (40..160).contains(&at) { 2.0 } else { 16.0 }, ..strong },
        ),
        (
            "handles 16; memory for 8 processes from 60 s on",
            World { memory: |at| if at < 60 { MAX_PROCESSES } else { 8 }, ..strong },
        ),
    ]
};

//! Tests that the scheduler's work is linear in the number of groups.
#![cfg(debug_assertions)]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_forecast::{PendingOrders, ProcessAction};
use multibeam_model::command::Decision;
use multibeam_model::link::{ProcessEvent, ProcessOrder};
use multibeam_model::load::Load;
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::plan::{BuiltInLimit, GroupPlan, TargetPlan};
use multibeam_model::{
    AttemptId, ClusterId, Moment, ProcessId, SessionId, SpecIndex, SpecState, TargetId, WorkerId,
};
use multibeam_sched::{Hints, Input, Output, POOL_VISIT_COUNT, Scheduler};

use crate::rig::{Rig, parallel, serial};

const CLUSTERS: [u32; 4] = [0, 1, 2, 3];
const TARGET: TargetId = TargetId(0);

/// A target on four clusters.
struct Case {
    group: fn(u32) -> GroupPlan,
    /// The result of every spec on a given cluster.
    state: fn(ClusterId) -> SpecState,
    is_auto: bool,
}

/// Processes that take a millisecond for each step on cluster 0, two on cluster 1, and so on.
struct World {
    sched: Scheduler,
    now: Moment,
    clusters: BTreeMap<SessionId, ClusterId>,
    processes: BTreeMap<ProcessId, PendingOrders>,
    results: BTreeSet<(AttemptId, ClusterId)>,
}

impl World {
    fn new(case: &Case, groups: u32) -> Self {
        let mut sched = Scheduler::new(Rig::new(&[&CLUSTERS], 4).config, None);
        let groups = Vec::from_iter((0..groups).map(case.group));
        let guessed = groups.iter().map(|group| group.id).collect();
        sched.set_hints(TARGET, Hints { guessed, ..Hints::default() });
        sched.enable_cluster_tracking(TARGET, BTreeSet::new(), None);
        let (now, clusters, processes, results) = Default::default();
        let mut world = Self { sched, now, clusters, processes, results };
        for cluster in CLUSTERS.map(ClusterId) {
            let worker = WorkerId(cluster.to_string());
            if case.is_auto {
                let load = Load { processes: 3, ..Load::ASSUMED };
                world.sched.handle_load_sample(now, worker.clone(), load, &mut Vec::new());
            }
            world.send(Input::WorkerJoined { worker: worker.clone(), cluster, slots: 3 });
            world.send(Input::WorkerPrepared { worker, target: TARGET });
        }
        world.send(Input::TargetPrepared(TargetPlan { target: TARGET, groups }));
        world
    }

    fn send(&mut self, input: Input) {
        let (mut out, mut orders, mut attempts) = (Vec::new(), Vec::new(), Vec::new());
        self.sched.handle(self.now, input, &mut out);
        for output in out {
            match output {
                Output::Commit { decisions, then } => {
                    for decision in decisions {
                        match decision {
                            Decision::OpenSession { session, cluster, .. } => {
                                self.clusters.insert(session, cluster);
                            }
                            Decision::Return { attempt } => attempts.push(attempt),
                            _ => {}
                        }
                    }
                    orders.extend(then);
                }
                Output::Send(order) => orders.push(order),
                _ => {}
            }
        }
        // No process is quick enough to give a group back.
        orders.retain(|order| !matches!(order.order, ProcessOrder::TakeBack { .. }));
        for order in orders {
            self.processes.entry(order.process).or_default().apply(order.order);
        }
        if !attempts.is_empty() {
            self.send(Input::EndsTaken { attempts });
        }
    }

    fn step(&mut self, case: &Case, process: ProcessId) {
        let cluster = self.clusters[&process.session];
        let orders = self.processes.get_mut(&process).expect("it has not ended");
        let next = orders.next(process.number.is_first());
        let events = match next {
            ProcessAction::Wait => Vec::new(),
            ProcessAction::Ask => vec![ProcessEvent::WantsGroup],
            ProcessAction::Skip { attempt, .. } => vec![ProcessEvent::NotRun { attempt }],
            ProcessAction::Finish => {
                self.processes.remove(&process);
                let (end, last_output) = (ProcessEnd::Exit(0), String::new());
                vec![ProcessEvent::Ended { end, complete: true, last_output }]
            }
            ProcessAction::Begin { attempt, asks } => {
                let (spec, state) = (SpecIndex(attempt.group.0), (case.state)(cluster));
                if state == SpecState::Skipped {
                    self.sched.note_skip(attempt, spec);
                }
                self.results.insert((AttemptId { number: 0, ..attempt }, cluster));
                let message = String::new();
                let events = [
                    Some(ProcessEvent::Started { attempt }),
                    asks.then_some(ProcessEvent::WantsGroup),
                    Some(ProcessEvent::SpecDone { attempt, spec, state, run_time_us: 1, message }),
                    Some(ProcessEvent::Sealed { attempt, failed: state.is_failure() }),
                ];
                events.into_iter().flatten().collect()
            }
        };
        events.into_iter().for_each(|events| self.send(Input::Process { process, news: events }));
    }
}

/// Runs a case with `groups` groups. Returns the numbers of group visits and of results.
fn run(case: &Case, groups: u32) -> (u64, usize) {
    POOL_VISIT_COUNT.set(0);
    let mut world = World::new(case, groups);
    for millisecond in 0..100 * groups {
        if world.sched.is_over() {
            return (POOL_VISIT_COUNT.get(), world.results.len());
        }
        world.now = world.now + Duration::from_millis(1);
        let is_due = |id: &&ProcessId| millisecond % (world.clusters[&id.session].0 + 1) == 0;
        for process in Vec::from_iter(world.processes.keys().filter(is_due).copied()) {
            world.step(case, process);
        }
    }
    panic!("the run does not end");
}

#[track_caller]
fn assert_linear(case: &Case, results_per_group: usize) {
    let [(small_run_visits, _), (large_run_visits, results)] =
        [200, 2_000].map(|groups| run(case, groups));
    assert_eq!(results, 2_000 * results_per_group);
    assert!(
        small_run_visits > 200 && large_run_visits < 12 * small_run_visits,
        "{small_run_visits} steps, and {large_run_visits} for ten times the groups"
    );
}

#[test]
fn slow_work_is_linear_when_skips_pile_up_for_slow_clusters() {
    for is_auto in [false, true] {
        assert_linear(
            &Case { group: |id| parallel(id, 10), state: |_| SpecState::Skipped, is_auto },
            4,
        );
    }
}

#[test]
fn work_is_linear_for_serial_groups() {
    let group = |id| GroupPlan { twin: Some(id), ..serial(id, 10) };
    assert_linear(&Case { group, state: |_| SpecState::Passed, is_auto: false }, 1);
    assert_linear(&Case { group, state: |_| SpecState::Skipped, is_auto: false }, 4);
}

#[test]
fn work_is_linear_with_a_quarantined_cluster() {
    let state =
        |cluster| if cluster == ClusterId(0) { SpecState::Failed } else { SpecState::Passed };
    assert_linear(&Case { group: |id| parallel(id, 10), state, is_auto: false }, 1);
}

#[test]
fn work_is_linear_when_long_groups_must_run_last() {
    let group = |id| match id % 5 {
        0 => GroupPlan { tag_limits: vec![BuiltInLimit::Disruptive as u32], ..parallel(id, 20) },
        _ => parallel(id, 10),
    };
    assert_linear(&Case { group, state: |_| SpecState::Passed, is_auto: true }, 1);
}

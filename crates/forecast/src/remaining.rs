//! Estimates the remaining time of a run in progress. A group is a single spec or an Ordered container. The pace is the
//! measured ratio of actual to expected durations.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::link::StopMode;
use multibeam_model::outcome::Verdict;
use multibeam_model::plan::BuiltInLimit;
use multibeam_model::{Moment, NotRunCause, TargetId};
use multibeam_sched::{Input, ProcessView, Scheduler};

use crate::orders::PendingOrders;
use crate::process::{Process, Stage};
use crate::scenario::Scenario;
use crate::simulation::{ActualDurations, Event, Simulation};
use crate::throughput::Throughput;

/// Simulates the rest of a run from the current state of its scheduler. Returns the remaining time of each unfinished
/// target, at the pace measured so far. Returns `None` if the run is cancelled or has no worker, or if workers have yet
/// to report their processes after a coordinator failover.
///
/// `scenario` is the run as it was planned. Only its groups and its costs are used.
/// Where clusters run at their concurrency limit, the end of a target's parallel phase follows from `throughput`.
pub fn remaining_times(
    throughput: &Throughput,
    scheduler: &Scheduler,
    scenario: &Scenario,
    now: Moment,
) -> Option<BTreeMap<TargetId, Duration>> {
    if scheduler.is_over() || scheduler.is_cancelled() {
        return None;
    }
    let durations = rescaled_durations(throughput, scheduler, scenario, now);
    let mut frozen = scheduler.clone();
    // The simulation uses the measured pace, so the scheduler must not adapt to it again.
    frozen.freeze_concurrency();
    frozen.assume_confirmed();
    let mut simulation = Simulation::new(scenario, &durations, frozen);
    if scenario.is_large() {
        simulation = simulation.with_deferred_passes();
    }
    simulation.now = now;
    simulation.restore_from(scheduler)?;
    simulation.run_to_end()?;
    let elapsed = now.since(Moment::default());
    // A target whose specs have not been discovered yet gets no estimate.
    let unprepared: BTreeSet<TargetId> = scheduler.unprepared_targets().collect();
    let ends = simulation.result.ends.iter().filter(|(target, _)| !unprepared.contains(target));
    let time_left = |target: TargetId, end: Duration| {
        let backlog_time = match throughput.time_left(target) {
            Some(time) if has_known_load(scenario, target) => time,
            _ => return end.saturating_sub(elapsed),
        };
        let parallel = simulation.result.bars.iter().filter(|execution| {
            execution.target == target && !execution.serial && !execution.is_beside
        });
        let parallel_end = parallel.map(|execution| execution.to).max().unwrap_or(elapsed);
        let longest = scheduler
            .longest_remaining_group_time(target, now)
            .min(parallel_end.saturating_sub(elapsed));
        // Some clusters may run serial specs during the parallel phase, so the target takes at least as long as any one
        // cluster's serial specs.
        let mut serial_time_by_cluster = BTreeMap::<_, Duration>::new();
        for execution in simulation.result.bars.iter().filter(|execution| {
            execution.target == target && (execution.serial || execution.is_beside)
        }) {
            *serial_time_by_cluster.entry(execution.cluster).or_default() += execution.length();
        }
        serial_time_by_cluster
            .into_values()
            .fold(backlog_time.max(longest) + end.saturating_sub(parallel_end), Duration::max)
    };
    Some(ends.map(|(target, end)| (*target, time_left(*target, *end))).collect())
}

/// Whether most parallel groups of a target have a known load weight, which is needed to measure throughput.
fn has_known_load(scenario: &Scenario, target: TargetId) -> bool {
    scenario.targets.get(target.0 as usize).is_some_and(|target| {
        let parallel = || target.plan.groups.iter().filter(|group| !group.serial);
        let unknown = parallel().filter(|group| group.has_limit(BuiltInLimit::UnknownLoad));
        2 * unknown.count() <= parallel().count()
    })
}

/// How long the groups take at the pace measured so far.
fn rescaled_durations(
    throughput: &Throughput,
    scheduler: &Scheduler,
    scenario: &Scenario,
    now: Moment,
) -> ActualDurations {
    let groups = scenario.targets().flat_map(|(id, target)| {
        let ratios = scheduler.duration_ratios(id, now);
        target.plan.groups.iter().map(move |group| {
            // Serial specs run alone, so the contention that slowed the parallel specs does not affect them.
            let is_exempt = group.needs_exclusive_cluster() && throughput.was_saturated(id);
            let time = ratios.scale(group.expected);
            ((id, group.id), if is_exempt { time.min(group.expected) } else { time })
        })
    });
    groups.collect()
}

impl Simulation<'_> {
    /// Sets up the workers and processes that the scheduler knows.
    fn restore_from(&mut self, scheduler: &Scheduler) -> Option<()> {
        self.workers = scheduler.workers().map(|(id, cluster)| (id.clone(), cluster)).collect();
        if self.workers.is_empty() {
            return None;
        }
        for view in scheduler.processes(self.now)? {
            self.restore_process(view);
        }
        // Drop the targets whose specs have not been discovered, or the simulated scheduler would wait for them.
        for target in scheduler.unprepared_targets() {
            let cause = NotRunCause::Refused(String::new());
            let refused = Input::TargetRefused { target, cause, verdict: Verdict::Environment };
            self.schedule_after(Duration::ZERO, Event::SchedulerInput(refused));
        }
        self.schedule_after(Duration::ZERO, Event::SchedulerInput(Input::Tick));
        Some(())
    }

    /// Sets up a process in its current stage.
    fn restore_process(&mut self, view: ProcessView) {
        let ProcessView { process: id, worker, target, cluster, .. } = view;
        self.sessions.insert(id.session, (target, cluster));
        if view.before_suite_done {
            self.before_suite_done.insert((id.session, worker.clone()));
        }
        let costs = &self.scenario.costs;
        let age = self.now.since(view.since);
        let first = id.number.is_first();
        let (stage, time) = match view.running {
            Some((attempt, left)) => (Stage::Running(attempt), Some(left)),
            None if !view.asked && first && !view.before_suite_done => {
                let start_up = costs.boot + costs.before_suite;
                (Stage::BeforeSuite, Some(start_up.saturating_sub(age)))
            }
            None if !view.asked => (Stage::Booting, Some(costs.boot.saturating_sub(age))),
            None if view.released && !first && view.serial.is_none() => {
                (Stage::AfterSuite, Some(costs.after_suite))
            }
            None => (Stage::Idle, None),
        };
        let process = Process {
            id,
            worker,
            target,
            cluster,
            started_at: view.since,
            group_started_at: self.now,
            stage,
            stage_number: 0,
            orders: PendingOrders {
                queued: view.queued,
                asked: view.wants,
                released: view.released,
                serial: view.serial.map(Into::into),
                stop: view.stopping.then_some(StopMode::Interrupt),
                skips: false,
            },
        };
        self.processes.insert(id, process);
        match time {
            // Schedule the timer directly, because `time` needs no further scaling by the cluster's pace.
            Some(time) => self.schedule_after(time, Event::Timer(id, 0)),
            None => self.advance_process(id),
        }
    }
}

#[cfg(test)]
mod tests {
    use multibeam_model::load::Load;
    use multibeam_model::plan::{GroupPlan, TargetPlan};
    use multibeam_model::run::Concurrency;
    use multibeam_model::{ClusterId, GroupId};

    use super::*;
    use crate::random::SeededRng;
    use crate::scenario::{ClusterScenario, Environment, ProcessOverheads, TargetScenario};
    use crate::simulation::simulate;

    const TARGET: TargetId = TargetId(0);

    /// Three clusters with four processes each. A sixth of the groups is serial.
    fn example_scenario() -> Scenario {
        let mut rng = SeededRng(7);
        let group = |id: u32| GroupPlan {
            id: GroupId(id),
            serial: id >= 100,
            reports: 1,
            expected: Duration::from_secs(20).mul_f64(rng.log_normal(0.8)),
            twin: None,
            avoid_first: false,
            limit: None,
            tag_limits: Vec::new(),
        };
        let plan = TargetPlan { target: TARGET, groups: (0..120).map(group).collect() };
        let clusters = (0..3).map(|n| ClusterScenario::new(&format!("c{n}"), 4)).collect();
        let ids = (0..3).map(ClusterId).collect();
        let spread = BTreeMap::new();
        let target = TargetScenario { name: "t".to_owned(), clusters: ids, plan, spread };
        let (costs, concurrency) = (ProcessOverheads::default(), Concurrency::default());
        Scenario { targets: vec![target], clusters, costs, concurrency }
    }

    /// The estimated and the actual remaining time at twenty moments of a run.
    fn estimated_and_actual(scenario: &Scenario, durations: &ActualDurations) -> Vec<(f64, f64)> {
        let end = simulate(scenario, durations).expect("it ends").end();
        let moments = (0..20).map(|twentieth| end * twentieth / 20);
        let pairs = moments.map(|at| {
            let now = Moment::default() + at;
            let scheduler =
                Environment::default().scheduler_snapshots(scenario, durations, &[now]).remove(0);
            let left = remaining_times(&Throughput::default(), &scheduler, scenario, now)
                .expect("it is in progress")[&TARGET];
            (left.as_secs_f64(), (end - at).as_secs_f64())
        });
        pairs.collect()
    }

    #[test]
    fn with_exact_estimates_the_remaining_time_is_right_at_every_moment() {
        let pairs = estimated_and_actual(&example_scenario(), &ActualDurations::new());
        for (estimated, actual) in pairs {
            assert!(
                (estimated - actual).abs() < 0.03 * actual + 5.0,
                "forecast {estimated} s, but {actual} s were left"
            );
        }
    }

    #[test]
    fn the_pace_corrects_estimates_that_are_all_wrong_by_one_factor() {
        let scenario = example_scenario();
        let groups = &scenario.targets[0].plan.groups;
        let durations =
            groups.iter().map(|group| ((TARGET, group.id), group.expected * 3)).collect();
        let estimated = estimated_and_actual(&scenario, &durations);
        assert!(
            estimated[0].0 < 0.5 * estimated[0].1,
            "this cannot be known at the beginning: {:?}",
            estimated[0]
        );
        for (estimated, actual) in &estimated[10..] {
            assert!(
                (estimated - actual).abs() < 0.2 * actual + 10.0,
                "forecast {estimated} s, but {actual} s were left"
            );
        }
    }

    #[test]
    fn the_throughput_counts_only_where_the_load_of_specs_is_known() {
        let differs = |limits: &[u32]| {
            let mut scenario = example_scenario();
            scenario.clusters = vec![ClusterScenario::new("c", 4)];
            scenario.targets[0].clusters = vec![ClusterId(0)];
            for group in &mut scenario.targets[0].plan.groups {
                group.tag_limits = limits.to_vec();
            }
            let loads = BTreeMap::from([(ClusterId(0), Load::ASSUMED)]);
            let environment = Environment { loads, ..Environment::default() };
            let times: Vec<Moment> =
                (1..=16).map(|n| Moment::default() + Duration::from_secs(5 * n)).collect();
            let schedulers =
                environment.scheduler_snapshots(&scenario, &ActualDurations::new(), &times);
            let mut throughput = Throughput::default();
            for (scheduler, now) in schedulers.iter().zip(&times) {
                throughput.measure(scheduler, TARGET, *now);
            }
            assert!(throughput.time_left(TARGET).is_some(), "it was saturated");
            let (scheduler, now) = (&schedulers[15], times[15]);
            remaining_times(&throughput, scheduler, &scenario, now)
                != remaining_times(&Throughput::default(), scheduler, &scenario, now)
        };
        assert!(differs(&[]));
        assert!(!differs(&[BuiltInLimit::UnknownLoad as u32]));
    }

    #[test]
    fn there_is_no_forecast_for_a_run_without_workers() {
        let scenario = example_scenario();
        let idle = Scheduler::new(scenario.scheduler_config(), None);
        assert_eq!(
            remaining_times(&Throughput::default(), &idle, &scenario, Moment::default()),
            None
        );
    }
}

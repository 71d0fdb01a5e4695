//! How long a run in progress will still take.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::link::StopHow;
use multibeam_model::outcome::Verdict;
use multibeam_model::plan::BuiltInLimit;
use multibeam_model::{Cause, Moment, TargetId};
use multibeam_sched::{Input, ProcessView, Scheduler};

use crate::orders::Orders;
use crate::play::{Event, Play, Takes};
use crate::process::{Process, Stage};
use crate::scene::Scenario;
use crate::throughput::Throughput;

/// Simulates the rest of a run from the current state of its scheduler. Returns how long each target that has
/// not ended will still take, at the pace measured so far. `None` if that is not known, because the run is
/// cancelled or has no worker, or because not all workers have sent their inventories.
///
/// `scene` is the run as it was planned. Only its groups and its costs are used.
#[must_use]
pub fn rest(
    scheduler: &Scheduler,
    scene: &Scenario,
    now: Moment,
) -> Option<BTreeMap<TargetId, Duration>> {
    rest_at(&Throughput::default(), scheduler, scene, now)
}

/// [`rest`] for a run whose throughput is measured. On saturated clusters, that decides when the parallel specs end.
#[must_use]
pub fn rest_at(
    throughput: &Throughput,
    scheduler: &Scheduler,
    scene: &Scenario,
    now: Moment,
) -> Option<BTreeMap<TargetId, Duration>> {
    if scheduler.is_over() || scheduler.is_cancelled() {
        return None;
    }
    let takes = at_pace(throughput, scheduler, scene, now);
    let mut steady = scheduler.clone();
    // The simulation uses the measured pace, so the scheduler must not adapt to it again.
    steady.freeze_concurrency();
    steady.assume_confirmed();
    let mut play = Play::new(scene, &takes, steady);
    if scene.is_large() {
        play = play.roughly();
    }
    play.now = now;
    play.go_on_from(scheduler)?;
    play.go()?;
    let begun = now.since(Moment::default());
    // Without a plan, it is not known how long a target takes.
    let unknown: BTreeSet<TargetId> = scheduler.unprepared().collect();
    let ends = play.course.ends.iter().filter(|(target, _)| !unknown.contains(target));
    let left = |target: TargetId, end: Duration| {
        let Some(waiting) = throughput.time_left(target).filter(|_| is_weighed(scene, target))
        else {
            return end.saturating_sub(begun);
        };
        let parallel = play.course.bars.iter().filter(|bar| bar.target == target && !bar.serial);
        let parallel_end = parallel.map(|bar| bar.to).max().unwrap_or(begun);
        let longest = scheduler.longest_left(target, now).min(parallel_end.saturating_sub(begun));
        // Another cluster may run its serial specs meanwhile.
        let mut serial = BTreeMap::<_, Duration>::new();
        for bar in play.course.bars.iter().filter(|bar| bar.target == target && bar.serial) {
            *serial.entry(bar.cluster).or_default() += bar.length();
        }
        serial
            .into_values()
            .fold(waiting.max(longest) + end.saturating_sub(parallel_end), Duration::max)
    };
    Some(ends.map(|(target, end)| (*target, left(*target, *end))).collect())
}

/// Whether the load of most parallel groups of a target is known. Otherwise its work cannot be measured.
fn is_weighed(scene: &Scenario, target: TargetId) -> bool {
    scene.targets.get(target.0 as usize).is_some_and(|target| {
        let parallel = || target.plan.groups.iter().filter(|group| !group.serial);
        let unknown = parallel().filter(|group| group.has(BuiltInLimit::UnknownLoad));
        2 * unknown.count() <= parallel().count()
    })
}

/// How long the groups take at the pace measured so far.
fn at_pace(throughput: &Throughput, scheduler: &Scheduler, scene: &Scenario, now: Moment) -> Takes {
    let groups = scene.targets().flat_map(|(id, target)| {
        let paces = scheduler.paces(id, now);
        target.plan.groups.iter().map(move |group| {
            // Serial specs run alone, so a crowd that slowed the others down says nothing about them.
            let is_exempt = group.takes_cluster() && throughput.was_saturated(id);
            let time = paces.of(group.expected);
            ((id, group.id), if is_exempt { time.min(group.expected) } else { time })
        })
    });
    groups.collect()
}

impl Play<'_> {
    /// Sets up the workers and processes that the scheduler knows.
    fn go_on_from(&mut self, scheduler: &Scheduler) -> Option<()> {
        self.workers = scheduler.workers().map(|(id, cluster)| (id.clone(), cluster)).collect();
        if self.workers.is_empty() {
            return None;
        }
        for view in scheduler.processes(self.now)? {
            self.put(view);
        }
        // Otherwise the scheduler would wait for their plans.
        for target in scheduler.unprepared() {
            let cause = Cause::Refused(String::new());
            let refused = Input::TargetRefused { target, cause, verdict: Verdict::Environment };
            self.after(Duration::ZERO, Event::Tell(refused));
        }
        self.after(Duration::ZERO, Event::Tell(Input::Tick));
        Some(())
    }

    /// Sets up a process in its current stage.
    fn put(&mut self, view: ProcessView) {
        let ProcessView { process: id, worker, target, cluster, .. } = view;
        self.sessions.insert(id.session, (target, cluster));
        if view.before_suite_done {
            self.before_suite_done.insert((id.session, worker.clone()));
        }
        let costs = &self.scene.costs;
        let started = self.now.since(view.since);
        let first = id.number.is_first();
        let (stage, time) = match view.running {
            Some((attempt, left)) => (Stage::Running(attempt), Some(left)),
            None if !view.asked && first && !view.before_suite_done => {
                let all = costs.boot + costs.before_suite;
                (Stage::BeforeSuite, Some(all.saturating_sub(started)))
            }
            None if !view.asked => (Stage::Booting, Some(costs.boot.saturating_sub(started))),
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
            since: view.since,
            began: self.now,
            stage,
            stages: 0,
            orders: Orders {
                queued: view.queued,
                asked: view.wants,
                released: view.released,
                serial: view.serial.map(Into::into),
                stop: view.stopping.then_some(StopHow::Interrupt),
                skips: false,
            },
        };
        self.processes.insert(id, process);
        match time {
            // This already accounts for the pace of the cluster.
            Some(time) => self.after(time, Event::Timer(id, 0)),
            None => self.go_on(id),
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
    use crate::draw::Draw;
    use crate::play::play;
    use crate::scene::{ClusterScenario, Costs, Environment, TargetScenario};

    const TARGET: TargetId = TargetId(0);

    /// Three clusters with four processes each. A sixth of the groups is serial.
    fn scene() -> Scenario {
        let mut draw = Draw(7);
        let group = |id: u32| GroupPlan {
            id: GroupId(id),
            serial: id >= 100,
            reports: 1,
            expected: Duration::from_secs(20).mul_f64(draw.log_normal(0.8)),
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
        let (costs, concurrency) = (Costs::default(), Concurrency::default());
        Scenario { targets: vec![target], clusters, costs, concurrency }
    }

    /// At twenty moments of a run: how long the rest should take, and how long it took.
    fn rests(scene: &Scenario, takes: &Takes) -> Vec<(f64, f64)> {
        let end = play(scene, takes).expect("it ends").end();
        let moments = (0..20).map(|twentieth| end * twentieth / 20);
        let said = moments.map(|at| {
            let now = Moment::default() + at;
            let scheduler = Environment::default().replay(scene, takes, &[now]).remove(0);
            let left = rest(&scheduler, scene, now).expect("it is in progress")[&TARGET];
            (left.as_secs_f64(), (end - at).as_secs_f64())
        });
        said.collect()
    }

    #[test]
    fn with_exact_estimates_the_rest_is_right_at_every_moment() {
        let all = rests(&scene(), &Takes::new());
        for (said, was) in all {
            assert!(
                (said - was).abs() < 0.03 * was + 5.0,
                "forecast {said} s, but {was} s were left"
            );
        }
    }

    #[test]
    fn the_pace_corrects_estimates_that_are_all_wrong_by_one_factor() {
        let scene = scene();
        let groups = &scene.targets[0].plan.groups;
        let takes = groups.iter().map(|group| ((TARGET, group.id), group.expected * 3)).collect();
        let said = rests(&scene, &takes);
        assert!(
            said[0].0 < 0.5 * said[0].1,
            "this cannot be known at the beginning: {:?}",
            said[0]
        );
        for (said, was) in &said[10..] {
            assert!(
                (said - was).abs() < 0.2 * was + 10.0,
                "forecast {said} s, but {was} s were left"
            );
        }
    }

    #[test]
    fn the_throughput_counts_only_where_the_load_of_specs_is_known() {
        let differs = |limits: &[u32]| {
            let mut scene = scene();
            scene.clusters = vec![ClusterScenario::new("c", 4)];
            scene.targets[0].clusters = vec![ClusterId(0)];
            for group in &mut scene.targets[0].plan.groups {
                group.tag_limits = limits.to_vec();
            }
            let loads = BTreeMap::from([(ClusterId(0), Load::ASSUMED)]);
            let environment = Environment { loads, ..Environment::default() };
            let times: Vec<Moment> =
                (1..=16).map(|n| Moment::default() + Duration::from_secs(5 * n)).collect();
            let schedulers = environment.replay(&scene, &Takes::new(), &times);
            let mut throughput = Throughput::default();
            for (scheduler, now) in schedulers.iter().zip(&times) {
                throughput.measure(scheduler, TARGET, *now);
            }
            assert!(throughput.time_left(TARGET).is_some(), "it was saturated");
            let (scheduler, now) = (&schedulers[15], times[15]);
            rest_at(&throughput, scheduler, &scene, now) != rest(scheduler, &scene, now)
        };
        assert!(differs(&[]));
        assert!(!differs(&[BuiltInLimit::UnknownLoad as u32]));
    }

    #[test]
    fn there_is_no_forecast_for_a_run_without_workers() {
        let scene = scene();
        let idle = Scheduler::new(scene.shape(), None);
        assert_eq!(rest(&idle, &scene, Moment::default()), None);
    }
}

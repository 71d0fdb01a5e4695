//! Forecasts: how long the run should take, before it begins, and how long it will still take.
//!
//! Both simulate the run in virtual time. That takes too long to keep the heartbeats of workers waiting, so
//! it does not happen in the hub's task. The results are shown and recorded, and no decision depends on them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use multibeam_forecast::{Bar, Course, Environment, Scenario, Throughput, rest_at};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::command::Command;
use multibeam_model::event::What;
use multibeam_model::load::{HostId, Load};
use multibeam_model::plan::{Planned, TargetPlan};
use multibeam_model::timeline::{PlannedSpan, Timeline};
use multibeam_model::{ClusterId, Moment, TargetId};
use multibeam_rt::background::Priority;
use multibeam_sched::Scheduler;

use super::ActiveRun;
use crate::effects::Effect;
use crate::plan::{containers, is_mostly_guessed, specs_of, target_hints, target_spread};

/// How often the rest of a run is forecast.
const EVERY: Duration = Duration::from_secs(5);

/// The pause after a simulation is at least this many times as long as it took, so they use 1 % of a CPU. The range of
/// the plan has another 1 % of the run's expected time, and needs no pause.
const PAUSE: u32 = 100;

/// Up to this length, the pause between two forecasts of the rest is twice as long as that.
const SHORT_PAUSE: Duration = Duration::from_secs(15);

/// With this many groups, a forecast takes seconds.
const MANY: usize = 50_000;

/// A forecast to make.
#[derive(Debug)]
pub(crate) enum Request {
    /// When each group should run. This is one simulation, so that short runs have it too.
    Course(Arc<Scenario>, Environment),
    /// How long the whole run should take, with a range. This is many simulations.
    Plan(Arc<Scenario>, Environment, Course),
    /// For the rest of the run.
    Rest {
        /// Its current state.
        scheduler: Box<Scheduler>,
        /// The run as it was planned.
        scene: Arc<Scenario>,
        throughput: Throughput,
        /// The targets to show it for.
        targets: BTreeSet<TargetId>,
        /// The current time.
        now: Moment,
    },
}

/// The result of a forecast.
#[derive(Debug)]
pub(crate) enum Forecast {
    /// When each group should run.
    Course(Course),
    /// How long each target should take.
    Plan(BTreeMap<TargetId, Planned>),
    /// How long each target will still take.
    Rest(BTreeMap<TargetId, Duration>),
}

/// The forecasts of one run.
#[derive(Debug)]
pub(super) struct Forecasts {
    scene: Arc<Scenario>,
    environment: Environment,
    /// The next of the forecasts that are made once, for the run from its beginning.
    once: Option<Once>,
    /// When each group should run.
    bars: Vec<Bar>,
    /// The targets whose durations are mostly guesses.
    guessed: BTreeSet<TargetId>,
    throughput: Throughput,
    under_way: bool,
    /// When the next forecast of the rest is due.
    next: Moment,
}

/// The forecasts that are made once, in their order.
#[derive(Debug)]
enum Once {
    Course,
    Plan(Course),
}

// === impl Request ===

impl Request {
    /// How much CPU time it leaves to the work that people and workers wait for.
    pub(crate) fn priority(&self) -> Priority {
        match self {
            Self::Course(scene, _) | Self::Plan(scene, ..) | Self::Rest { scene, .. }
                if scene.groups() >= MANY =>
            {
                Priority::Leftovers
            }
            // The user waits for these, while the start of the run keeps the host busy.
            Self::Course(..) | Self::Plan(..) => Priority::Tenth,
            Self::Rest { .. } => Priority::SmallShare,
        }
    }

    /// Makes the forecast, which may take seconds. It is empty if the run cannot be forecast.
    pub(crate) fn play(self) -> Forecast {
        match self {
            Self::Course(scene, environment) => {
                Forecast::Course(environment.planned_course(&scene).unwrap_or_default())
            }
            Self::Plan(scene, environment, course) => {
                Forecast::Plan(environment.planned_like(&scene, &course).unwrap_or_default())
            }
            Self::Rest { scheduler, scene, throughput, targets, now } => {
                let mut left = rest_at(&throughput, &scheduler, &scene, now).unwrap_or_default();
                left.retain(|target, _| targets.contains(target));
                Forecast::Rest(left)
            }
        }
    }
}

// === impl Forecasts ===

impl Forecasts {
    /// For a run whose targets have no plan yet. If an earlier coordinator began the run, there is no first forecast:
    /// only a part of the run is left.
    pub(super) fn new(scene: Scenario, environment: Environment, recovered: bool) -> Self {
        let (scene, next) = (Arc::new(scene), Moment::default());
        let once = (!recovered).then_some(Once::Course);
        Self {
            scene,
            environment,
            once,
            bars: Vec::new(),
            guessed: BTreeSet::new(),
            throughput: Throughput::default(),
            under_way: false,
            next,
        }
    }

    /// Takes the next of the forecasts that are made once.
    fn next_once(&mut self) -> Option<Request> {
        let (once, scene) = (self.once.take()?, Arc::clone(&self.scene));
        Some(match once {
            Once::Course => Request::Course(scene, self.environment.clone()),
            Once::Plan(course) => Request::Plan(scene, self.environment.clone(), course),
        })
    }

    /// Takes a forecast that took so much CPU time, and sets what follows it. Returns what there is to show.
    fn done(&mut self, forecast: Forecast, took: Duration, now: Moment) -> Option<Forecast> {
        let pause = took * PAUSE;
        match forecast {
            Forecast::Course(course) => {
                self.next = now + pause;
                self.bars.clone_from(&course.bars);
                if !course.ends.keys().all(|id| self.guessed.contains(id)) {
                    self.once = Some(Once::Plan(course));
                    return None;
                }
                // Guesses need no range.
                let planned = |(id, end)| (id, Planned { expected: end, low: end, high: end });
                return Some(Forecast::Plan(course.ends.into_iter().map(planned).collect()));
            }
            Forecast::Plan(_) => {}
            Forecast::Rest(_) => self.next = now + (pause * 2).clamp(EVERY, SHORT_PAUSE).max(pause),
        }
        Some(forecast)
    }

    /// Replaces what is assumed of a cluster with `processes: auto`. A plan does not expect trouble to last.
    pub(super) fn measured(&mut self, cluster: ClusterId, load: Load) {
        let Load { processes, room, .. } = load;
        self.environment.loads.insert(cluster, Load { processes, room, ..Load::default() });
    }

    /// Notes on which host the nodes of a cluster are.
    pub(super) fn set_host(&mut self, cluster: ClusterId, host: HostId) {
        self.environment.hosts.insert(cluster, host);
    }

    /// Adds the plan of a target.
    pub(super) fn prepared(
        &mut self,
        plan: &TargetPlan,
        spread: BTreeMap<multibeam_model::GroupId, f64>,
    ) {
        let scene = Arc::make_mut(&mut self.scene);
        if let Some(target) = scene.targets.get_mut(plan.target.0 as usize) {
            target.plan = plan.clone();
            target.spread = spread;
        }
    }
}

// === impl ActiveRun ===

impl ActiveRun {
    /// Takes the plan of a target into account.
    pub(super) fn expect_target(&mut self, catalog: &Catalog, plan: &TargetPlan) {
        let durations = self.expected.in_target(plan.target);
        self.forecasts.prepared(plan, target_spread(catalog, durations));
        self.forecasts.guessed.extend(is_mostly_guessed(catalog, durations).then_some(plan.target));
        let hints = target_hints(catalog, durations);
        self.scheduler.set_hints(plan.target, hints.clone());
        self.scheduler.set_containers(plan.target, containers(catalog, plan));
        self.forecasts.environment.hints.insert(plan.target, hints);
    }

    /// The first forecast, and when things went wrong.
    pub(crate) fn timeline(&self) -> Timeline {
        let millis = |time: Duration| u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
        let planned = self.forecasts.bars.iter().filter_map(|bar| {
            let catalog = self.catalog_of(bar.target)?;
            let specs = specs_of(catalog, bar.group).iter();
            let selected = specs.filter(|spec| catalog.spec(**spec).is_selected());
            Some(PlannedSpan {
                target: self.spec.targets.get(bar.target.0 as usize)?.name.clone(),
                cluster: self.cluster_name(bar.cluster).to_owned(),
                process: bar.process.number.0,
                specs: selected.map(|spec| catalog.full_text(*spec)).collect(),
                from_ms: millis(bar.from),
                to_ms: millis(bar.to),
            })
        });
        Timeline { planned: planned.collect(), ..self.recorder.timeline().clone() }
    }

    /// The forecast to make now, if one is due. The caller has to call [`ActiveRun::forecast_done`] when it
    /// is done.
    pub(crate) fn next_forecast(&mut self, now: Moment) -> Option<Request> {
        if self.queued || self.is_over() || self.forecasts.under_way {
            return None;
        }
        let known = |target: &super::Target| target.catalog.is_some() || target.refused;
        let once = self.targets.iter().all(known).then(|| self.forecasts.next_once()).flatten();
        let request = once.or_else(|| self.next_rest(now))?;
        self.forecasts.under_way = true;
        Some(request)
    }

    fn next_rest(&mut self, now: Moment) -> Option<Request> {
        let Forecasts { next, guessed, .. } = &self.forecasts;
        // Guesses say nothing about the time left before some specs have ended.
        let shown = (0..).map(TargetId).zip(&self.status.targets);
        let shown =
            shown.filter(|(id, of)| of.prepared && (!guessed.contains(id) || of.has_sample()));
        let targets = BTreeSet::from_iter(shown.map(|(id, _)| id));
        if now < *next || targets.is_empty() {
            return None;
        }
        let scheduler = Box::new(self.scheduler.clone());
        for target in self.target_ids() {
            self.forecasts.throughput.measure(&scheduler, target, now);
        }
        let (scene, throughput) =
            (Arc::clone(&self.forecasts.scene), self.forecasts.throughput.clone());
        Some(Request::Rest { scheduler, scene, throughput, targets, now })
    }

    /// Takes a forecast and the CPU time that it took; `None` if it failed.
    pub(crate) fn forecast_done(&mut self, forecast: Option<(Forecast, Duration)>, now: Moment) {
        self.forecasts.under_way = false;
        let (forecast, took) =
            forecast.unwrap_or((Forecast::Rest(BTreeMap::new()), Duration::ZERO));
        // No event may follow the end of the run.
        match self.forecasts.done(forecast, took, now).filter(|_| !self.has_shown_end()) {
            Some(Forecast::Plan(targets)) => self.show_plan(targets),
            Some(Forecast::Rest(targets)) => {
                for (target, left) in targets {
                    self.show(What::Outlook { target, left });
                }
            }
            Some(Forecast::Course(_)) | None => {}
        }
    }

    fn show_plan(&mut self, mut targets: BTreeMap<TargetId, Planned>) {
        // A refused target has no plan, and no forecast.
        targets.retain(|id, _| self.catalog_of(*id).is_some());
        for (id, planned) in &mut targets {
            *planned = planned.guessed(self.forecasts.guessed.contains(id));
        }
        let run = |target, planned| Command::Plan { run: self.id.clone(), target, planned };
        let records = targets.iter().map(|(id, planned)| run(*id, *planned)).collect();
        self.effect(Effect { records, ..Effect::default() });
        for (target, planned) in targets {
            self.show(What::TargetPlanned { target, planned });
        }
    }
}

#[cfg(test)]
mod tests {
    use multibeam_forecast::{ClusterScenario, Costs, TargetScenario};
    use multibeam_model::GroupId;
    use multibeam_model::plan::GroupPlan;
    use multibeam_model::run::Concurrency;

    use super::*;

    fn scene_of(groups: u32) -> Scenario {
        let group = |id| GroupPlan {
            id: GroupId(id),
            serial: false,
            reports: 1,
            expected: Duration::from_secs(1),
            twin: None,
            avoid_first: false,
            limit: None,
            tag_limits: Vec::new(),
        };
        let plan = TargetPlan { target: TargetId(0), groups: (0..groups).map(group).collect() };
        let (name, clusters, spread) = ("t".to_owned(), vec![ClusterId(0)], BTreeMap::new());
        let targets = vec![TargetScenario { name, clusters, plan, spread }];
        let (costs, concurrency) = (Costs::default(), Concurrency::default());
        Scenario { targets, clusters: vec![ClusterScenario::new("c", 2)], costs, concurrency }
    }

    fn at(secs: u64) -> Moment {
        Moment::default() + Duration::from_secs(secs)
    }

    /// Makes the forecasts that are made once, each in 10 ms. Returns what each has to show.
    fn make_once(forecasts: &mut Forecasts) -> Vec<Option<Forecast>> {
        let next = || {
            let forecast = forecasts.next_once()?.play();
            Some(forecasts.done(forecast, Duration::from_millis(10), at(0)))
        };
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn the_timeline_does_not_wait_for_the_range() {
        let mut forecasts = Forecasts::new(scene_of(3), Environment::default(), false);
        let course = forecasts.next_once().unwrap().play();
        assert!(forecasts.done(course, Duration::ZERO, at(0)).is_none());
        assert_eq!(forecasts.bars.len(), 3);
        let made = make_once(&mut forecasts);
        let [Some(Forecast::Plan(targets))] = &made[..] else { panic!("{made:?}") };
        assert!(targets[&TargetId(0)].low < targets[&TargetId(0)].high);
        let mut recovered = Forecasts::new(scene_of(3), Environment::default(), true);
        assert!(recovered.next_once().is_none(), "only a part is left");
    }

    #[test]
    fn guesses_are_simulated_once() {
        let mut forecasts = Forecasts::new(scene_of(3), Environment::default(), false);
        forecasts.guessed.insert(TargetId(0));
        let made = make_once(&mut forecasts);
        assert!(matches!(&made[..], [Some(Forecast::Plan(of))] if of.len() == 1), "{made:?}");
    }

    #[test]
    fn each_simulation_is_paid_for_with_a_pause_but_the_range_delays_no_time_left() {
        let mut forecasts = Forecasts::new(scene_of(3), Environment::default(), false);
        assert_eq!(make_once(&mut forecasts).len(), 2);
        forecasts.done(Forecast::Plan(BTreeMap::new()), Duration::from_secs(1), at(0));
        assert_eq!(forecasts.next, at(1));
        let next = [1, 50, 100, 2_000].map(|millis| {
            forecasts.done(Forecast::Rest(BTreeMap::new()), Duration::from_millis(millis), at(0));
            forecasts.next
        });
        assert_eq!(next, [5, 10, 15, 200].map(at));
    }

    #[test]
    fn only_forecasts_that_take_seconds_get_the_leftovers() {
        let priorities = |groups| {
            let scene = Arc::new(scene_of(groups));
            let scheduler = Box::new(Scheduler::new(scene.shape(), None));
            let (throughput, targets, now) = Default::default();
            let course = Request::Course(Arc::clone(&scene), Environment::default());
            [course, Request::Rest { scheduler, scene, throughput, targets, now }]
                .map(|request| request.priority())
        };
        assert_eq!(priorities(5_000), [Priority::Tenth, Priority::SmallShare]);
        assert_eq!(priorities(50_000), [Priority::Leftovers; 2]);
    }
}

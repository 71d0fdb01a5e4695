//! Forecasts a run's total duration at its start, and its remaining time while it runs.
//!
//! Both forecasts simulate the run in virtual time. They run in the background, so that the coordinator's event loop
//! keeps answering heartbeats. The results are shown and recorded, but no decision depends on them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use multibeam_forecast::{
    Environment, GroupExecution, Scenario, SimulatedRun, Throughput, remaining_times,
};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::command::Command;
use multibeam_model::event::EventKind;
use multibeam_model::load::{HostId, Load};
use multibeam_model::plan::{InitialForecast, TargetPlan};
use multibeam_model::run::TargetSpec;
use multibeam_model::timeline::{PlannedSpan, Timeline};
use multibeam_model::{ClusterId, GroupId, Moment, TargetId};
use multibeam_rt::background::Priority;
use multibeam_sched::Scheduler;

use super::ActiveRun;
use crate::effects::Effect;
use crate::plan::{
    container_numbers, has_mostly_guessed_durations, relative_duration_spreads, specs_of_group,
    target_hints, with_skipped_waits,
};

/// The minimum interval between forecasts of the remaining time.
const MIN_INTERVAL: Duration = Duration::from_secs(5);

/// The pause after a simulation is at least this multiple of its CPU time, so simulations use at most 1 % of a CPU.
/// [`ForecastRequest::TotalDuration`] needs no pause: it has a separate budget, 1 % of the run's expected time.
const PAUSE_FACTOR: u32 = 100;

/// To save more CPU, the pause after a forecast of the remaining time is twice what [`PAUSE_FACTOR`] requires. The
/// doubling never extends a pause beyond this length.
const MAX_DOUBLED_PAUSE: Duration = Duration::from_secs(15);

/// With this many groups, a forecast takes seconds.
const LARGE_RUN_GROUPS: usize = 50_000;

/// A saving of `--skip-idle-waits` that is worth telling.
const MIN_SAVING: Duration = Duration::from_secs(60);

/// The plan and the overlapping group that targets would have with `--skip-idle-waits`.
type SkippedWaits = Vec<(TargetPlan, Option<GroupId>)>;

/// A forecast to compute.
#[derive(Debug)]
pub(crate) enum ForecastRequest {
    /// When each group of specs should run. Needs only one simulation, so it finishes in time even for a short run.
    Schedule(Arc<Scenario>, Environment),
    /// How long the whole run should take, with a range. Needs many simulations.
    TotalDuration(Arc<Scenario>, Environment, SimulatedRun, SkippedWaits),
    /// How long the run will still take.
    Remaining {
        /// A copy of the scheduler in its current state.
        scheduler: Box<Scheduler>,
        /// The run as it was planned.
        scenario: Arc<Scenario>,
        throughput: Throughput,
        /// The targets to include in the result.
        targets: BTreeSet<TargetId>,
        /// The current time.
        now: Moment,
    },
}

/// The result of a forecast.
#[derive(Debug)]
pub(crate) enum Forecast {
    /// When each group should run.
    Schedule(SimulatedRun),
    /// How long each target should take, and how long with `--skip-idle-waits`, if that is worth telling.
    TotalDuration(BTreeMap<TargetId, InitialForecast>, BTreeMap<TargetId, Duration>),
    /// How long each target will still take.
    Remaining(BTreeMap<TargetId, Duration>),
}

/// The forecasts of one run.
#[derive(Debug)]
pub(super) struct Forecasts {
    scenario: Arc<Scenario>,
    environment: Environment,
    skipped_waits: SkippedWaits,
    /// The next initial forecast to compute, if any.
    next_initial: Option<InitialForecastStage>,
    /// When each group should run.
    schedule: Vec<GroupExecution>,
    /// The targets whose durations are mostly guesses.
    guessed_targets: BTreeSet<TargetId>,
    throughput: Throughput,
    in_progress: bool,
    /// When the next forecast of the remaining time is due.
    next_due: Moment,
}

/// The forecasts that are computed once at the start of a run, in this order.
#[derive(Debug)]
enum InitialForecastStage {
    Schedule,
    TotalDuration(SimulatedRun),
}

impl ForecastRequest {
    /// The CPU priority at which to compute the forecast. From highest to lowest, the priorities are `Tenth`,
    /// `SmallShare`, and `Leftovers`.
    pub(crate) fn priority(&self) -> Priority {
        match self {
            Self::Schedule(scenario, _)
            | Self::TotalDuration(scenario, ..)
            | Self::Remaining { scenario, .. }
                if scenario.group_count() >= LARGE_RUN_GROUPS =>
            {
                Priority::Leftovers
            }
            // The user is waiting for the initial forecasts, and they compete for CPU with the run's start-up.
            Self::Schedule(..) | Self::TotalDuration(..) => Priority::Tenth,
            Self::Remaining { .. } => Priority::SmallShare,
        }
    }

    /// Computes the forecast, which may take seconds. It is empty if the run cannot be forecast.
    pub(crate) fn simulate(self) -> Forecast {
        match self {
            Self::Schedule(scenario, environment) => {
                Forecast::Schedule(environment.expected_run(&scenario).unwrap_or_default())
            }
            Self::TotalDuration(scenario, environment, schedule, skipped_waits) => {
                Forecast::TotalDuration(
                    environment.initial_forecasts_from(&scenario, &schedule).unwrap_or_default(),
                    ends_with_skipped_waits(scenario, environment, &skipped_waits),
                )
            }
            Self::Remaining { scheduler, scenario, throughput, targets, now } => {
                let mut remaining =
                    remaining_times(&throughput, &scheduler, &scenario, now).unwrap_or_default();
                remaining.retain(|target, _| targets.contains(target));
                Forecast::Remaining(remaining)
            }
        }
    }
}

/// When the targets in `skipped_waits` would end.
fn ends_with_skipped_waits(
    mut scenario: Arc<Scenario>,
    mut environment: Environment,
    skipped_waits: &SkippedWaits,
) -> BTreeMap<TargetId, Duration> {
    if skipped_waits.is_empty() {
        return BTreeMap::new();
    }
    for (plan, overlapping) in skipped_waits {
        Arc::make_mut(&mut scenario).targets[plan.target.0 as usize].plan.clone_from(plan);
        environment.hints.entry(plan.target).or_default().overlapping = *overlapping;
    }
    let mut ends = environment.expected_run(&scenario).unwrap_or_default().ends;
    ends.retain(|id, _| skipped_waits.iter().any(|(plan, _)| plan.target == *id));
    ends
}

impl Forecasts {
    /// Creates the state before any target has a plan. A `recovered` run (resumed or taken over) gets no initial
    /// forecasts, because some of its specs have already run.
    pub(super) fn new(scenario: Scenario, environment: Environment, recovered: bool) -> Self {
        let scenario = Arc::new(scenario);
        let next_due = Moment::default();
        let next_initial = (!recovered).then_some(InitialForecastStage::Schedule);
        Self {
            scenario,
            environment,
            skipped_waits: Vec::new(),
            next_initial,
            schedule: Vec::new(),
            guessed_targets: BTreeSet::new(),
            throughput: Throughput::default(),
            in_progress: false,
            next_due,
        }
    }

    fn take_initial_request(&mut self) -> Option<ForecastRequest> {
        let initial = self.next_initial.take()?;
        let scenario = Arc::clone(&self.scenario);
        Some(match initial {
            InitialForecastStage::Schedule => {
                ForecastRequest::Schedule(scenario, self.environment.clone())
            }
            InitialForecastStage::TotalDuration(schedule) => ForecastRequest::TotalDuration(
                scenario,
                self.environment.clone(),
                schedule,
                std::mem::take(&mut self.skipped_waits),
            ),
        })
    }

    /// Records a finished forecast and schedules the next. Returns the forecast to show, if any.
    fn on_finished(
        &mut self,
        forecast: Forecast,
        cpu_time: Duration,
        now: Moment,
    ) -> Option<Forecast> {
        let pause = cpu_time * PAUSE_FACTOR;
        match forecast {
            Forecast::Schedule(schedule) => {
                self.next_due = now + pause;
                self.schedule.clone_from(&schedule.bars);
                if !schedule.ends.keys().all(|id| self.guessed_targets.contains(id)) {
                    self.next_initial = Some(InitialForecastStage::TotalDuration(schedule));
                    return None;
                }
                // A range would be meaningless for guessed durations.
                let planned =
                    |(id, end)| (id, InitialForecast { expected: end, low: end, high: end });
                return Some(Forecast::TotalDuration(
                    schedule.ends.into_iter().map(planned).collect(),
                    BTreeMap::new(),
                ));
            }
            Forecast::TotalDuration(..) => {}
            Forecast::Remaining(_) => {
                self.next_due = now + (pause * 2).clamp(MIN_INTERVAL, MAX_DOUBLED_PAUSE).max(pause)
            }
        }
        Some(forecast)
    }

    /// Replaces the assumed load of a cluster with `processes: auto` by a measurement. Only the process count and
    /// capacity are kept, because forecasts assume that overload is temporary.
    pub(super) fn set_load(&mut self, cluster: ClusterId, load: Load) {
        let Load { processes, room: capacity, .. } = load;
        self.environment
            .loads
            .insert(cluster, Load { processes, room: capacity, ..Load::default() });
    }

    /// Records which host runs a cluster's nodes.
    pub(super) fn set_host(&mut self, cluster: ClusterId, host: HostId) {
        self.environment.hosts.insert(cluster, host);
    }

    pub(super) fn set_target_plan(&mut self, plan: &TargetPlan, spread: BTreeMap<GroupId, f64>) {
        let scenario = Arc::make_mut(&mut self.scenario);
        if let Some(target) = scenario.targets.get_mut(plan.target.0 as usize) {
            target.plan = plan.clone();
            target.spread = spread;
        }
    }
}

impl ActiveRun {
    /// Passes a target's plan and scheduling hints to the forecasts and the scheduler.
    pub(super) fn register_target_plan(&mut self, catalog: &Catalog, plan: &TargetPlan) {
        let durations = self.expected_durations.for_target(plan.target);
        self.forecasts.set_target_plan(plan, relative_duration_spreads(catalog, durations));
        if has_mostly_guessed_durations(catalog, durations) {
            self.forecasts.guessed_targets.insert(plan.target);
        }
        let could_skip_waits = |target: &TargetSpec| {
            !target.suite.worker.skips_idle_waits && !target.suite.worker.runs_as_ginkgo
        };
        if !self.spec.certified
            && catalog.is_kubernetes()
            && self.spec.targets.get(plan.target.0 as usize).is_some_and(could_skip_waits)
        {
            let quicker = with_skipped_waits(plan, catalog);
            let overlapping = catalog.overlapping_group();
            if quicker != *plan || overlapping.is_some() {
                self.forecasts.skipped_waits.push((quicker, overlapping));
            }
        }
        let hints = target_hints(catalog, durations);
        self.scheduler.set_hints(plan.target, hints.clone());
        self.scheduler.set_containers(plan.target, container_numbers(catalog, plan));
        self.forecasts.environment.hints.insert(plan.target, hints);
    }

    /// The run's timeline: the initially forecast schedule, and the incidents so far.
    pub(crate) fn timeline(&self) -> Timeline {
        let millis = |time: Duration| u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
        let planned = self.forecasts.schedule.iter().filter_map(|execution| {
            let catalog = self.catalog_of(execution.target)?;
            let specs = specs_of_group(catalog, execution.group).iter();
            let selected = specs.filter(|spec| catalog.spec(**spec).is_selected());
            Some(PlannedSpan {
                target: self.spec.targets.get(execution.target.0 as usize)?.name.clone(),
                cluster: self.cluster_name(execution.cluster).to_owned(),
                process: execution.process.number.0,
                specs: selected.map(|spec| catalog.full_text(*spec)).collect(),
                from_ms: millis(execution.from),
                to_ms: millis(execution.to),
            })
        });
        Timeline { planned: planned.collect(), ..self.timeline_recorder.timeline().clone() }
    }

    /// Returns the next forecast to compute, if one is due. The caller must pass the result to
    /// [`ActiveRun::on_forecast_done`].
    pub(crate) fn take_due_forecast(&mut self, now: Moment) -> Option<ForecastRequest> {
        if self.queued || self.is_scheduling_finished() || self.forecasts.in_progress {
            return None;
        }
        let is_prepared_or_refused =
            |target: &super::TargetState| target.catalog.is_some() || target.is_refused;
        let initial = self
            .targets
            .iter()
            .all(is_prepared_or_refused)
            .then(|| self.forecasts.take_initial_request())
            .flatten();
        let request = initial.or_else(|| self.next_remaining_forecast(now))?;
        self.forecasts.in_progress = true;
        Some(request)
    }

    fn next_remaining_forecast(&mut self, now: Moment) -> Option<ForecastRequest> {
        let Forecasts { next_due, guessed_targets: guessed, .. } = &self.forecasts;
        // If a target's expected durations are mostly guesses, its remaining time is forecast only after enough of its
        // specs have finished.
        let shown = (0..).map(TargetId).zip(&self.status.targets);
        let shown = shown.filter(|(id, status)| {
            status.prepared && (!guessed.contains(id) || status.has_enough_samples())
        });
        let targets: BTreeSet<_> = shown.map(|(id, _)| id).collect();
        if now < *next_due || targets.is_empty() {
            return None;
        }
        let scheduler = Box::new(self.scheduler.clone());
        for target in self.target_ids() {
            self.forecasts.throughput.measure(&scheduler, target, now);
        }
        let scenario = Arc::clone(&self.forecasts.scenario);
        let throughput = self.forecasts.throughput.clone();
        Some(ForecastRequest::Remaining { scheduler, scenario, throughput, targets, now })
    }

    /// Publishes a finished forecast. `forecast` holds the result and the CPU time used, or `None` if the computation
    /// failed.
    pub(crate) fn on_forecast_done(&mut self, forecast: Option<(Forecast, Duration)>, now: Moment) {
        self.forecasts.in_progress = false;
        let (forecast, cpu_time) =
            forecast.unwrap_or((Forecast::Remaining(BTreeMap::new()), Duration::ZERO));
        let forecast = self.forecasts.on_finished(forecast, cpu_time, now);
        // No event may follow the end of the run.
        if self.has_published_end() {
            return;
        }
        match forecast {
            Some(Forecast::TotalDuration(targets, quicker)) => {
                self.show_initial_forecasts(targets, &quicker)
            }
            Some(Forecast::Remaining(targets)) => {
                for (target, remaining) in targets {
                    self.publish(EventKind::Outlook { target, left: remaining });
                }
            }
            Some(Forecast::Schedule(_)) | None => {}
        }
    }

    fn show_initial_forecasts(
        &mut self,
        mut targets: BTreeMap<TargetId, InitialForecast>,
        with_skipped_waits: &BTreeMap<TargetId, Duration>,
    ) {
        // A refused target has no plan, and no forecast.
        targets.retain(|id, _| self.catalog_of(*id).is_some());
        for (id, planned) in &mut targets {
            *planned = planned.with_guess_flag(self.forecasts.guessed_targets.contains(id));
        }
        let plan_command =
            |target, planned| Command::Plan { run: self.id.clone(), target, planned };
        let records = targets.iter().map(|(id, planned)| plan_command(*id, *planned)).collect();
        self.queue_effect(Effect { best_effort_commands: records, ..Effect::default() });
        for (target, planned) in targets {
            let saved =
                with_skipped_waits.get(&target).map(|end| planned.expected.saturating_sub(*end));
            let idle_waits = saved.filter(|saved| *saved >= MIN_SAVING);
            self.publish(EventKind::TargetPlanned { target, planned, idle_waits });
        }
    }
}

#[cfg(test)]
mod tests {
    use multibeam_forecast::{ClusterScenario, ProcessOverheads, TargetScenario};
    use multibeam_model::GroupId;
    use multibeam_model::plan::GroupPlan;
    use multibeam_model::run::Concurrency;

    use super::*;

    fn scenario_with_groups(groups: u32) -> Scenario {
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
        let (costs, concurrency) = (ProcessOverheads::default(), Concurrency::default());
        Scenario { targets, clusters: vec![ClusterScenario::new("c", 2)], costs, concurrency }
    }

    fn at(secs: u64) -> Moment {
        Moment::default() + Duration::from_secs(secs)
    }

    /// Computes the initial forecasts, as if each took 10 ms. Returns the result to show for each.
    fn run_initial_forecasts(forecasts: &mut Forecasts) -> Vec<Option<Forecast>> {
        let next = || {
            let forecast = forecasts.take_initial_request()?.simulate();
            Some(forecasts.on_finished(forecast, Duration::from_millis(10), at(0)))
        };
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn the_timeline_does_not_wait_for_the_range() {
        let mut forecasts = Forecasts::new(scenario_with_groups(3), Environment::default(), false);
        let schedule = forecasts.take_initial_request().unwrap().simulate();
        assert!(forecasts.on_finished(schedule, Duration::ZERO, at(0)).is_none());
        assert_eq!(forecasts.schedule.len(), 3);
        let results = run_initial_forecasts(&mut forecasts);
        let [Some(Forecast::TotalDuration(targets, _))] = &results[..] else {
            panic!("{results:?}")
        };
        assert!(targets[&TargetId(0)].low < targets[&TargetId(0)].high);
        let mut recovered = Forecasts::new(scenario_with_groups(3), Environment::default(), true);
        assert!(recovered.take_initial_request().is_none(), "only a part is left");
    }

    #[test]
    fn guesses_are_simulated_once() {
        let mut forecasts = Forecasts::new(scenario_with_groups(3), Environment::default(), false);
        forecasts.guessed_targets.insert(TargetId(0));
        let results = run_initial_forecasts(&mut forecasts);
        assert!(
            matches!(&results[..], [Some(Forecast::TotalDuration(of, _))] if of.len() == 1),
            "{results:?}"
        );
    }

    #[test]
    fn every_forecast_except_the_range_is_followed_by_a_pause() {
        let mut forecasts = Forecasts::new(scenario_with_groups(3), Environment::default(), false);
        assert_eq!(run_initial_forecasts(&mut forecasts).len(), 2);
        forecasts.on_finished(
            Forecast::TotalDuration(BTreeMap::new(), BTreeMap::new()),
            Duration::from_secs(1),
            at(0),
        );
        assert_eq!(forecasts.next_due, at(1));
        let next = [1, 50, 100, 2_000].map(|millis| {
            forecasts.on_finished(
                Forecast::Remaining(BTreeMap::new()),
                Duration::from_millis(millis),
                at(0),
            );
            forecasts.next_due
        });
        assert_eq!(next, [5, 10, 15, 200].map(at));
    }

    #[test]
    fn only_forecasts_of_large_runs_get_the_lowest_priority() {
        let priorities = |groups| {
            let scenario = Arc::new(scenario_with_groups(groups));
            let scheduler = Box::new(Scheduler::new(scenario.scheduler_config(), None));
            let (throughput, targets, now) = Default::default();
            let schedule = ForecastRequest::Schedule(Arc::clone(&scenario), Environment::default());
            [schedule, ForecastRequest::Remaining { scheduler, scenario, throughput, targets, now }]
                .map(|request| request.priority())
        };
        assert_eq!(priorities(5_000), [Priority::Tenth, Priority::SmallShare]);
        assert_eq!(priorities(50_000), [Priority::Leftovers; 2]);
    }
}

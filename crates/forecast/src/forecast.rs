//! Forecasts the duration of a run before it starts, by simulating it. A group is a single spec or an Ordered
//! container.

use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::thread;
use std::time::Duration;

use multibeam_model::plan::InitialForecast;
use multibeam_model::{ClusterId, TargetId};
use multibeam_text::with_hint;

use crate::bound::lower_bound;
use crate::random::SeededRng;
use crate::scenario::{ClusterScenario, Environment, ProcessOverheads, Scenario, TargetScenario};
use crate::schedule::{GroupExecution, SimulatedRun};
use crate::simulation::ActualDurations;

/// How many runs with varied durations are simulated to get the range. Large runs get fewer, so that at most
/// [`MAX_SIMULATED_GROUPS`] groups are simulated. With fewer than [`MIN_SAMPLES`] there is no range.
const MAX_SAMPLES: usize = 20;
const MAX_SIMULATED_GROUPS: usize = 10_000;
const MIN_SAMPLES: usize = 5;

/// How many groups may be simulated for each second that a run is expected to take. That is about 1 % of a CPU.
const GROUPS_PER_SECOND: usize = 100;

/// How much durations differ from run to run if nothing better is known: the standard deviation of their
/// logarithm. With 0.3, two of three specs are within a third of what was expected.
const DEFAULT_SPREAD: f64 = 0.3;

/// Bounds for measured spreads, which come from few samples. The lower bound allows for some variation in any spec, and
/// the upper bound keeps an erratic spec from adding hours to the forecast.
const SPREAD_RANGE: std::ops::RangeInclusive<f64> = 0.05..=1.0;

/// On a shared host, a spec's busy time grows by up to this fraction. The actual value depends on the speed of the
/// host, which is not known before the run.
const MAX_CONTENTION: f64 = 1.0;

/// How many more processes per cluster [`TargetForecast::with_processes`] assumes.
pub const WHAT_IF_EXTRA_PROCESSES: u32 = 8;

/// The forecast of a run.
#[derive(Clone, Debug)]
pub struct Forecast {
    /// The simulated run, if everything takes as long as expected.
    pub course: SimulatedRun,
    /// The forecast of each target, by [`TargetId`].
    pub targets: Vec<TargetForecast>,
}

/// The forecast of one target.
#[derive(Clone, Debug)]
pub struct TargetForecast {
    /// When the target finishes, from the start of the run.
    pub expected: Duration,
    /// Eight of ten simulated runs with varied durations end within this range. A slow host can exceed it. Its lower
    /// end is at most the time that the target would take if suites started and ended instantly.
    pub range: (Duration, Duration),
    /// The lower bound for any schedule on the target's clusters, without start-up times and other targets.
    pub limit: Duration,
    /// The critical path, in order. It lies on the cluster that finishes last, and consists of the groups of the last
    /// process to finish its parallel groups, followed by the serial groups.
    pub critical: Vec<GroupExecution>,
    /// When the target would finish with one more cluster like its largest.
    pub with_cluster: Duration,
    /// When the target would finish with [`WHAT_IF_EXTRA_PROCESSES`] more on each of its clusters.
    pub with_processes: Duration,
}

impl TargetForecast {
    /// The expected time as a multiple of the theoretical lower bound.
    pub fn ratio(&self) -> f64 {
        self.expected.as_secs_f64() / self.limit.as_secs_f64().max(0.001)
    }
}

/// Why there is no forecast.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ForecastError {
    /// A target has no cluster.
    NoCluster {
        /// The target's name.
        target: String,
    },
    /// None of a target's clusters offers a process.
    NoProcess {
        /// The target's name.
        target: String,
        /// The target's clusters.
        clusters: Vec<String>,
    },
    /// The scheduler would never finish, which is a bug.
    Endless,
}

impl std::fmt::Display for ForecastError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NoCluster { target } => f.write_str(&with_hint(
                format!("expected target {target} to have a cluster, but it has none"),
                "name at least one under its `clusters`",
            )),
            Self::NoProcess { target, clusters } => f.write_str(&with_hint(
                format!(
                    "expected a cluster of target {target} to offer a process, but {} offer none",
                    clusters.join(", ")
                ),
                "`workers` and `processes` of a cluster must both be at least 1",
            )),
            Self::Endless => f.write_str("the schedule of this run never ends"),
        }
    }
}

impl std::error::Error for ForecastError {}

/// Simulates a run, and then again with varied durations, more clusters, and more processes.
///
/// # Errors
/// [`ForecastError`] if a target has nothing to run on.
pub fn forecast(scenario: &Scenario) -> Result<Forecast, ForecastError> {
    Environment::default().forecast(scenario)
}

/// Each target's expected duration and range: [`forecast`] without the simulations of more clusters and processes.
///
/// # Errors
/// As [`forecast`].
pub fn initial_forecasts(
    scenario: &Scenario,
) -> Result<BTreeMap<TargetId, InitialForecast>, ForecastError> {
    Environment::default().initial_forecasts(scenario)
}

/// Simulates the run once, with every group taking as long as expected.
///
/// # Errors
/// As [`forecast`].
pub fn expected_run(scenario: &Scenario) -> Result<SimulatedRun, ForecastError> {
    Environment::default().expected_run(scenario)
}

impl Environment {
    /// [`forecast`] in this environment.
    ///
    /// # Errors
    /// As [`forecast`].
    pub fn forecast(&self, scenario: &Scenario) -> Result<Forecast, ForecastError> {
        scenario.check()?;
        let simulate_what_if = |(id, change): &(TargetId, WhatIf)| {
            let (changed, environment) =
                change(self.restrict_to_related(scenario, *id), self.clone(), *id);
            let simulated = environment.simulate_expected(&changed, scenario.is_large())?;
            Ok(simulated.ends.get(id).copied().unwrap_or_default())
        };
        let changes: [WhatIf; 2] = [one_more_cluster, more_processes];
        let what_ifs: Vec<_> =
            scenario.targets().flat_map(|(id, _)| changes.map(|variant| (id, variant))).collect();
        let threads = thread::available_parallelism().map_or(1, usize::from);
        thread::scope(|scope| {
            let parts = what_ifs.chunks(what_ifs.len().div_ceil(threads).max(1));
            let parts: Vec<_> = parts
                .map(|part| scope.spawn(|| part.iter().map(simulate_what_if).collect::<Vec<_>>()))
                .collect();
            let simulated = self.expected_run(scenario)?;
            let initial_forecasts = self.initial_forecasts_from(scenario, &simulated)?;
            let what_if_ends = parts
                .into_iter()
                .flat_map(|part| part.join().unwrap_or_else(|panic| resume_unwind(panic)));
            let what_if_ends: Vec<Duration> = what_if_ends.collect::<Result<_, ForecastError>>()?;
            let targets = initial_forecasts.into_iter().zip(what_if_ends.chunks(changes.len()));
            let targets =
                targets.map(|((id, InitialForecast { expected, low, high }), what_if_ends)| {
                    TargetForecast {
                        expected,
                        range: (low, high),
                        limit: self.target_lower_bound(scenario, id),
                        critical: critical_path(&simulated, id),
                        with_cluster: what_if_ends[0],
                        with_processes: what_if_ends[1],
                    }
                });
            Ok(Forecast { targets: targets.collect(), course: simulated })
        })
    }

    /// [`initial_forecasts`] in this environment.
    ///
    /// # Errors
    /// As [`forecast`].
    pub fn initial_forecasts(
        &self,
        scenario: &Scenario,
    ) -> Result<BTreeMap<TargetId, InitialForecast>, ForecastError> {
        self.initial_forecasts_from(scenario, &self.expected_run(scenario)?)
    }

    /// [`Self::initial_forecasts`], reusing the result of [`Self::expected_run`].
    ///
    /// # Errors
    /// As [`forecast`].
    pub fn initial_forecasts_from(
        &self,
        scenario: &Scenario,
        simulated: &SimulatedRun,
    ) -> Result<BTreeMap<TargetId, InitialForecast>, ForecastError> {
        let sample = |seed| {
            self.simulate_roughly(scenario, &random_durations(scenario, self, seed))
                .ok_or(ForecastError::Endless)
        };
        let count = sample_count(scenario.group_count(), simulated.end()) as u64;
        let samples: Vec<SimulatedRun> = (0..count).map(sample).collect::<Result<_, _>>()?;
        // The start-up time of suites is unknown, so the low estimate assumes that there is none.
        let without_overhead = Scenario { costs: ProcessOverheads::NOTHING, ..scenario.clone() };
        let without_overhead =
            (count > 0).then(|| self.expected_run(&without_overhead)).transpose()?;
        let forecasts = scenario.targets().map(|(id, _)| {
            let end =
                |simulated: &SimulatedRun| simulated.ends.get(&id).copied().unwrap_or_default();
            let expected = end(simulated);
            let mut ends: Vec<_> = samples.iter().map(end).collect();
            ends.sort_unstable();
            let decile =
                |tenths: usize| ends.get(ends.len() * tenths / 10).copied().unwrap_or(expected);
            let low = decile(1).min(expected).min(
                without_overhead
                    .as_ref()
                    .map_or_else(|| self.target_lower_bound(scenario, id), end),
            );
            (id, InitialForecast { expected, low, high: decile(9).max(expected) })
        });
        Ok(forecasts.collect())
    }

    /// The lower bound on a target's duration on its clusters. A group that may overlap counts as a parallel one.
    fn target_lower_bound(&self, scenario: &Scenario, id: TargetId) -> Duration {
        let sizes: Vec<_> =
            clusters_of(scenario, id).map(|cluster| scenario.slots(cluster)).collect();
        let overlapping = self.hints.get(&id).and_then(|hints| hints.overlapping);
        let mut plan = scenario.targets[id.0 as usize].plan.clone();
        plan.groups.iter_mut().for_each(|group| group.serial &= Some(group.id) != overlapping);
        lower_bound(&plan, &sizes).unwrap_or_default()
    }

    /// Whether the high end of a target's range is meaningful. On a shared host it depends on the host's unknown speed.
    pub fn has_reliable_high_estimate(
        &self,
        target: &TargetScenario,
        forecast: &TargetForecast,
    ) -> bool {
        !self.is_on_shared_host(target) && forecast.range.1 > forecast.expected
    }

    /// A scenario with only the groups that can delay a target, because they use its clusters or their hosts.
    fn restrict_to_related(&self, scenario: &Scenario, id: TargetId) -> Scenario {
        let share_resources = |a: &ClusterId, b: &ClusterId| {
            a == b || self.hosts.get(a).is_some_and(|other| self.hosts.get(b) == Some(other))
        };
        let mut unrelated: BTreeMap<_, _> = scenario.targets().collect();
        let mut to_visit: Vec<_> = unrelated.remove(&id).into_iter().collect();
        while let Some(related) = to_visit.pop() {
            let touches = |other: &ClusterId| {
                related.clusters.iter().any(|cluster| share_resources(cluster, other))
            };
            to_visit.extend(
                unrelated
                    .extract_if(.., |_, other| other.clusters.iter().any(touches))
                    .map(|(_, other)| other),
            );
        }
        let mut restricted = scenario.clone();
        unrelated.keys().for_each(|id| restricted.targets[id.0 as usize].plan.groups = Vec::new());
        restricted
    }

    /// [`expected_run`] in this environment.
    ///
    /// # Errors
    /// As [`forecast`].
    pub fn expected_run(&self, scenario: &Scenario) -> Result<SimulatedRun, ForecastError> {
        scenario.check()?;
        self.simulate_expected(scenario, scenario.is_large())
    }

    fn simulate_expected(
        &self,
        scenario: &Scenario,
        is_rough: bool,
    ) -> Result<SimulatedRun, ForecastError> {
        let run_simulation = if is_rough { Self::simulate_roughly } else { Self::simulate };
        run_simulation(self, scenario, &ActualDurations::new()).ok_or(ForecastError::Endless)
    }
}

/// How many runs with varied durations are simulated, for a run of this size and length.
fn sample_count(groups: usize, length: Duration) -> usize {
    let seconds = usize::try_from(length.as_secs()).unwrap_or(usize::MAX).max(1);
    let affordable =
        MAX_SIMULATED_GROUPS.min(seconds.saturating_mul(GROUPS_PER_SECOND)) / groups.max(1);
    if affordable < MIN_SAMPLES { 0 } else { affordable.min(MAX_SAMPLES) }
}

impl Scenario {
    /// Checks that each target has something to run on.
    ///
    /// # Errors
    /// If a target has no cluster or no process.
    pub fn check(&self) -> Result<(), ForecastError> {
        for (id, target) in self.targets() {
            let clusters: Vec<_> = clusters_of(self, id).collect();
            let target = target.name.clone();
            if clusters.is_empty() {
                return Err(ForecastError::NoCluster { target });
            }
            if clusters.iter().all(|cluster| self.slots(cluster) == 0) {
                let clusters = clusters.iter().map(|cluster| cluster.name.clone()).collect();
                return Err(ForecastError::NoProcess { target, clusters });
            }
        }
        Ok(())
    }
}

fn clusters_of(scenario: &Scenario, target: TargetId) -> impl Iterator<Item = &ClusterScenario> {
    let target = scenario.targets.get(target.0 as usize);
    let ids = target.into_iter().flat_map(|target| &target.clusters);
    ids.filter_map(|id| scenario.clusters.get(id.0 as usize))
}

/// Random durations around the expected ones.
fn random_durations(scenario: &Scenario, environment: &Environment, seed: u64) -> ActualDurations {
    let mut rng = SeededRng(seed);
    let contention = SeededRng(!seed).unit() * MAX_CONTENTION;
    let groups = scenario.targets().flat_map(|(id, target)| {
        let hints =
            if environment.is_on_shared_host(target) { environment.hints.get(&id) } else { None };
        target.plan.groups.iter().map(move |group| {
            let spread = target.spread.get(&group.id).copied().unwrap_or(DEFAULT_SPREAD);
            let spread = spread.clamp(*SPREAD_RANGE.start(), *SPREAD_RANGE.end());
            let busy_fraction =
                hints.and_then(|hints| hints.weights.get(&group.id)).map_or(0.0, |w| w.min(1.0));
            ((id, group.id), group.expected.mul_f64(1.0 + busy_fraction * contention), spread)
        })
    });
    groups.map(|(key, time, spread)| (key, time.mul_f64(rng.log_normal(spread)))).collect()
}

/// Modifies a scenario to answer a what-if question about a target, such as "what if it had one more cluster?".
type WhatIf = fn(Scenario, Environment, TargetId) -> (Scenario, Environment);

fn one_more_cluster(
    mut scenario: Scenario,
    mut environment: Environment,
    id: TargetId,
) -> (Scenario, Environment) {
    let target = &scenario.targets[id.0 as usize];
    let target_clusters = scenario.clusters().filter(|(id, _)| target.clusters.contains(id));
    if let Some((template, largest)) = target_clusters.max_by_key(|(_, cluster)| cluster.slots()) {
        let new_id = ClusterId(u32::try_from(scenario.clusters.len()).unwrap_or(u32::MAX));
        scenario.clusters.push(ClusterScenario { name: "one more".to_owned(), ..largest.clone() });
        scenario.targets[id.0 as usize].clusters.push(new_id);
        if let Some(load) = environment.loads.get(&template).copied() {
            environment.loads.insert(new_id, load);
        }
        if let Some(host) = environment.hosts.get(&template).cloned()
            && environment.shares_host(template)
        {
            environment.hosts.insert(new_id, host);
        }
    }
    (scenario, environment)
}

/// Adds [`WHAT_IF_EXTRA_PROCESSES`] to each cluster of a target. With `processes: auto`, assumes that there is memory for them.
fn more_processes(
    mut scenario: Scenario,
    mut environment: Environment,
    id: TargetId,
) -> (Scenario, Environment) {
    for &id in &scenario.targets[id.0 as usize].clusters {
        let cluster = scenario.clusters.get_mut(id.0 as usize);
        if let Some(slots) = cluster.and_then(|cluster| cluster.workers.first_mut()) {
            *slots += WHAT_IF_EXTRA_PROCESSES;
        }
        environment.loads.entry(id).and_modify(|load| load.processes += WHAT_IF_EXTRA_PROCESSES);
    }
    (scenario, environment)
}

/// Finds [`TargetForecast::critical`] among the simulated group executions (`bars`) that completed (`sealed`).
fn critical_path(simulated: &SimulatedRun, id: TargetId) -> Vec<GroupExecution> {
    let executions =
        || simulated.bars.iter().filter(|execution| execution.target == id && execution.sealed);
    let Some(last) = executions().max_by_key(|execution| execution.to) else {
        return Vec::new();
    };
    let in_last_session =
        |execution: &&GroupExecution| execution.process.session == last.process.session;
    let mut path: Vec<GroupExecution> = executions()
        .filter(in_last_session)
        .filter(|execution| execution.serial)
        .copied()
        .collect();
    let parallel = || executions().filter(in_last_session).filter(|execution| !execution.serial);
    let last_process = parallel().max_by_key(|execution| execution.to).map(|last| last.process);
    let mut chain: Vec<_> =
        parallel().filter(|execution| Some(execution.process) == last_process).collect();
    // A group beside them delays the serial ones if it ends last, or if that process had to wait for its slot.
    let beside = executions().find(|execution| {
        execution.is_beside && execution.cluster == last.cluster && !in_last_session(execution)
    });
    if let Some(beside) = beside {
        if chain.iter().all(|execution| execution.to <= beside.to) {
            chain.clear();
        }
        if chain.iter().all(|execution| execution.from >= beside.to) {
            chain.push(beside);
        }
    }
    path.extend(chain);
    path.sort_by_key(|execution| execution.from);
    path
}

#[cfg(test)]
mod tests;

//! How long a run should take, before it begins.

use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::thread;
use std::time::Duration;

use multibeam_model::plan::Planned;
use multibeam_model::{ClusterId, TargetId};

use crate::bound::limit_on;
use crate::course::{Bar, Course};
use crate::draw::Draw;
use crate::play::Takes;
use crate::scene::{ClusterScenario, Costs, Environment, Scenario, TargetScenario};

/// How many runs with varied durations are simulated to get the range. Large runs get fewer, so that at most
/// [`GROUPS`] groups are simulated for it. Fewer than [`FEWEST`] would say nothing, so there is no range then.
const SAMPLES: usize = 20;
const GROUPS: usize = 10_000;
const FEWEST: usize = 5;

/// How many groups may be simulated for each second that a run is expected to take. That is about 1 % of a CPU.
const GROUPS_PER_SECOND: usize = 100;

/// How much durations differ from run to run if nothing better is known: the standard deviation of their
/// logarithm. With 0.3, two of three specs are within a third of what was expected.
const SPREAD: f64 = 0.3;

/// Bounds for measured values. A spec that took the same time in three runs can still be late, and one that
/// varied wildly is no reason to expect hours.
const SPREADS: std::ops::RangeInclusive<f64> = 0.05..=1.0;

/// Where clusters share a host, the time in which a spec works and does not wait is longer by up to this part. How much
/// depends on the speed of that host, which is not known before the run.
const MAX_CROWDING: f64 = 1.0;

/// How many more processes per cluster [`TargetForecast::with_processes`] assumes.
pub const MORE_PROCESSES: u32 = 8;

/// The forecast of a run.
#[derive(Clone, Debug)]
pub struct Forecast {
    /// The simulated run, if everything takes as long as expected.
    pub course: Course,
    /// Its targets, by [`TargetId`].
    pub targets: Vec<TargetForecast>,
}

/// The forecast of one target.
#[derive(Clone, Debug)]
pub struct TargetForecast {
    /// When it is over, from the start of the run.
    pub expected: Duration,
    /// Eight of ten simulated runs with varied durations end within this range. A slow host can exceed it. It
    /// begins no later than the time that the target would take if suites started and ended instantly.
    pub range: (Duration, Duration),
    /// The lower bound for all schedules on its clusters, without start-up times and other targets.
    pub limit: Duration,
    /// The critical path, in order: on the cluster that finishes last, the groups of the process that the
    /// serial phase waits for, and then the serial groups.
    pub critical: Vec<Bar>,
    /// When it would be over with one more cluster like its largest.
    pub with_cluster: Duration,
    /// When it would be over with [`MORE_PROCESSES`] more on each of its clusters.
    pub with_processes: Duration,
}

impl TargetForecast {
    /// The expected time as a multiple of the limit.
    #[must_use]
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
        /// Its clusters.
        clusters: Vec<String>,
    },
    /// The scheduler would never finish, which is a bug.
    Endless,
}

impl std::fmt::Display for ForecastError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NoCluster { target } => write!(
                f,
                "expected target {target} to have a cluster, but it has none (hint: name at least \
                 one under its `clusters`)"
            ),
            Self::NoProcess { target, clusters } => write!(
                f,
                "expected a cluster of target {target} to offer a process, but {} offer none \
                 (hint: `workers` and `processes` of a cluster must both be at least 1)",
                clusters.join(", ")
            ),
            Self::Endless => f.write_str("the schedule of this run never ends"),
        }
    }
}

impl std::error::Error for ForecastError {}

/// Simulates a run, and then again with varied durations, more clusters, and more processes.
///
/// # Errors
/// [`ForecastError`] if a target has nothing to run on.
pub fn forecast(scene: &Scenario) -> Result<Forecast, ForecastError> {
    Environment::default().forecast(scene)
}

/// The same without the simulations of more clusters and processes.
///
/// # Errors
/// As [`forecast`].
pub fn planned(scene: &Scenario) -> Result<BTreeMap<TargetId, Planned>, ForecastError> {
    Environment::default().planned(scene)
}

/// Only the simulated run in which everything takes as long as expected.
///
/// # Errors
/// As [`forecast`].
pub fn planned_course(scene: &Scenario) -> Result<Course, ForecastError> {
    Environment::default().planned_course(scene)
}

impl Environment {
    /// [`forecast`] in this environment.
    ///
    /// # Errors
    /// The same.
    pub fn forecast(&self, scene: &Scenario) -> Result<Forecast, ForecastError> {
        scene.check()?;
        let what_if = |(id, change): &(TargetId, Change)| {
            let (changed, environment) = change(self.around(scene, *id), self.clone(), *id);
            let course = environment.course(&changed, scene.is_large())?;
            Ok(course.ends.get(id).copied().unwrap_or_default())
        };
        let changes: [Change; 2] = [one_more_cluster, more_processes];
        let questions =
            Vec::from_iter(scene.targets().flat_map(|(id, _)| changes.map(|of| (id, of))));
        let threads = thread::available_parallelism().map_or(1, usize::from);
        thread::scope(|scope| {
            let parts = questions.chunks(questions.len().div_ceil(threads).max(1));
            let parts = Vec::from_iter(
                parts.map(|part| scope.spawn(|| Vec::from_iter(part.iter().map(what_if)))),
            );
            let course = self.planned_course(scene)?;
            let planned = self.planned_like(scene, &course)?;
            let ends = parts
                .into_iter()
                .flat_map(|part| part.join().unwrap_or_else(|panic| resume_unwind(panic)));
            let ends: Vec<Duration> = ends.collect::<Result<_, ForecastError>>()?;
            let targets = planned.into_iter().zip(ends.chunks(changes.len()));
            let targets =
                targets.map(|((id, Planned { expected, low, high }), ends)| TargetForecast {
                    expected,
                    range: (low, high),
                    limit: limit_of(scene, id),
                    critical: critical(&course, id),
                    with_cluster: ends[0],
                    with_processes: ends[1],
                });
            Ok(Forecast { targets: targets.collect(), course })
        })
    }

    /// [`planned`] in this environment.
    ///
    /// # Errors
    /// The same.
    pub fn planned(&self, scene: &Scenario) -> Result<BTreeMap<TargetId, Planned>, ForecastError> {
        self.planned_like(scene, &self.planned_course(scene)?)
    }

    /// [`Self::planned`], if the [`Self::planned_course`] is known.
    ///
    /// # Errors
    /// The same.
    pub fn planned_like(
        &self,
        scene: &Scenario,
        course: &Course,
    ) -> Result<BTreeMap<TargetId, Planned>, ForecastError> {
        let sample = |seed| {
            self.play_roughly(scene, &perturbed(scene, self, seed)).ok_or(ForecastError::Endless)
        };
        let count = samples(scene.groups(), course.end()) as u64;
        let samples: Vec<Course> = (0..count).map(sample).collect::<Result<_, _>>()?;
        // It is not known how long suites take to start.
        let at_once = Scenario { costs: Costs::NOTHING, ..scene.clone() };
        let at_once = (count > 0).then(|| self.planned_course(&at_once)).transpose()?;
        let planned = scene.targets().map(|(id, _)| {
            let end = |course: &Course| course.ends.get(&id).copied().unwrap_or_default();
            let (expected, mut ends) = (end(course), Vec::from_iter(samples.iter().map(end)));
            ends.sort_unstable();
            let at =
                |tenths: usize| ends.get(ends.len() * tenths / 10).copied().unwrap_or(expected);
            let low = at(1).min(expected).min(at_once.as_ref().map_or(limit_of(scene, id), end));
            (id, Planned { expected, low, high: at(9).max(expected) })
        });
        Ok(planned.collect())
    }

    /// Whether the high end of a target's range is worth stating. On a shared host, its unknown speed decides.
    #[must_use]
    pub fn has_upper_limit(&self, target: &TargetScenario, forecast: &TargetForecast) -> bool {
        !self.is_on_shared_host(target) && forecast.range.1 > forecast.expected
    }

    /// A scenario with only the groups that can delay a target, because they use its clusters or their hosts.
    fn around(&self, scene: &Scenario, id: TargetId) -> Scenario {
        let are_near = |one: &ClusterId, other: &ClusterId| {
            one == other || self.hosts.get(one).is_some_and(|of| self.hosts.get(other) == Some(of))
        };
        let mut far = BTreeMap::from_iter(scene.targets());
        let mut near = Vec::from_iter(far.remove(&id));
        while let Some(known) = near.pop() {
            let touches = |of: &ClusterId| known.clusters.iter().any(|own| are_near(own, of));
            near.extend(
                far.extract_if(.., |_, of| of.clusters.iter().any(touches)).map(|(_, of)| of),
            );
        }
        let mut around = scene.clone();
        far.keys().for_each(|id| around.targets[id.0 as usize].plan.groups = Vec::new());
        around
    }

    /// [`planned_course`] in this environment.
    ///
    /// # Errors
    /// The same.
    pub fn planned_course(&self, scene: &Scenario) -> Result<Course, ForecastError> {
        scene.check()?;
        self.course(scene, scene.is_large())
    }

    fn course(&self, scene: &Scenario, is_rough: bool) -> Result<Course, ForecastError> {
        let play = if is_rough { Self::play_roughly } else { Self::play };
        play(self, scene, &Takes::new()).ok_or(ForecastError::Endless)
    }
}

/// How many groups [`planned`] simulates at most, which determines how long a call takes.
#[must_use]
pub fn planned_groups(scene: &Scenario) -> usize {
    let groups = scene.groups();
    groups * (2 + samples(groups, Duration::MAX))
}

/// How many runs with varied durations are simulated, for a run of this size and length.
fn samples(groups: usize, length: Duration) -> usize {
    let seconds = usize::try_from(length.as_secs()).unwrap_or(usize::MAX).max(1);
    let affordable = GROUPS.min(seconds.saturating_mul(GROUPS_PER_SECOND)) / groups.max(1);
    if affordable < FEWEST { 0 } else { affordable.min(SAMPLES) }
}

impl Scenario {
    /// Checks that each target has something to run on.
    ///
    /// # Errors
    /// If one has not.
    #[doc(hidden)]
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

fn clusters_of(scene: &Scenario, target: TargetId) -> impl Iterator<Item = &ClusterScenario> {
    let target = scene.targets.get(target.0 as usize);
    let ids = target.into_iter().flat_map(|target| &target.clusters);
    ids.filter_map(|id| scene.clusters.get(id.0 as usize))
}

/// The limit of a target on its clusters.
fn limit_of(scene: &Scenario, id: TargetId) -> Duration {
    let sizes: Vec<u32> = clusters_of(scene, id).map(|cluster| scene.slots(cluster)).collect();
    let target = scene.targets.get(id.0 as usize);
    target.and_then(|target| limit_on(&target.plan, &sizes)).unwrap_or_default()
}

/// Random durations around the expected ones.
fn perturbed(scene: &Scenario, environment: &Environment, seed: u64) -> Takes {
    let mut draw = Draw(seed);
    let crowding = Draw(!seed).unit() * MAX_CROWDING;
    let groups = scene.targets().flat_map(|(id, target)| {
        let hints = environment.hints.get(&id).filter(|_| environment.is_on_shared_host(target));
        target.plan.groups.iter().map(move |group| {
            let spread = target.spread.get(&group.id).copied().unwrap_or(SPREAD);
            let spread = spread.clamp(*SPREADS.start(), *SPREADS.end());
            let works =
                hints.and_then(|hints| hints.weights.get(&group.id)).map_or(0.0, |w| w.min(1.0));
            ((id, group.id), group.expected.mul_f64(1.0 + works * crowding), spread)
        })
    });
    groups.map(|(key, time, spread)| (key, time.mul_f64(draw.log_normal(spread)))).collect()
}

/// Makes the scenario of a what-if question about a target.
type Change = fn(Scenario, Environment, TargetId) -> (Scenario, Environment);

fn one_more_cluster(
    mut scene: Scenario,
    mut environment: Environment,
    id: TargetId,
) -> (Scenario, Environment) {
    let target = &scene.targets[id.0 as usize];
    let own = scene.clusters().filter(|(id, _)| target.clusters.contains(id));
    if let Some((like, largest)) = own.max_by_key(|(_, cluster)| cluster.slots()) {
        let new = ClusterId(u32::try_from(scene.clusters.len()).unwrap_or(u32::MAX));
        scene.clusters.push(ClusterScenario { name: "one more".to_owned(), ..largest.clone() });
        scene.targets[id.0 as usize].clusters.push(new);
        if let Some(load) = environment.loads.get(&like).copied() {
            environment.loads.insert(new, load);
        }
        if let Some(host) = environment.hosts.get(&like).cloned()
            && environment.shares_host(like)
        {
            environment.hosts.insert(new, host);
        }
    }
    (scene, environment)
}

/// With `processes: auto`, this is as if there was memory for more.
fn more_processes(
    mut scene: Scenario,
    mut environment: Environment,
    id: TargetId,
) -> (Scenario, Environment) {
    for &id in &scene.targets[id.0 as usize].clusters {
        let cluster = scene.clusters.get_mut(id.0 as usize);
        if let Some(slots) = cluster.and_then(|cluster| cluster.workers.first_mut()) {
            *slots += MORE_PROCESSES;
        }
        environment.loads.entry(id).and_modify(|load| load.processes += MORE_PROCESSES);
    }
    (scene, environment)
}

/// See [`TargetForecast::critical`].
fn critical(course: &Course, id: TargetId) -> Vec<Bar> {
    let bars = || course.bars.iter().filter(|bar| bar.target == id && bar.sealed);
    let Some(last) = bars().max_by_key(|bar| bar.to) else {
        return Vec::new();
    };
    let session = |bar: &&Bar| bar.process.session == last.process.session;
    let mut path: Vec<Bar> = bars().filter(session).filter(|bar| bar.serial).copied().collect();
    let before = bars().filter(session).filter(|bar| !bar.serial).max_by_key(|bar| bar.to);
    if let Some(before) = before {
        let same = |bar: &&Bar| !bar.serial && bar.process == before.process;
        path.extend(bars().filter(same).copied());
    }
    path.sort_by_key(|bar| bar.from);
    path
}

#[cfg(test)]
mod tests;

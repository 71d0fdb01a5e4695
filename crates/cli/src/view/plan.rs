//! The output of `multibeam plan`: the forecast for a run, as text, JSON, or HTML.
//!
//! `Forecast::course` is the simulated run. It lists the lifetimes of suite processes (`lives`) and the bars of the
//! timeline chart (`bars`). A bar is one execution of a group, which is a single spec or an `Ordered` container.

pub(crate) mod html;
pub(crate) mod json;
pub(crate) mod shards;
pub(crate) mod text;

use std::collections::BTreeMap;

use multibeam_durations::{DurationEstimator, EstimateBasis};
use multibeam_forecast::{
    Environment, Forecast, GroupExecution, ProcessOverheads, Scenario, TargetForecast,
    TargetScenario,
};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::ClusterId;
use multibeam_model::run::RunSpec;
use multibeam_text::with_hint;

use crate::terminal::{count, short_duration};
use crate::view::catalog::selected_indices;

/// A run and its forecast.
#[derive(Clone, Debug)]
pub(crate) struct PlanView<'a> {
    pub(crate) run: &'a RunSpec,
    /// The scheduler's model of the run.
    pub(crate) scenario: &'a Scenario,
    /// The available information about the run's clusters.
    pub(crate) environment: &'a Environment,
    /// The forecast. It is empty if no times are shown.
    pub(crate) forecast: &'a Forecast,
    /// The list of specs of each target, by target index.
    pub(crate) catalogs: &'a BTreeMap<usize, &'a Catalog>,
    /// The number of selected specs by the source of their durations.
    pub(crate) duration_sources: BTreeMap<EstimateBasis, usize>,
    /// The targets whose durations are mostly guesses. They are shown without times.
    pub(crate) guessed_targets: Vec<multibeam_model::TargetId>,
    /// When each target would end with `--skip-idle-waits`.
    pub(crate) ends_without_idle_waits: BTreeMap<multibeam_model::TargetId, std::time::Duration>,
    /// The forecast for each shard, with `--shards`.
    pub(crate) shards: &'a [shards::PlannedShard],
    /// The assumed memory of a suite process, in bytes.
    pub(crate) process_memory: u64,
}

/// Shown instead of a target's times if most of its durations are guesses.
fn unknown_time_text() -> String {
    with_hint(
        "unknown: most durations are guesses",
        "the first run learns them, and `multibeam durations import` reads earlier results",
    )
}

/// A row of the timeline chart: the groups that one suite process runs, including after restarts.
#[derive(Clone, Debug, Default)]
pub(crate) struct ProcessRow<'a> {
    pub(crate) bars: Vec<&'a GroupExecution>,
}

impl<'a> PlanView<'a> {
    /// The assumptions of the forecast, printed below every plan.
    pub(crate) fn assumptions(&self) -> String {
        let ProcessOverheads { boot, before_suite, after_suite, .. } = self.scenario.costs;
        let sources = |basis: &EstimateBasis| {
            let specs = self.duration_sources.get(basis)?;
            Some(format!("{} from {}", count(*specs, "spec"), basis.describe()))
        };
        let sources: Vec<String> = EstimateBasis::ALL.iter().filter_map(sources).collect();
        format!(
            "Durations of {}. A process takes {} to start, BeforeSuite {}, and AfterSuite {}.",
            sources.join(", "),
            short_duration(boot),
            short_duration(before_suite),
            short_duration(after_suite)
        )
    }

    /// The expected time of a target, with its range.
    pub(crate) fn expected_time_text(
        &self,
        scenario: &TargetScenario,
        forecast: &TargetForecast,
    ) -> String {
        let [expected, low, high] =
            [forecast.expected, forecast.range.0, forecast.range.1].map(short_duration);
        if self.environment.has_reliable_high_estimate(scenario, forecast) {
            format!("{expected} ({low} to {high})")
        } else if self.environment.is_on_shared_host(scenario) {
            format!("{expected} (no upper limit on a shared host)")
        } else {
            expected
        }
    }

    /// The label of a chart bar: the group's first selected spec, and the number of further specs.
    pub(crate) fn bar_name(&self, bar: &GroupExecution) -> String {
        let catalog = self.catalogs.get(&(bar.target.0 as usize));
        let Some(catalog) = catalog else {
            return format!("group {}", bar.group);
        };
        let group_index = bar.group.0 as usize;
        let parallel_group_count = catalog.groups.len();
        let specs = match group_index.checked_sub(parallel_group_count) {
            Some(serial_index) => catalog.serial_groups.get(serial_index),
            None => catalog.groups.get(group_index),
        };
        let mut selected =
            specs.into_iter().flatten().filter(|spec| catalog.spec(**spec).is_selected());
        let first = selected.next().map(|spec| catalog.full_text(*spec)).unwrap_or_default();
        match selected.count() {
            0 => first,
            more => format!("{first} (and {more} more)"),
        }
    }

    /// The rows of a cluster: one for each process number, in order, and one for a group that overlaps with those.
    pub(crate) fn process_rows(&self, cluster: ClusterId) -> Vec<ProcessRow<'a>> {
        let bars = self.forecast.course.bars.iter().filter(|bar| bar.cluster == cluster);
        let mut rows: BTreeMap<(bool, u32), ProcessRow<'a>> = BTreeMap::new();
        for bar in bars {
            rows.entry((bar.is_beside, bar.process.number.0)).or_default().bars.push(bar);
        }
        rows.into_values().collect()
    }

    /// The largest number of processes that a cluster has at the same time.
    pub(crate) fn peak_processes(&self, cluster: ClusterId) -> u64 {
        let lifetimes =
            self.forecast.course.lives.iter().filter(|lifetime| lifetime.cluster == cluster);
        let mut changes: Vec<_> =
            lifetimes.flat_map(|lifetime| [(lifetime.from, 1_i64), (lifetime.to, -1)]).collect();
        changes.sort_unstable();
        let counts = changes.into_iter().scan(0, |count, (_, change)| {
            *count += change;
            Some(*count)
        });
        u64::try_from(counts.max().unwrap_or(0)).unwrap_or(0)
    }
}

/// Counts the selected specs by the source of their durations. Both maps are keyed by target index.
pub(crate) fn count_duration_sources(
    catalogs: &BTreeMap<usize, &Catalog>,
    durations: &BTreeMap<usize, DurationEstimator>,
) -> BTreeMap<EstimateBasis, usize> {
    let mut counts = BTreeMap::new();
    for (target, catalog) in catalogs {
        let Some(durations) = durations.get(target) else { continue };
        for spec in selected_indices(catalog) {
            let basis = durations.estimate(&catalog.full_text(spec)).basis;
            *counts.entry(basis).or_default() += 1;
        }
    }
    counts
}

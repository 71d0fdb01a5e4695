//! Turns a catalog (a suite's list of specs) into the plan that the scheduler and forecasts use. The unit of scheduling
//! is a group: one spec, or all specs of an `Ordered` container.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_durations::DurationEstimator;
pub use multibeam_forecast::Environment;
use multibeam_forecast::{ClusterScenario, ProcessOverheads, Scenario, TargetScenario};
use multibeam_ginkgo::catalog::{Catalog, SpecIndex};
use multibeam_model::load::{AUTO, Load, MAX_PROCESSES};
use multibeam_model::plan::{BuiltInLimit, GroupPlan, TargetPlan};
use multibeam_model::run::{ClusterSpec, Limits, RunSpec, SpecTimeout, TagLimit};
use multibeam_model::{ClusterId, GroupId, TargetId};
pub use multibeam_sched::ConcurrencyBounds;
use multibeam_sched::Hints;

/// Builds a target's plan from its groups that have at least one selected spec.
///
/// Specs with identical text need care. Serial groups that share a spec text get the same `twin` number. A parallel
/// group that shares a serial spec's text gets `avoid_first`, which keeps it off Ginkgo's process 1.
pub fn target_plan(
    target: TargetId,
    catalog: &Catalog,
    durations: &DurationEstimator,
    limits: &Limits,
) -> TargetPlan {
    let sharing_serial_text = catalog.groups_hit_by_serial_skips(&BTreeSet::new());
    let plan_group = |id: usize, specs: &[SpecIndex], serial: bool| GroupPlan {
        id: group_id(id),
        serial,
        reports: to_u32(specs.len()),
        expected: selected_specs(catalog, specs)
            .map(|spec| durations.expected_duration(&catalog.full_text(spec)))
            .sum(),
        twin: None,
        avoid_first: false,
        limit: spec_timeout(catalog, specs, &limits.spec_timeouts),
        tag_limits: tag_limits(catalog, specs, &limits.concurrency.by_tag),
    };
    let mut groups = Vec::new();
    for index in catalog.selected_groups() {
        let position = index.0 as usize;
        groups.push(GroupPlan {
            avoid_first: sharing_serial_text.contains(&index),
            ..plan_group(position, &catalog.groups[position], false)
        });
    }
    let serial: Vec<_> = catalog.selected_serial_groups().map(|index| index.0 as usize).collect();
    let texts = serial.iter().map(|position| {
        selected_specs(catalog, &catalog.serial_groups[*position])
            .map(|id| catalog.spec(id).match_text())
    });
    for (position, twin) in serial.iter().zip(twin_numbers(texts)) {
        let plan =
            plan_group(catalog.groups.len() + position, &catalog.serial_groups[*position], true);
        groups.push(GroupPlan { twin: Some(twin), ..plan });
    }
    TargetPlan { target, groups }
}

/// Like [`target_plan`], but adds the built-in concurrency limits that Kubernetes' suite needs.
pub fn plan_with_built_in_limits(
    run: &RunSpec,
    target: TargetId,
    catalog: &Catalog,
    durations: &DurationEstimator,
) -> TargetPlan {
    let mut plan = target_plan(target, catalog, durations, &run.limits);
    if run.targets.get(target.0 as usize).is_some_and(|target| target.suite.worker.runs_as_ginkgo) {
        return plan;
    }
    // A built-in limit can restrict a group to Ginkgo's process 1, as it does for disruptive groups. Groups with
    // `avoid_first` cannot run on process 1, so they get no built-in limit. Kubernetes' suite has no such groups.
    for group in plan.groups.iter_mut().filter(|group| !group.avoid_first) {
        let specs = specs_of_group(catalog, group.id);
        let has_unknown_load = !group.serial
            && catalog.is_kubernetes()
            && !selected_specs(catalog, specs)
                .any(|spec| durations.has_known_load(&catalog.full_text(spec)));
        let limit =
            catalog.built_in_limit(specs).or(has_unknown_load.then_some(BuiltInLimit::UnknownLoad));
        group.tag_limits.extend(limit.map(|limit| limit as u32));
    }
    plan
}

/// The plan that a target would have with the placeholders of `--skip-idle-waits`.
pub(crate) fn with_skipped_waits(plan: &TargetPlan, catalog: &Catalog) -> TargetPlan {
    let mut plan = plan.clone();
    for group in plan.groups.iter_mut().filter(|group| group.serial) {
        for spec in selected_specs(catalog, specs_of_group(catalog, group.id)) {
            group.expected -=
                multibeam_model::idle_waits::time_saved(&catalog.full_text(spec), group.expected);
        }
    }
    plan
}

/// How much the durations of a target's groups vary, each as a fraction of the expected duration.
pub fn relative_duration_spreads(
    catalog: &Catalog,
    durations: &DurationEstimator,
) -> BTreeMap<GroupId, f64> {
    let groups = catalog.groups.iter().chain(&catalog.serial_groups);
    let spread = |specs: &Vec<SpecIndex>| {
        let estimates =
            selected_specs(catalog, specs).map(|spec| durations.estimate(&catalog.full_text(spec)));
        // Specs are late or early independently of each other, so their variances add up.
        let (expected, variance) = estimates.fold((0.0, 0.0), |(expected, variance), estimate| {
            let spread = estimate.spread.as_secs_f64();
            (expected + estimate.expected.as_secs_f64(), spread.mul_add(spread, variance))
        });
        (expected > 0.0).then(|| f64::sqrt(variance) / expected)
    };
    let spreads = groups.enumerate().filter_map(|(id, specs)| Some((group_id(id), spread(specs)?)));
    spreads.collect()
}

/// Scheduling hints for a target: each group's weight (its load on the cluster), the parallel groups whose
/// durations are guesses, and the serial group that may run beside them.
pub fn target_hints(catalog: &Catalog, durations: &DurationEstimator) -> Hints {
    let overlapping = if durations.skips_idle_waits() { catalog.overlapping_group() } else { None };
    let mut hints = Hints { overlapping, ..Hints::default() };
    for (id, specs) in catalog.groups.iter().chain(&catalog.serial_groups).enumerate() {
        for text in selected_specs(catalog, specs).map(|spec| catalog.full_text(spec)) {
            let weight = hints.weights.entry(group_id(id)).or_default();
            *weight = weight.max(durations.weight(&text));
            let is_guess = id < catalog.groups.len() && durations.estimate(&text).basis.is_guess();
            if is_guess {
                hints.guessed.insert(group_id(id));
            }
        }
    }
    hints
}

/// The specs of a group. Serial groups are numbered after the parallel ones.
pub(crate) fn specs_of_group(catalog: &Catalog, group: GroupId) -> &[SpecIndex] {
    let position = group.0 as usize;
    let parallel = catalog.groups.len();
    let specs = match position.checked_sub(parallel) {
        None => catalog.groups.get(position),
        Some(position) => catalog.serial_groups.get(position),
    };
    specs.map_or(&[], Vec::as_slice)
}

/// Maps each group whose load on the cluster is unknown to a number that identifies its innermost Ginkgo container. The
/// scheduler uses the numbers to order these groups. The map is empty for suites other than Kubernetes'.
pub(crate) fn container_numbers(catalog: &Catalog, plan: &TargetPlan) -> BTreeMap<GroupId, u32> {
    let mut numbers = BTreeMap::new();
    let unknown = plan.groups.iter().filter(|group| group.has_limit(BuiltInLimit::UnknownLoad));
    let numbered = unknown.filter_map(|group| {
        let first = specs_of_group(catalog, group.id).first()?;
        let next = to_u32(numbers.len());
        Some((group.id, *numbers.entry(&catalog.spec(*first).containers).or_insert(next)))
    });
    numbered.collect()
}

/// Whether most selected specs have no known duration. If so, no time estimate is shown.
pub fn has_mostly_guessed_durations(catalog: &Catalog, durations: &DurationEstimator) -> bool {
    let groups = catalog.groups.iter().chain(&catalog.serial_groups);
    let specs = groups.flat_map(|specs| selected_specs(catalog, specs));
    let guessed =
        specs.filter(|spec| durations.estimate(&catalog.full_text(*spec)).basis.is_guess());
    2 * guessed.count() > catalog.selected_spec_count()
}

/// Builds the scenario for a forecast: all targets with their plans, and the workers that the run file specifies.
pub fn forecast_scenario(
    run: &RunSpec,
    mut plan_target: impl FnMut(TargetId) -> (TargetPlan, BTreeMap<GroupId, f64>),
) -> Scenario {
    let targets = (0..).map(TargetId).zip(&run.targets).map(|(id, target)| {
        let (plan, spread) = plan_target(id);
        TargetScenario {
            name: target.name.clone(),
            clusters: target.clusters.iter().copied().map(ClusterId).collect(),
            plan,
            spread,
        }
    });
    let cluster = |cluster: &ClusterSpec| {
        let slots = if cluster.processes == AUTO { MAX_PROCESSES } else { cluster.processes };
        let workers = vec![slots; cluster.workers as usize];
        ClusterScenario { workers, ..ClusterScenario::new(&cluster.name, 0) }
    };
    Scenario {
        targets: targets.collect(),
        clusters: run.clusters.iter().map(cluster).collect(),
        costs: ProcessOverheads::default(),
        concurrency: run.limits.concurrency.clone(),
    }
}

fn selected_specs<'a>(
    catalog: &'a Catalog,
    specs: &'a [SpecIndex],
) -> impl Iterator<Item = SpecIndex> + 'a {
    specs.iter().copied().filter(|spec| catalog.spec(*spec).is_selected())
}

/// The longest timeout among the group's selected specs; `None` if any of these specs has no timeout.
pub(crate) fn spec_timeout(
    catalog: &Catalog,
    specs: &[SpecIndex],
    timeouts: &[SpecTimeout],
) -> Option<Duration> {
    let limits = selected_specs(catalog, specs).map(|spec| {
        let text = catalog.full_text(spec);
        let labels = &catalog.spec(spec).labels;
        timeouts.iter().find(|timeout| timeout.applies(&text, labels)).map(|timeout| timeout.limit)
    });
    limits.collect::<Option<Vec<_>>>()?.into_iter().max()
}

/// The indices of the rules that apply to any of the group's selected specs.
fn tag_limits(catalog: &Catalog, specs: &[SpecIndex], rules: &[TagLimit]) -> Vec<u32> {
    let applies = |rule: &TagLimit| {
        selected_specs(catalog, specs)
            .any(|spec| rule.applies(&catalog.full_text(spec), &catalog.spec(spec).labels))
    };
    (0..).zip(rules).filter(|(_, rule)| applies(rule)).map(|(index, _)| index).collect()
}

/// Numbers groups, given their spec texts. Groups that share a text, directly or transitively, are twins and get the
/// same number.
fn twin_numbers(groups: impl Iterator<Item = impl Iterator<Item = String>>) -> Vec<u32> {
    let mut numbers = Vec::new();
    let mut first_group_by_text = BTreeMap::new();
    for (position, texts) in groups.enumerate() {
        numbers.push(to_u32(position + 1));
        for text in texts {
            let first = numbers[*first_group_by_text.entry(text).or_insert(position)];
            let current = numbers[position];
            if first != current {
                for number in numbers.iter_mut().filter(|number| **number == current) {
                    *number = first;
                }
            }
        }
    }
    numbers
}

fn group_id(position: usize) -> GroupId {
    GroupId(to_u32(position))
}

fn to_u32(number: usize) -> u32 {
    u32::try_from(number).expect("a suite has fewer than 2^32 specs")
}

/// The load that a forecast assumes for clusters with `processes: auto` until they are measured.
pub(crate) fn assumed_loads(run: &RunSpec) -> BTreeMap<ClusterId, Load> {
    let auto = (0..).map(ClusterId).zip(&run.clusters).filter(|(_, spec)| spec.processes == AUTO);
    auto.map(|(id, _)| (id, Load::ASSUMED)).collect()
}

#[cfg(test)]
mod tests {
    use multibeam_ginkgo::catalog::{GroupIndex, Placement, Spec};
    use multibeam_ginkgo::dryrun::Selection;
    use multibeam_ginkgo::sample;
    use multibeam_ginkgo::spec::CodeLocation;

    use super::*;

    fn catalog(specs: Vec<Spec>) -> Catalog {
        Catalog { specs, ..sample::catalog([]) }
    }

    #[test]
    fn disruptive_groups_run_alone_only_in_the_kubernetes_suite() {
        let spec = |leaf: &str| Spec {
            containers: Vec::new(),
            leaf: leaf.to_owned(),
            location: CodeLocation::default(),
            ordinal: 0,
            labels: Vec::new(),
            selection: Selection::Selected,
            placement: Placement::Parallel(GroupIndex(0)),
        };
        let mut catalog = catalog(vec![spec("prepares"), spec("restarts [Disruptive]")]);
        catalog.groups = vec![vec![SpecIndex(0), SpecIndex(1)]];
        assert!(!catalog.runs_exclusively(SpecIndex(1)));
        catalog.suite_description = multibeam_ginkgo::catalog::KUBERNETES_SUITE.to_owned();
        assert!(catalog.runs_exclusively(SpecIndex(0)));
        catalog.specs[1].selection = Selection::Skipped;
        assert!(!catalog.runs_exclusively(SpecIndex(0)));
    }

    #[test]
    fn groups_of_unknown_load_are_numbered_by_their_innermost_container() {
        let paths = ["a", "a b", "a", "a b", "c"];
        let mut catalog = sample::catalog(paths);
        for (spec, path) in catalog.specs.iter_mut().zip(paths) {
            spec.containers = path.split(' ').map(String::from).collect();
        }
        let mut plan =
            target_plan(TargetId(0), &catalog, &DurationEstimator::default(), &Limits::default());
        for group in &mut plan.groups[..4] {
            group.tag_limits.push(BuiltInLimit::UnknownLoad as u32);
        }
        let numbers: Vec<u32> = container_numbers(&catalog, &plan).into_values().collect();
        assert_eq!(numbers, [0, 1, 0, 1]);
    }

    #[test]
    fn groups_that_share_a_text_through_a_third_one_are_twins() {
        let groups = ["a", "b", "c", "ab", "c", "d"].map(|texts| texts.chars().map(String::from));
        assert_eq!(twin_numbers(groups.into_iter()), [2, 2, 3, 2, 3, 6]);
    }

    #[test]
    fn a_spec_gets_the_first_matching_timeout_and_a_group_the_longest() {
        let spec = |leaf: &str, label: &str, selection| Spec {
            containers: Vec::new(),
            leaf: leaf.to_owned(),
            location: CodeLocation::default(),
            ordinal: 0,
            labels: vec![label.to_owned()],
            selection,
            placement: Placement::Parallel(GroupIndex(0)),
        };
        let catalog = catalog(vec![
            spec("a", "quick", Selection::Selected),
            spec("b", "Slow", Selection::Selected),
            spec("c [Endless]", "quick", Selection::Skipped),
        ]);
        let secs = Duration::from_secs;
        let tagged = |tag: &str, limit| SpecTimeout { tag: Some(tag.to_owned()), limit };
        let rules = [tagged("[Slow]", secs(30)), tagged("Endless", secs(900))];
        let timeout_of = |specs: &[u32], rules: &[SpecTimeout]| {
            let specs: Vec<SpecIndex> = specs.iter().copied().map(SpecIndex).collect();
            spec_timeout(&catalog, &specs, rules)
        };
        assert_eq!(timeout_of(&[1], &rules), Some(secs(30)), "by its label");
        assert_eq!(timeout_of(&[0, 1], &rules), None, "one has no limit");
        let default = SpecTimeout { tag: None, limit: secs(5) };
        let all = [rules[0].clone(), rules[1].clone(), default];
        assert_eq!(timeout_of(&[0], &all), Some(secs(5)));
        assert_eq!(
            timeout_of(&[0, 1, 2], &all),
            Some(secs(30)),
            "what is not selected does not count"
        );

        let at_most = |tag: &str| TagLimit { tag: tag.to_owned(), at_once: 1 };
        let rules = ["[Slow]", "Endless", "quick"].map(at_most);
        let specs = [0, 1, 2].map(SpecIndex);
        assert_eq!(tag_limits(&catalog, &specs, &rules), [0, 2], "a skipped spec has no limit");
    }
}

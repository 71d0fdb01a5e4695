//! `--rerun-failed`: selects the specs that must pass to clear the failures of an earlier run.
//!
//! The rerun reuses the earlier run's settings only if that run's ledger (database) is available. Plain result files
//! supply only spec names, because a downloaded file must not be able to choose the binary that runs, or its arguments.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::disposition::is_multibeam_reason;
use multibeam_ginkgo::dryrun::Selection;
use multibeam_model::run::{DisruptiveSpecs, RunSpec};
use multibeam_model::spec_id::{NameSource, SpecId, SpecList};
use multibeam_reader::attempt::Attempt;
use multibeam_reader::plugins::is_plugin_test;
use multibeam_reader::{IncompleteReason, Run, TargetRun, TargetRunStatus, Test, TestRole};
use multibeam_run_format::problem::{Problem, ProblemKind};
use multibeam_runs::earlier_run::focus_regex;
use multibeam_runs::triage::classify::{RerunExpectations, describe_failed_specs};
use multibeam_runs::triage::first_run::focus_on_specs;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_text::{count, with_hint};

use crate::setup::run_file::origin::RunOrigin;
use crate::setup::suites::discovery::{discover_catalogs, warn_of_all_filters};
use crate::setup::suites::selection::RerunFilters;

/// The specs and problems that an earlier run left unresolved.
#[derive(Debug)]
pub(super) struct Rerun {
    /// The id of the earlier run, or the name of its results file.
    run: String,
    /// The specs to rerun, by target name in the new run.
    targets: BTreeMap<String, SpecsToRerun>,
    /// Problems that keep the rerun from passing even if all its specs pass, such as a failed plugin.
    problems: Vec<Problem>,
    /// The failed specs that `--spec` or a filter leaves out.
    left_out: BTreeSet<String>,
    /// Whether a failed spec is found in its suite, and selected.
    has_selected_failure: bool,
    /// The user's `--spec`.
    name_filters: Vec<String>,
    /// The user's other filters, if there are any.
    user_filters: Option<RerunFilters>,
}

/// The specs of a target that are to run again, by their names in the earlier results.
#[derive(Debug, Default)]
struct SpecsToRerun {
    failed: BTreeSet<String>,
    /// Specs that have no result, or may have caused a failure outside of specs.
    inconclusive: BTreeSet<String>,
    /// Specs that passed in a process whose exit status says nothing about `TestMain`.
    passed_unchecked: BTreeSet<String>,
    may_fail_in_test_main: bool,
}

impl SpecsToRerun {
    fn add(&mut self, earlier: &TargetRun) {
        let has_non_spec_failure = earlier.tests.iter().any(is_failed_suite_node);
        let is_incomplete =
            matches!(earlier.end, TargetRunStatus::Incomplete(_) | TargetRunStatus::Running);
        for test in earlier.tests.iter().filter(|test| is_spec(test)) {
            let list = match test.outcome.failed() {
                Some(true) => &mut self.failed,
                _ if has_non_spec_failure || test.outcome.lacks_result() => &mut self.inconclusive,
                None if is_incomplete => &mut self.inconclusive,
                _ => continue,
            };
            list.insert(test.name.clone());
        }
        let process = |attempt: &Attempt| attempt.span.map(|span| (attempt.session, span.process));
        let failed = earlier.tests.iter().filter(|test| is_spec(test) && test.has_failed());
        let failed: BTreeSet<_> = failed.flat_map(|test| &test.attempts).map(process).collect();
        let is_unknown = earlier.has_lost_processes || failed.contains(&None);
        let passed =
            earlier.specs().filter(|test| is_spec(test) && test.outcome.failed() == Some(false));
        let unchecked = passed.filter(|test| {
            is_unknown || test.attempts.iter().any(|attempt| failed.contains(&process(attempt)))
        });
        self.passed_unchecked.extend(unchecked.map(|test| test.name.clone()));
        self.may_fail_in_test_main |= earlier.may_fail_in_test_main;
    }

    /// Adds the passed specs that may have made `TestMain` fail, if the suite has one that can.
    fn check_test_main(&mut self, may_fail: bool) {
        if may_fail {
            self.inconclusive.append(&mut self.passed_unchecked);
        }
    }

    fn is_empty(&self) -> bool {
        self.failed.is_empty() && self.inconclusive.is_empty()
    }
}

impl Rerun {
    /// Adapts an earlier run's specification for its rerun, and keeps only the targets with specs to rerun.
    pub(super) fn retain_targets_to_rerun(
        earlier: &Run,
        name_filters: &[String],
        spec: &mut RunSpec,
    ) {
        let failed = earlier
            .targets
            .iter()
            .flat_map(|target| &target.tests)
            .filter(|test| test.has_failed());
        let failed: SpecList = failed.map(|test| test.name.as_str()).collect();
        // A filter that matches nothing here may include spec labels, which only the suite knows. Ignore it for now:
        // `apply_name_filter` applies it later.
        let matches: Vec<_> = name_filters.iter().map(|name| failed.find_by_name(name)).collect();
        let is_narrowed = !matches.is_empty() && matches.iter().all(|specs| !specs.is_empty());
        spec.name = format!("{} (failures of {})", spec.name, earlier.id);
        spec.targets.retain_mut(|target| {
            // The suite may have been fixed in the meantime.
            target.suite_digest = None;
            let mut to_rerun = SpecsToRerun::default();
            earlier
                .targets
                .iter()
                .filter(|previous| previous.name == target.name)
                .for_each(|previous| to_rerun.add(previous));
            to_rerun.check_test_main(to_rerun.may_fail_in_test_main);
            if is_narrowed {
                matches.iter().flatten().any(|spec| to_rerun.failed.contains(spec.text()))
            } else {
                !to_rerun.is_empty()
            }
        });
    }

    /// Turns `spec` into a rerun. Each target gets the failures of the earlier target with the same name, and of all
    /// earlier targets that the new run lacks.
    pub(super) fn new(
        earlier: Run,
        name_filters: Vec<String>,
        user_filters: Option<RerunFilters>,
        spec: &mut RunSpec,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let is_unmatched = |name: &String| spec.targets.iter().all(|target| target.name != *name);
        let mut targets: BTreeMap<String, SpecsToRerun> = BTreeMap::new();
        for target in &spec.targets {
            let to_rerun = targets.entry(target.name.clone()).or_default();
            let previous = earlier
                .targets
                .iter()
                .filter(|previous| previous.name == target.name || is_unmatched(&previous.name));
            previous.for_each(|previous| to_rerun.add(previous));
            if !name_filters.is_empty() {
                to_rerun.inconclusive.clear();
            }
            if !name_filters.is_empty() || user_filters.is_some() {
                to_rerun.passed_unchecked.clear();
            }
            to_rerun.check_test_main(to_rerun.may_fail_in_test_main);
        }
        let run = earlier.id;
        if targets.values().all(|to_rerun| to_rerun.failed.is_empty()) {
            return Err(Error::input(format!("no spec failed in run {run}"))
                .hint("`multibeam report` shows what these results have"));
        }
        let mut problems = Vec::new();
        if name_filters.is_empty() {
            problems.extend(
                earlier.targets.iter().flat_map(|target| inherited_problems(target, notices)),
            );
        }
        spec.targets.retain(|target| !targets[&target.name].is_empty());
        spec.certified = false;
        spec.mode = None;
        spec.rerun_of = Some(run.clone());
        Ok(Self {
            run,
            targets,
            problems,
            left_out: BTreeSet::new(),
            has_selected_failure: false,
            name_filters,
            user_filters,
        })
    }

    /// Sets each target's focus to the specs to rerun. Returns the specs for which the rerun must have results.
    pub(super) async fn focus_on_failures(
        mut self,
        spec: &mut RunSpec,
        is_local: bool,
        notices: &Notices,
    ) -> Result<RerunExpectations, Error> {
        // Default to a focus that matches everything, because with no focus Kubernetes' suite skips its `[Feature:...]`
        // specs.
        let user_focus = self
            .user_filters
            .as_ref()
            .map(|filters| filters.focus.clone())
            .filter(|focus| !focus.is_empty());
        let has_spec_list = self.user_filters.as_ref().is_some_and(|filters| filters.has_spec_list);
        for target in &mut spec.targets {
            take_flag_values(&mut target.suite.args, &["ginkgo.focus"]);
            target.suite.focus = user_focus.clone().unwrap_or_else(|| vec![".".to_owned()]);
            target.suite.names.parts.clear();
            if !has_spec_list {
                target.suite.names.selected.clear();
            }
        }
        let specs = if is_local && spec.pods.is_none() {
            self.select_in_suites(spec, notices).await?
        } else {
            self.select_by_names(spec, notices)?
        };
        spec.targets.retain(|target| !target.suite.focus.is_empty());
        // Specs without a result prove nothing about the failures.
        let skips_all_failures = self.user_filters.is_some() && !self.has_selected_failure;
        if spec.targets.is_empty() || skips_all_failures {
            return Err(
                if self.problems.iter().any(|problem| problem.kind == ProblemKind::RerunSpecMissing)
                {
                    Error::input("none of the failed specs can run again")
                        .hint("name the suite of the earlier run with --suite")
                } else {
                    Error::input("the filters select none of the failed specs")
                },
            );
        }
        let left_out = NonZeroUsize::new(self.left_out.len());
        Ok(RerunExpectations { specs_by_target: specs, problems: self.problems, left_out })
    }

    /// Builds each target's focus directly from the earlier spec names. This is for runs in pods or on a coordinator
    /// service, whose suites cannot be listed before the run.
    fn select_by_names(
        &mut self,
        spec: &mut RunSpec,
        notices: &Notices,
    ) -> Result<BTreeMap<String, BTreeSet<String>>, Error> {
        if self.user_filters.is_some() {
            return Err(Error::input(
                "in pods and on services, filters cannot narrow --rerun-failed",
            )
            .hint("use --spec"));
        }
        notices.note("in pods and on services, specs of an Ordered container that have passed do not run again");
        self.apply_name_filter(&BTreeMap::new())?;
        let mut expected = BTreeMap::new();
        for target in &mut spec.targets {
            let SpecsToRerun { failed, inconclusive, .. } = &self.targets[&target.name];
            let names = failed | inconclusive;
            target.suite.focus = names.iter().map(|name| focus_regex(name)).collect();
            expected.insert(target.name.clone(), names);
        }
        Ok(expected)
    }

    /// Builds each target's focus by looking up the earlier spec names in the suite on this host, which may be from a
    /// different release. Adds the specs that share an Ordered container with them.
    async fn select_in_suites(
        &mut self,
        spec: &mut RunSpec,
        notices: &Notices,
    ) -> Result<BTreeMap<String, BTreeSet<String>>, Error> {
        let seed = *spec.seed.get_or_insert_with(multibeam_coordinator::random_seed);
        // The focus is still too wide to judge.
        let whole = RunSpec { disruptive_specs: DisruptiveSpecs::Allowed, ..spec.clone() };
        let discovered = discover_catalogs(&whole, seed, RunOrigin::EarlierRun, notices).await?;
        if self.user_filters.is_some() {
            warn_of_all_filters(&whole, &discovered, RunOrigin::EarlierRun, notices);
        }
        let per_target = discovered
            .iter()
            .flat_map(|(targets, suite)| targets.iter().map(move |index| (*index, suite)));
        let suites = per_target
            .map(|(index, suite)| (spec.targets[index].name.clone(), (suite, suite.spec_list())))
            .collect();
        self.apply_name_filter(&suites)?;
        let mut expected = BTreeMap::new();
        for target in &mut spec.targets {
            let (suite, list) = &suites[&target.name];
            if let Some(to_rerun) = self.targets.get_mut(&target.name) {
                to_rerun.check_test_main(suite.may_fail_in_test_main == Some(true));
            }
            let specs =
                list.with_inseparable_specs(self.find_specs(&target.name, suite, list, notices));
            let specs = specs.into_iter().filter(|index| suite.specs[*index].is_selected());
            let texts: BTreeSet<String> =
                specs.map(|index| list.specs()[index].text().to_owned()).collect();
            focus_on_specs(
                &mut target.suite,
                &suite.suite_description,
                texts.iter().map(String::as_str),
            )?;
            let extra_count = texts.len().saturating_sub(self.targets[&target.name].failed.len());
            if extra_count > 0 {
                notices.info(format_args!(
                    "{}: with {} that had no result, or that an Ordered container, a TestMain, or a failure outside of specs needs",
                    target.name,
                    count(extra_count, "further spec")
                ));
            }
            expected.insert(target.name.clone(), texts);
        }
        Ok(expected)
    }

    /// The indexes in `suite` of a target's specs to rerun. A missing spec keeps the run from passing.
    fn find_specs(
        &mut self,
        target: &str,
        suite: &Catalog,
        list: &SpecList,
        notices: &Notices,
    ) -> Vec<usize> {
        let to_rerun = &self.targets[target];
        let mut indexes = Vec::new();
        let mut filtered_out = Vec::new();
        let mut missing = Vec::new();
        for name in to_rerun.failed.union(&to_rerun.inconclusive) {
            let specs = list.resolve(name, NameSource::Tool);
            let has_selection =
                |selection| specs.iter().any(|index| suite.specs[*index].selection == selection);
            if has_selection(Selection::Selected) {
                self.has_selected_failure |= to_rerun.failed.contains(name);
                indexes.extend(specs);
            } else if self.user_filters.is_some() && has_selection(Selection::Skipped) {
                filtered_out.push(name.as_str());
            } else {
                missing.push(name.as_str());
            }
        }
        let failed = filtered_out.iter().filter(|name| to_rerun.failed.contains(**name));
        self.left_out.extend(failed.map(|name| (*name).to_owned()));
        if !filtered_out.is_empty() {
            notices.warn(format_args!(
                "the filters leave out {}",
                describe_failed_specs(&filtered_out)
            ));
        }
        if !missing.is_empty() {
            notices.warn(format_args!(
                "the suite of {target} lacks or leaves out {}",
                describe_failed_specs(&missing)
            ));
        }
        let problem =
            Problem { target: target.to_owned(), ..Problem::new(ProblemKind::RerunSpecMissing) };
        self.problems.extend(missing.into_iter().map(|name| problem.clone().with_subject(name)));
        indexes
    }

    /// Keeps only the failed specs that `--spec` matches. `suites` supplies their labels.
    fn apply_name_filter(
        &mut self,
        suites: &BTreeMap<String, (&Catalog, SpecList)>,
    ) -> Result<(), Error> {
        if self.name_filters.is_empty() {
            return Ok(());
        }
        let ids = |target: &str, name: &str| {
            let listed = suites.get(target).into_iter().flat_map(|(_, list)| {
                list.resolve(name, NameSource::Tool)
                    .into_iter()
                    .map(|index| list.specs()[index].clone())
            });
            let listed: Vec<SpecId> = listed.collect();
            if listed.is_empty() { vec![SpecId::new(name, &[])] } else { listed }
        };
        let failed = self.targets.iter().flat_map(|(target, to_rerun)| {
            to_rerun.failed.iter().flat_map(|name| ids(target, name))
        });
        let failed: SpecList = failed.collect();
        let mut matching = BTreeSet::new();
        for name in &self.name_filters {
            let specs = failed.find_by_name(name);
            if specs.is_empty() {
                let run = &self.run;
                return Err(Error::input(format!(
                    "no failed spec of run {run} has {name:?} in its name"
                ))
                .hint(format!("`multibeam logs {run} --failed` shows them")));
            }
            matching.extend(specs);
        }
        for (target, to_rerun) in &mut self.targets {
            let is_left_out =
                |name: &String| ids(target, name).iter().all(|id| !matching.contains(id));
            self.left_out.extend(to_rerun.failed.extract_if(.., is_left_out));
        }
        Ok(())
    }
}

fn is_spec(test: &Test) -> bool {
    test.role == TestRole::Test && !is_plugin_test(&test.name)
}

/// Whether `test` is a failed suite node, such as `[BeforeSuite]`, or a failed suite process. The leading bracket
/// distinguishes these from CI job steps, which also have the role `Setup`.
fn is_failed_suite_node(test: &Test) -> bool {
    test.role == TestRole::Setup
        && test.has_failed()
        && test.name.starts_with('[')
        && !is_plugin_test(&test.name)
}

/// Warns about an earlier target's problems outside of specs, and returns those that keep a rerun from passing.
fn inherited_problems(target: &TargetRun, notices: &Notices) -> Vec<Problem> {
    let mut reasons = Vec::new();
    for test in target.tests.iter().filter(|test| test.has_failed() && !is_spec(test)) {
        let consequence =
            if is_failed_suite_node(test) { ", so all specs of its target run again" } else { "" };
        notices.warn(format_args!("{} also failed, but is not a spec{consequence}", test.name));
        if is_plugin_test(&test.name) {
            reasons.push(format!("{} failed", test.name));
        }
    }
    if !identifies_all_specs(target) {
        notices.warn(format_args!(
            "the results of {} do not say which specs have no result",
            target.name
        ));
        reasons.push(with_hint(
            format!("{} has ended early", target.name),
            "run all of its specs, or name one with --spec",
        ));
    }
    reasons
        .into_iter()
        .map(|reason| Problem::new(ProblemKind::FromOriginalRun).with_subject(reason))
        .collect()
}

/// Whether the results name every spec that was selected. If the suite ended early, they may not: Ginkgo reports a spec
/// that it never reached in the same way as an unselected spec.
fn identifies_all_specs(target: &TargetRun) -> bool {
    let spec_count = target.tests.iter().filter(|test| is_spec(test)).count();
    let selected_count: i64 = target
        .suites
        .iter()
        .map(|suite| suite.pre_run_stats.specs_that_will_run)
        .fold(0, i64::saturating_add);
    match &target.end {
        TargetRunStatus::Passed
        | TargetRunStatus::NoFailure
        | TargetRunStatus::Incomplete(IncompleteReason::NothingRan) => true,
        TargetRunStatus::Failed if target.suites.is_empty() => !target.may_hide_specs,
        TargetRunStatus::Failed => {
            spec_count as i64 >= selected_count
                || target.suites.iter().all(|suite| !suite.suite_config.fail_fast)
        }
        TargetRunStatus::Running | TargetRunStatus::Incomplete(IncompleteReason::NotAllRan(_)) => {
            spec_count > 0
        }
        TargetRunStatus::Incomplete(IncompleteReason::OutsideOfTests(Some(reason))) => {
            is_multibeam_reason(reason)
        }
        TargetRunStatus::Incomplete(_) => false,
    }
}

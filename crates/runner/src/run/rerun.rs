//! `--rerun-failed`: selects all that has to pass to make up for earlier results.
//!
//! Settings come from the earlier run only if its ledger is here. Other results give nothing but the names of specs: a
//! downloaded file must not choose the program that runs, or its arguments.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::argv::given::take;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::compat::is_own_reason;
use multibeam_ginkgo::dryrun::Selection;
use multibeam_model::run::RunSpec;
use multibeam_model::spec_id::{SpecId, SpecList, Writer};
use multibeam_reader::plugins::is_plugin_test;
use multibeam_reader::{End, Reason, Role, Run, TargetRun, Test};
use multibeam_results::problem::{Kind, Problem};
use multibeam_text::count;

use super::again::focus_on;
use crate::addons::triage::examine::{Expected, named};
use crate::results::runs::earlier::focus;
use crate::setup::run_file::origin::Origin;
use crate::setup::suites::discovery::catalogs;
use crate::support::error::Error;
use crate::support::notice::Notices;

/// What earlier results leave open.
#[derive(Debug)]
pub(super) struct Rerun {
    /// The id of the run, or the name of its file.
    run: String,
    /// By the name of the new target.
    targets: BTreeMap<String, Open>,
    /// What no spec can make up for.
    problems: Vec<Problem>,
    /// The user's `--spec`.
    only: Option<String>,
    /// The user's `--focus`, if a filter on the command line may leave out failed specs.
    filtered: Option<Vec<String>>,
}

/// The specs of a target that are to run again, by their names in the earlier results.
#[derive(Debug, Default)]
struct Open {
    failed: BTreeSet<String>,
    /// Those that have no result, or may have caused a failure outside of specs.
    others: BTreeSet<String>,
}

impl Open {
    fn add(&mut self, earlier: &TargetRun) {
        let has_failed_outside = earlier.tests.iter().any(is_failed_suite_node);
        let is_incomplete = matches!(earlier.end, End::Incomplete(_) | End::Running);
        for test in earlier.tests.iter().filter(|test| is_spec(test)) {
            let list = match test.outcome.failed() {
                Some(true) => &mut self.failed,
                _ if has_failed_outside || test.lacks_result => &mut self.others,
                None if is_incomplete => &mut self.others,
                _ => continue,
            };
            list.insert(test.name.clone());
        }
    }

    fn is_empty(&self) -> bool {
        self.failed.is_empty() && self.others.is_empty()
    }
}

impl Rerun {
    /// Makes the settings of an earlier run those of its rerun.
    pub(super) fn keep_open_targets(earlier: &Run, only: Option<&str>, spec: &mut RunSpec) {
        let failed = earlier
            .targets
            .iter()
            .flat_map(|target| &target.tests)
            .filter(|test| test.has_failed());
        let failed: SpecList = failed.map(|test| test.name.as_str()).collect();
        // A name with labels is found only later, in the suite.
        let named = only.map(|only| failed.named(only)).filter(|named| !named.is_empty());
        spec.name = format!("{} (failures of {})", spec.name, earlier.id);
        spec.targets.retain_mut(|target| {
            // The suite may have been fixed in the meantime.
            target.suite_digest = None;
            let mut open = Open::default();
            earlier
                .targets
                .iter()
                .filter(|own| own.name == target.name)
                .for_each(|own| open.add(own));
            named.as_ref().map_or(!open.is_empty(), |named| {
                named.iter().any(|spec| open.failed.contains(spec.text()))
            })
        });
    }

    /// Makes a run one of earlier failures. A target gets those of the earlier target with its name, and those of all
    /// earlier targets that the run does not have.
    pub(super) fn new(
        earlier: Run,
        only: Option<String>,
        filtered: Option<Vec<String>>,
        spec: &mut RunSpec,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let is_gone = |name: &String| spec.targets.iter().all(|target| target.name != *name);
        let mut targets: BTreeMap<String, Open> = BTreeMap::new();
        for target in &spec.targets {
            let open = targets.entry(target.name.clone()).or_default();
            let own =
                earlier.targets.iter().filter(|own| own.name == target.name || is_gone(&own.name));
            own.for_each(|own| open.add(own));
            if only.is_some() {
                open.others.clear();
            }
        }
        let run = earlier.id;
        if targets.values().all(|open| open.failed.is_empty()) {
            return Err(Error::input(format!("no spec failed in run {run}"))
                .hint("`multibeam report` shows what these results have"));
        }
        let whole = earlier.targets.iter().filter(|_| only.is_none());
        let problems = whole.flat_map(|target| beyond_specs(target, notices)).collect();
        spec.targets.retain(|target| !targets[&target.name].is_empty());
        spec.certified = false;
        spec.mode = None;
        spec.rerun_of = Some(run.clone());
        Ok(Self { run, targets, problems, only, filtered })
    }

    /// Makes the run select the specs, and says what it has to show.
    pub(super) async fn select(
        mut self,
        spec: &mut RunSpec,
        is_here: bool,
        notices: &Notices,
    ) -> Result<Expected, Error> {
        // Without any focus, Kubernetes' suite skips the specs of features.
        let given = self.filtered.clone().filter(|focus| !focus.is_empty());
        for target in &mut spec.targets {
            take(&mut target.suite.args, &["ginkgo.focus"]);
            target.suite.focus = given.clone().unwrap_or_else(|| vec![".".to_owned()]);
        }
        let specs = if is_here && spec.pods.is_none() {
            self.select_in_suites(spec, notices).await?
        } else {
            self.select_by_names(spec, notices)?
        };
        spec.targets.retain(|target| !target.suite.focus.is_empty());
        if spec.targets.is_empty() {
            return Err(if self.problems.iter().any(|problem| problem.kind == Kind::Missing) {
                Error::input("none of the failed specs can run again")
                    .hint("name the suite of the earlier run with --suite")
            } else {
                Error::input("the filters select none of the failed specs")
            });
        }
        Ok(Expected { specs, problems: self.problems })
    }

    /// For pods and services, whose suites are not known before the run.
    fn select_by_names(
        &mut self,
        spec: &mut RunSpec,
        notices: &Notices,
    ) -> Result<BTreeMap<String, BTreeSet<String>>, Error> {
        if self.filtered.is_some() {
            return Err(Error::input(
                "in pods and on services, filters cannot narrow --rerun-failed",
            )
            .hint("use --spec"));
        }
        notices.note("in pods and on services, specs of an Ordered container that have passed do not run again");
        self.narrow(&BTreeMap::new())?;
        let mut expected = BTreeMap::new();
        for target in &mut spec.targets {
            let Open { failed, others } = &self.targets[&target.name];
            let all = failed | others;
            target.suite.focus = all.iter().map(|name| focus(name)).collect();
            expected.insert(target.name.clone(), all);
        }
        Ok(expected)
    }

    /// Finds the specs in the suites on this host, which may be of another release.
    async fn select_in_suites(
        &mut self,
        spec: &mut RunSpec,
        notices: &Notices,
    ) -> Result<BTreeMap<String, BTreeSet<String>>, Error> {
        let seed = *spec.seed.get_or_insert_with(multibeam_coordinator::random_seed);
        let found = catalogs(spec, seed, Origin::EarlierRun, notices).await?;
        let each =
            found.iter().flat_map(|(targets, suite)| targets.iter().map(move |at| (*at, suite)));
        let suites = each
            .map(|(at, suite)| (spec.targets[at].name.clone(), (suite, suite.list())))
            .collect();
        self.narrow(&suites)?;
        let mut expected = BTreeMap::new();
        for target in &mut spec.targets {
            let (suite, list) = &suites[&target.name];
            let specs = list.with_companions(self.find(&target.name, suite, list, notices));
            let specs = specs.into_iter().filter(|at| suite.specs[*at].is_selected());
            let texts: BTreeSet<String> =
                specs.map(|at| list.specs()[at].text().to_owned()).collect();
            focus_on(
                &mut target.suite,
                &suite.suite_description,
                texts.iter().map(String::as_str),
            )?;
            let more = texts.len().saturating_sub(self.targets[&target.name].failed.len());
            if more > 0 {
                notices.info(format_args!(
                    "{}: with {} that had no result, or that an Ordered container or a failure outside of specs needs",
                    target.name,
                    count(more, "further spec")
                ));
            }
            expected.insert(target.name.clone(), texts);
        }
        Ok(expected)
    }

    /// The positions of a target's specs in its suite. One that is missing keeps the run from passing.
    fn find(
        &mut self,
        target: &str,
        suite: &Catalog,
        list: &SpecList,
        notices: &Notices,
    ) -> Vec<usize> {
        let open = &self.targets[target];
        let mut found = Vec::new();
        let mut left_out = Vec::new();
        let mut missing = Vec::new();
        for name in open.failed.union(&open.others) {
            let specs = list.resolve(name, Writer::Tool);
            let has = |wanted| specs.iter().any(|at| suite.specs[*at].selection == wanted);
            if has(Selection::Selected) {
                found.extend(specs);
            } else if self.filtered.is_some() && has(Selection::Skipped) {
                left_out.push(name.as_str());
            } else {
                missing.push(name.as_str());
            }
        }
        if !left_out.is_empty() {
            notices.warn(format_args!("the filters leave out {}", named(&left_out)));
        }
        if !missing.is_empty() {
            notices.warn(format_args!(
                "the suite of {target} lacks or leaves out {}",
                named(&missing)
            ));
        }
        let problem = Problem { target: target.to_owned(), ..Problem::new(Kind::Missing) };
        self.problems.extend(missing.into_iter().map(|name| problem.clone().about(name)));
        found
    }

    /// Keeps the failed specs that `--spec` names. Their suites know their labels.
    fn narrow(&mut self, suites: &BTreeMap<String, (&Catalog, SpecList)>) -> Result<(), Error> {
        let Some(only) = &self.only else { return Ok(()) };
        let ids = |target: &str, name: &str| {
            let listed = suites.get(target).into_iter().flat_map(|(_, list)| {
                list.resolve(name, Writer::Tool).into_iter().map(|at| list.specs()[at].clone())
            });
            let listed: Vec<SpecId> = listed.collect();
            if listed.is_empty() { vec![SpecId::new(name, &[])] } else { listed }
        };
        let failed = self
            .targets
            .iter()
            .flat_map(|(target, open)| open.failed.iter().flat_map(|name| ids(target, name)));
        let wanted = failed.collect::<SpecList>().named(only);
        if wanted.is_empty() {
            let run = &self.run;
            return Err(Error::input(format!(
                "no failed spec of run {run} has {only:?} in its name"
            ))
            .hint(format!("`multibeam logs {run} --failed` shows them")));
        }
        for (target, open) in &mut self.targets {
            open.failed.retain(|name| ids(target, name).iter().any(|id| wanted.contains(id)));
        }
        Ok(())
    }
}

fn is_spec(test: &Test) -> bool {
    test.role == Role::Test && !is_plugin_test(&test.name)
}

/// A suite process counts as one. The steps of a CI job have no brackets.
fn is_failed_suite_node(test: &Test) -> bool {
    test.role == Role::Setup
        && test.has_failed()
        && test.name.starts_with('[')
        && !is_plugin_test(&test.name)
}

/// Says what else is wrong with an earlier target, and gives what keeps a rerun from passing.
fn beyond_specs(target: &TargetRun, notices: &Notices) -> Vec<Problem> {
    let mut lacks = Vec::new();
    for test in target.tests.iter().filter(|test| test.has_failed() && !is_spec(test)) {
        let then =
            if is_failed_suite_node(test) { ", so all specs of its target run again" } else { "" };
        notices.warn(format_args!("{} also failed, but is not a spec{then}", test.name));
        lacks.extend(is_plugin_test(&test.name).then(|| format!("{} failed", test.name)));
    }
    if !names_all_specs(target) {
        notices.warn(format_args!(
            "the results of {} do not say which specs have no result",
            target.name
        ));
        lacks.push(format!(
            "{} has ended early (hint: run all of its specs, or name one with --spec)",
            target.name
        ));
    }
    lacks.into_iter().map(|why| Problem::new(Kind::Inherited).about(why)).collect()
}

/// Ginkgo writes the specs that it has not got to like those that were not selected.
fn names_all_specs(target: &TargetRun) -> bool {
    let specs = target.tests.iter().filter(|test| is_spec(test)).count();
    let selected: i64 = target
        .suites
        .iter()
        .map(|suite| suite.pre_run_stats.specs_that_will_run)
        .fold(0, i64::saturating_add);
    match &target.end {
        End::Passed | End::NoFailure | End::Incomplete(Reason::NothingRan) => true,
        End::Failed if target.suites.is_empty() => !target.may_hide_specs,
        End::Failed => {
            specs as i64 >= selected
                || target.suites.iter().all(|suite| !suite.suite_config.fail_fast)
        }
        End::Running | End::Incomplete(Reason::NotAllRan(_)) => specs > 0,
        End::Incomplete(Reason::OutsideOfTests(Some(why))) => is_own_reason(why),
        End::Incomplete(_) => false,
    }
}

//! `--rerun-failed`: selects the specs that failed in earlier results, and makes sure that none of them is left out.
//!
//! Settings come from the earlier run only if its ledger is here. Other results give nothing but the names of specs: a
//! downloaded file must not choose the program that runs, or its arguments.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use multibeam_ginkgo::argv::given::take;
use multibeam_ginkgo::argv::skip_exactly;
use multibeam_ginkgo::catalog::Spec;
use multibeam_ginkgo::dryrun::Selection as Selected;
use multibeam_model::outcome::Verdict;
use multibeam_model::run::{RunSpec, SuiteSpec};
use multibeam_model::same_tests::same_tests;
use multibeam_model::spec_text::finds;
use multibeam_reader::own::is_foreign;
use multibeam_reader::plugins::is_plugin_test;
use multibeam_reader::{End, Role, RunResults};
use multibeam_results::RunJson;
use multibeam_text::{clean, count};

use crate::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::location::Location;
use crate::notice::Notices;
use crate::run_file::origin::Origin;
use crate::runs::read::read;
use crate::runs::rerun::{focus, in_suite};
use crate::suites::discovery::catalogs;

/// How many specs a message names.
const MAX_NAMED: usize = 5;

/// The failed specs of earlier results.
#[derive(Debug, Default)]
pub(super) struct Failed {
    /// The id of the run, or the name of its file.
    run: String,
    /// The names of the specs, by the name of their target.
    specs: BTreeMap<String, BTreeSet<String>>,
    /// The user's `--focus`, if a filter on the command line may leave out failed specs.
    pub(super) filtered: Option<Vec<String>>,
}

impl Failed {
    pub(super) fn from_summary(summary: &RunJson) -> Self {
        let mut failed = Self { run: summary.run.clone(), ..Self::default() };
        for target in &summary.targets {
            let specs =
                failed.specs.entry(summary.round_of(&target.name).0.to_owned()).or_default();
            specs.extend(target.failures.iter().map(|failure| failure.spec.clone()));
        }
        failed
    }

    /// Reads any results. With `only`, it keeps the spec with exactly this name, or all that a search for it finds.
    pub(super) fn from_files(
        location: &Location,
        name: &str,
        only: Option<&str>,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let (run, path) = (read(location.results(), Some(name), notices)?, Path::new(name));
        let file = path.file_name().filter(|_| is_foreign(location.results(), path));
        let id = file.map_or(run.id, |file| file.to_string_lossy().into_owned());
        let mut failed = Self { run: id, ..Self::default() };
        for target in run.targets {
            if let (End::Incomplete(why), None) = (&target.end, file) {
                notices.warn(format_args!("{} is incomplete: {why}", target.name));
            }
            let specs = failed.specs.entry(target.name).or_default();
            for test in target.tests.into_iter().filter(|test| test.has_failed()) {
                if test.role == Role::Test && !is_plugin_test(&test.name) {
                    specs.insert(test.name);
                } else {
                    notices.warn(format_args!("{} also failed, but is no spec", test.name));
                }
            }
        }
        if let Some(only) = only {
            let is_exact = failed.specs.values().any(|specs| specs.contains(only));
            for specs in failed.specs.values_mut() {
                specs.retain(|spec| spec == only || !is_exact && finds(only, spec));
            }
        }
        if failed.specs.values().all(BTreeSet::is_empty) {
            let with = only.map(|only| format!(" with {only:?} in its name")).unwrap_or_default();
            return Err(Error::input(format!("no spec{with} failed in {name}"))
                .hint("`multibeam report` shows what these results have"));
        }
        Ok(failed)
    }

    /// Makes a run select the failed specs. A target gets those of the earlier target with its name, and those of all
    /// earlier targets that the run does not have.
    pub(super) fn select(&mut self, spec: &mut RunSpec) {
        let earlier = std::mem::take(&mut self.specs);
        let is_gone = |name: &String| spec.targets.iter().all(|target| target.name != *name);
        for target in &spec.targets {
            let own = earlier.iter().filter(|(name, _)| **name == target.name || is_gone(name));
            self.specs
                .insert(target.name.clone(), own.flat_map(|(_, specs)| specs).cloned().collect());
        }
        spec.targets.retain(|target| !self.specs[&target.name].is_empty());
        for target in &mut spec.targets {
            take(&mut target.suite.args, &["ginkgo.focus"]);
            target.suite.focus = self.specs[&target.name].iter().map(|spec| focus(spec)).collect();
        }
        (spec.certified, spec.mode, spec.rerun_of) = (false, None, Some(self.run.clone()));
    }

    /// Selects the specs by their names in the suites on this host, which may be of another release.
    pub(super) async fn find_in_suites(
        &mut self,
        spec: &mut RunSpec,
        is_here: bool,
        notices: &Notices,
    ) -> Result<(), Error> {
        if !is_here || spec.pods.is_some() {
            if self.filtered.is_some() {
                return Err(Error::input(
                    "in pods and on services, filters cannot narrow --rerun-failed",
                )
                .hint("use --spec"));
            }
            return Ok(());
        }
        let seed = *spec.seed.get_or_insert_with(multibeam_coordinator::random_seed);
        let mut whole = spec.clone();
        // Without any focus, Kubernetes' suite skips the specs of features.
        let given = self.filtered.clone().filter(|focus| !focus.is_empty());
        let wide = given.unwrap_or_else(|| vec![".".to_owned()]);
        whole.targets.iter_mut().for_each(|target| target.suite.focus.clone_from(&wide));
        for (targets, suite) in catalogs(&whole, seed, Origin::EarlierRun, notices).await? {
            let texts = |wanted: Selected| {
                BTreeSet::from_iter(
                    suite
                        .specs
                        .iter()
                        .filter(|spec| spec.selection == wanted)
                        .map(Spec::match_text),
                )
            };
            let (selected, skipped) = (texts(Selected::Selected), texts(Selected::Skipped));
            for index in targets {
                let target = &mut spec.targets[index];
                let specs = self.specs.entry(target.name.clone()).or_default();
                let renamed = in_suite(&Vec::from_iter(specs.iter().map(String::as_str)), &suite);
                let (found, missing): (Vec<_>, Vec<_>) =
                    renamed.into_iter().partition(|spec| selected.contains(spec));
                let (left_out, missing): (Vec<_>, Vec<_>) = missing
                    .into_iter()
                    .partition(|spec| self.filtered.is_some() && skipped.contains(spec));
                ensure_none(&missing, &target.name)?;
                if !left_out.is_empty() {
                    notices.warn(format_args!("the filters leave out {}", named(&left_out)));
                }
                focus_on(
                    &mut target.suite,
                    &suite.suite_description,
                    found.iter().map(String::as_str),
                )?;
                *specs = BTreeSet::from_iter(found);
            }
        }
        spec.targets.retain(|target| !target.suite.focus.is_empty());
        if spec.targets.is_empty() {
            return Err(Error::input("the filters select none of the failed specs"));
        }
        Ok(())
    }

    /// Checks that the new run has each spec. The suites of pods and services are not known before.
    pub(super) fn ensure_all_ran(
        &self,
        found: &RunResults,
        notices: &Notices,
    ) -> Result<(), Error> {
        let (mut skipped, mut has_outcome) = (BTreeSet::new(), false);
        for target in found.read().whole()?.targets {
            let wanted =
                self.specs.get(found.summary.round_of(&target.name).0).into_iter().flatten();
            let wanted = Vec::from_iter(wanted.map(String::as_str));
            let ran =
                BTreeMap::from_iter(target.tests.iter().map(|test| (test.name.as_str(), test)));
            let names = same_tests([wanted.clone(), ran.keys().copied().collect()]);
            let mut missing = Vec::new();
            for spec in wanted {
                match ran.get(names[spec]) {
                    Some(test) if test.outcome.failed().is_some() => has_outcome = true,
                    Some(_) => drop(skipped.insert(spec.to_owned())),
                    None => missing.push(spec.to_owned()),
                }
            }
            ensure_none(&missing, &target.name)?;
        }
        if !has_outcome && found.summary.verdict == Some(Verdict::Passed) {
            return Err(Error::input(format!(
                "this run shows nothing, because it has skipped {}",
                named(&Vec::from_iter(skipped))
            ))
            .hint(
                "give the suite the arguments of the earlier run, and a cluster of the same kind",
            ));
        } else if !skipped.is_empty() {
            notices.warn(format_args!("this run has skipped {}", named(&Vec::from_iter(skipped))));
        }
        Ok(())
    }
}

/// Makes a suite with this description select exactly the specs with these texts.
pub(super) fn focus_on<'a>(
    suite: &mut SuiteSpec,
    description: &str,
    specs: impl IntoIterator<Item = &'a str>,
) -> Result<(), Error> {
    take(&mut suite.args, &["ginkgo.focus"]);
    suite.focus = skip_exactly(description, specs).or_fail(ErrorKind::Input)?;
    Ok(())
}

/// Turns the rounds of a repeated run into the user's targets again.
pub(super) fn join_rounds(spec: &mut RunSpec, summary: &RunJson) {
    for mut target in std::mem::take(&mut spec.targets) {
        let (name, round) = summary.round_of(&target.name);
        if let Some(first) = spec.targets.iter_mut().find(|first| first.name == name) {
            target.clusters.retain(|cluster| !first.clusters.contains(cluster));
            first.clusters.extend(target.clusters);
            continue;
        }
        target.name = name.to_owned();
        if let Some(dir) = target.dir_name.strip_suffix(&format!("-round-{round}")) {
            target.dir_name = dir.to_owned();
        }
        spec.targets.push(target);
    }
}

fn ensure_none(missing: &[String], target: &str) -> Result<(), Error> {
    if missing.is_empty() {
        return Ok(());
    }
    Err(Error::input(format!("the suite of {target} lacks or leaves out {}", named(missing)))
        .hint("name the suite of the earlier run with --suite, or select other specs with --spec"))
}

fn named(specs: &[String]) -> String {
    let names = specs.iter().take(MAX_NAMED).map(|spec| format!("\"{}\"", clean(spec)));
    let more = if specs.len() > MAX_NAMED { ", …" } else { "" };
    format!("{}: {}{more}", count(specs.len(), "failed spec"), Vec::from_iter(names).join(", "))
}

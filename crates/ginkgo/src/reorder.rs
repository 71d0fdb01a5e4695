//! Works out what a discovery with another seed, focus, or skip would find, without starting the suite.
//!
//! A seed only decides the order of a suite, by rules that [`order`](crate::order) knows. Patterns only decide which
//! specs are selected. But a suite's own code may look at either, and Go reads a few patterns differently. So callers
//! compare the results of this module with what the suite says.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bytes::Bytes;
use regex::Regex;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value};

use crate::argv::SuiteOptions;
use crate::catalog::{Catalog, CatalogInputs, SpecIndex};
use crate::conclude::conclude;
use crate::dryrun::{DryRun, Selection, report_from_probe};
use crate::order::{Order, explanations};
use crate::priority::{self, inferred_priority};
use crate::probe::{ListedSpec, ProbeOutcome};
use crate::protocol::{PreRunStats, SuiteReport};
use crate::spec::SpecState;

/// The catalog and the report of the dry run with another seed. `earlier` and `report` are those of an earlier
/// discovery with the same binary, and with options that differ at most in focus and skip.
/// `None` if they do not reveal the order with certainty.
#[must_use]
pub fn reorder(
    earlier: &Catalog,
    report: &Bytes,
    options: &SuiteOptions,
    seed: i64,
) -> Option<(Catalog, Bytes)> {
    // Otherwise the suite sets its own seed, or one order does not show the others.
    if !earlier.randomize_all || earlier.own_seed.is_some() {
        return None;
    }
    let mut probe = reconstruct_probe(earlier, report)?;
    if !has_same_options(earlier, options) {
        reselect(&mut probe, earlier, options)?;
    }
    let probe = reshuffle(&probe, seed)?;
    let conclusion = conclude(seed, std::slice::from_ref(&probe)).ok()?;
    let report = report_from_probe(&probe, &conclusion.alone, options.interceptor_mode()).ok()?;
    let catalog = Catalog::join(CatalogInputs {
        suite_digest: earlier.suite_digest.clone(),
        arguments: multibeam_model::secrets::redact_arguments(&options.effective(seed)),
        seed,
        ginkgo: earlier.ginkgo,
        suite_version: earlier.suite_version.clone(),
        required_tests: earlier.required_tests.clone(),
        own_settings: earlier.own_settings.clone(),
        dry_run: &DryRun::parse(&report).ok()?,
        probe: &probe,
        lasting: &conclusion.lasting,
    });
    Some((catalog.ok()?, report))
}

/// Whether a catalog was made with these options.
#[doc(hidden)]
#[must_use]
pub fn has_same_options(earlier: &Catalog, options: &SuiteOptions) -> bool {
    earlier.arguments
        == multibeam_model::secrets::redact_arguments(&options.effective(earlier.seed))
}

/// Selects the specs of a probe by the focus and the skip of `options`, as Ginkgo does.
fn reselect(probe: &mut ProbeOutcome, earlier: &Catalog, options: &SuiteOptions) -> Option<()> {
    let has_own_filters = earlier.programmatic_focus || !earlier.filters.label_filter.is_empty();
    if has_own_filters || !options.selects_only_by_text() {
        return None;
    }
    let [focus, skip] =
        [&options.focus, &options.skip].map(|patterns| Regex::new(&patterns.join("|")));
    let (focus, skip) = (focus.ok()?, skip.ok()?);
    let mut stats = PreRunStats { specs_that_will_run: 0, ..earlier.pre_run_stats };
    for listed in probe.parallel.iter_mut().flatten().chain(&mut probe.serial) {
        let text = format!("{} {}", earlier.suite_description, listed.header.key().text);
        let is_skipped = !skip.as_str().is_empty() && skip.is_match(&text);
        listed.selected =
            listed.header.state != SpecState::Pending && focus.is_match(&text) && !is_skipped;
        priority::remove_inferred_priority(listed);
        stats.specs_that_will_run += u32::from(listed.selected);
    }
    // Go writes a list that was never set as `null`.
    let to_json_list =
        |patterns: &[String]| if patterns.is_empty() { Value::Null } else { patterns.into() };
    let config = [
        ("FocusStrings", to_json_list(&options.focus)),
        ("SkipStrings", to_json_list(&options.skip)),
    ];
    probe.suite = rewrite_suite_report(&probe.suite, config, stats)?;
    if earlier.ginkgo.exact.is_some_and(priority::is_hidden) {
        priority::infer(std::slice::from_mut(probe)).ok()?;
    }
    // A real discovery explains an empty selection.
    (stats.specs_that_will_run > 0).then_some(())
}

/// The probe that led to a catalog.
fn reconstruct_probe(earlier: &Catalog, report: &Bytes) -> Option<ProbeOutcome> {
    let dry_run = DryRun::parse(report).ok()?;
    if dry_run.specs.len() != earlier.specs.len() {
        return None;
    }
    let listed = |index: &SpecIndex| {
        let spec = &dry_run.specs[index.0 as usize];
        let selected = spec.selection() == Selection::Selected;
        ListedSpec { header: spec.header.clone(), raw: spec.raw.clone(), selected, questions: 0 }
    };
    let serial = (0..).map(SpecIndex).zip(&earlier.specs).filter(|(_, spec)| spec.is_serial());
    let reports: Vec<&RawValue> = serde_json::from_slice(report).ok()?;
    let suite = report.slice_ref(reports.first()?.get().as_bytes());
    Some(ProbeOutcome {
        parallel: earlier.groups.iter().map(|group| group.iter().map(listed).collect()).collect(),
        serial: serial.map(|(index, _)| listed(&index)).collect(),
        suite: SuiteReport::parse("/suite-will-begin", suite).ok()?,
    })
}

/// What the same probe with another seed would report.
fn reshuffle(probe: &ProbeOutcome, seed: i64) -> Option<ProbeOutcome> {
    let order = Order::of(probe);
    let orders = [order];
    let guesses = explanations(&orders).ok()?;
    // If there are several, they lead to different orders.
    let [ordered] = &guesses[..] else { return None };
    let listed: Vec<&ListedSpec> = probe.specs().collect();
    let (mut parallel, mut serial) = (Vec::<Vec<ListedSpec>>::new(), Vec::new());
    for (is_serial, specs) in orders[0].shuffled(ordered, seed) {
        let specs = listed[specs].iter().map(|listed| (*listed).clone());
        if is_serial { serial.extend(specs) } else { parallel.push(specs.collect()) }
    }
    // Priorities that were only inferred are not part of the computation, and show if it is wrong.
    let selected = parallel.iter().flatten().filter(|listed| listed.selected);
    if !selected.map(|listed| Reverse(inferred_priority(&listed.raw))).is_sorted() {
        return None;
    }
    let suite = rewrite_suite_report(
        &probe.suite,
        [("RandomSeed", seed.into())],
        probe.suite.header.pre_run_stats,
    )?;
    Some(ProbeOutcome { parallel, serial, suite })
}

/// The suite's own report without those of its specs, and with other settings and counts.
fn rewrite_suite_report<const N: usize>(
    suite: &SuiteReport,
    settings: [(&str, Value); N],
    stats: PreRunStats,
) -> Option<SuiteReport> {
    let mut fields: BTreeMap<&str, &RawValue> = serde_json::from_slice(&suite.raw).ok()?;
    let mut config: Map<String, Value> =
        serde_json::from_str(fields.get("SuiteConfig")?.get()).ok()?;
    config.extend(settings.map(|(name, value)| (name.to_owned(), value)));
    let stats = to_raw_value(&stats).ok()?;
    fields.insert("PreRunStats", &stats);
    let config = to_raw_value(&config).ok()?;
    fields.insert("SuiteConfig", &config);
    fields.remove("SpecReports");
    SuiteReport::parse("/suite-will-begin", serde_json::to_vec(&fields).ok()?.into()).ok()
}

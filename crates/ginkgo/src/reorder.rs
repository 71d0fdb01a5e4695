//! Predicts the result of spec discovery for another seed or other filters, without starting the suite. Discovery runs a
//! *probe* (a Ginkgo run that only lists specs), and produces a *catalog* (the specs and their execution groups) and a
//! dry run report.
//!
//! A seed only decides the order of a suite, by the rules in [`order`](crate::order). Filters only decide which specs
//! are selected. But a suite's code may read the seed or the filters, and Go's regex syntax differs slightly from
//! Rust's. So in case of doubt, callers check the prediction against what the suite reports.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bytes::Bytes;
use multibeam_text::release::MinorRelease;
use regex::Regex;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value};

use crate::argv::SuiteOptions;
use crate::catalog::{Catalog, CatalogInputs, SpecIndex};
use crate::conclude::infer_spec_order;
use crate::dryrun::{DryRun, Selection, report_from_probe};
use crate::labels::LabelFilter;
use crate::order::{ObservedOrder, guess_ordered_containers};
use crate::priority::{self, inferred_priority};
use crate::probe::{ListedSpec, ProbeOutcome};
use crate::protocol::{PreRunStats, SuiteReport};
use crate::spec::SpecState;

/// The suite of an earlier release knows no sets in label filters, and adds a skip if it gets only such a filter.
const FULL_LABEL_FILTERS: MinorRelease = MinorRelease::new(1, 31);

/// Predicts the catalog and the dry run's report for `seed` and `options`. `earlier` and `report` must come from a
/// discovery of the same binary, with the same options apart from focus, skip, and label filter. Returns `None` if the new order
/// cannot be derived with certainty.
pub fn predict_discovery(
    earlier: &Catalog,
    report: &Bytes,
    options: &SuiteOptions,
    seed: i64,
) -> Option<(Catalog, Bytes)> {
    // Other orders can be derived only if all specs are shuffled and the suite does not set its own seed.
    if !earlier.randomize_all || earlier.own_seed.is_some() {
        return None;
    }
    let mut probe = reconstruct_probe(earlier, report)?;
    if !has_same_options(earlier, options) {
        reselect(&mut probe, earlier, options)?;
    }
    let probe = reshuffle(&probe, seed)?;
    let inferred_order = infer_spec_order(seed, std::slice::from_ref(&probe)).ok()?;
    let report =
        report_from_probe(&probe, &inferred_order.alone, options.interceptor_mode()).ok()?;
    let catalog = Catalog::from_discovery(CatalogInputs {
        suite_digest: earlier.suite_digest.clone(),
        arguments: multibeam_model::secrets::redact_arguments(&options.identifying_args(seed)),
        seed,
        ginkgo: earlier.ginkgo,
        suite_version: earlier.suite_version.clone(),
        required_tests: earlier.required_tests.clone(),
        own_settings: earlier.own_settings.clone(),
        dry_run: &DryRun::parse(&report).ok()?,
        probe: &probe,
        lasting: &inferred_order.lasting,
    });
    Some((catalog.ok()?, report))
}

/// Whether a catalog was made with these options.
pub fn has_same_options(earlier: &Catalog, options: &SuiteOptions) -> bool {
    earlier.arguments
        == multibeam_model::secrets::redact_arguments(&options.identifying_args(earlier.seed))
}

/// Whether Kubernetes' suite, which `earlier` lists, is sure to apply the filters of `options` as a prediction does.
pub fn selects_as_in_go(earlier: &Catalog, options: &SuiteOptions) -> bool {
    let has_plain_labels = options.label_filter.as_ref().is_none_or(|filter| {
        let release = earlier.suite_version.as_deref().and_then(MinorRelease::parse);
        release >= Some(FULL_LABEL_FILTERS)
            && LabelFilter::parse(filter).is_ok_and(|filter| filter.regexps().next().is_none())
    });
    has_plain_labels && has_plain_patterns(options)
}

/// Whether the focus and the skip use only syntax that means the same in Go's regular expressions as in Rust's: no
/// classes, counts, or flags, and no escaped letters except `\s`.
fn has_plain_patterns(options: &SuiteOptions) -> bool {
    options.focus.iter().chain(&options.skip).all(|pattern| {
        let mut chars = pattern.chars().peekable();
        while let Some(c) = chars.next() {
            let is_common = match c {
                '\\' => chars.next().is_some_and(|next| r"s\.+*?()|[]{}^$-/: ".contains(next)),
                '[' | '{' => false,
                '(' => chars.next_if_eq(&'?').is_none() || chars.next() == Some(':'),
                // Go rejects `a**`.
                '*' | '+' | '?' => !matches!(chars.peek(), Some('*' | '+')),
                _ => true,
            };
            if !is_common {
                return false;
            }
        }
        true
    })
}

/// Marks the probe's specs as selected or not by the filters of `options`, as Ginkgo would. Returns
/// `None` if the selection cannot be predicted, or is empty.
fn reselect(probe: &mut ProbeOutcome, earlier: &Catalog, options: &SuiteOptions) -> Option<()> {
    let earlier_labels = &earlier.filters.label_filter;
    let has_own_label_filter = !earlier_labels.is_empty()
        && !earlier.arguments.contains(&format!("--ginkgo.label-filter={earlier_labels}"));
    if earlier.programmatic_focus || has_own_label_filter || !options.selects_by_names_and_labels()
    {
        return None;
    }
    let label_text = options.label_filter.as_deref().unwrap_or_default();
    let label_filter = LabelFilter::parse(label_text).ok()?;
    // Many specs have the same labels, and a filter compiles its regular expressions each time.
    let mut is_selected_by_labels = BTreeMap::new();
    let [focus, skip] =
        [&options.focus, &options.skip].map(|patterns| Regex::new(&patterns.join("|")));
    let focus = focus.ok()?;
    let skip = skip.ok()?;
    let mut stats = PreRunStats { specs_that_will_run: 0, ..earlier.pre_run_stats };
    for listed in probe.parallel.iter_mut().flatten().chain(&mut probe.serial) {
        let text = format!("{} {}", earlier.suite_description, listed.header.key().text);
        let is_skipped = !skip.as_str().is_empty() && skip.is_match(&text);
        let labels = [listed.header.labels(), probe.suite.header.suite_labels.clone()].concat();
        let has_labels = (*is_selected_by_labels
            .entry(labels)
            .or_insert_with_key(|labels| label_filter.matches(labels)))?;
        listed.selected = listed.header.state != SpecState::Pending
            && has_labels
            && focus.is_match(&text)
            && !is_skipped;
        priority::remove_inferred_priority(listed);
        stats.specs_that_will_run += u32::from(listed.selected);
    }
    // Go writes a list that was never set as `null`.
    let to_json_list =
        |patterns: &[String]| if patterns.is_empty() { Value::Null } else { patterns.into() };
    let config = [
        ("FocusStrings", to_json_list(&options.focus)),
        ("SkipStrings", to_json_list(&options.skip)),
        ("LabelFilter", label_text.into()),
    ];
    probe.suite = rewrite_suite_report(&probe.suite, config, stats)?;
    if earlier.ginkgo.exact.is_some_and(priority::has_unreported_priorities) {
        priority::infer_priorities(std::slice::from_mut(probe)).ok()?;
    }
    // Leave an empty selection to a real discovery, which can explain it to the user.
    (stats.specs_that_will_run > 0).then_some(())
}

/// Reconstructs the probe result from which a catalog was built.
fn reconstruct_probe(earlier: &Catalog, report: &Bytes) -> Option<ProbeOutcome> {
    let dry_run = DryRun::parse(report).ok()?;
    if dry_run.specs.len() != earlier.specs.len() {
        return None;
    }
    let to_listed_spec = |index: &SpecIndex| {
        let spec = &dry_run.specs[index.0 as usize];
        let selected = spec.selection() == Selection::Selected;
        ListedSpec { header: spec.header.clone(), raw: spec.raw.clone(), selected, questions: 0 }
    };
    let serial = (0..).map(SpecIndex).zip(&earlier.specs).filter(|(_, spec)| spec.is_serial());
    let reports: Vec<&RawValue> = serde_json::from_slice(report).ok()?;
    let suite = report.slice_ref(reports.first()?.get().as_bytes());
    Some(ProbeOutcome {
        parallel: earlier
            .groups
            .iter()
            .map(|group| group.iter().map(to_listed_spec).collect())
            .collect(),
        serial: serial.map(|(index, _)| to_listed_spec(&index)).collect(),
        suite: SuiteReport::parse("/suite-will-begin", suite).ok()?,
    })
}

/// Predicts the probe's result for another seed.
fn reshuffle(probe: &ProbeOutcome, seed: i64) -> Option<ProbeOutcome> {
    let order = ObservedOrder::from_probe(probe);
    let orders = [order];
    let guesses = guess_ordered_containers(&orders).ok()?;
    // Each guess is a possible set of Ordered containers, and gives a different order. So a prediction needs exactly
    // one guess.
    let [ordered] = &guesses[..] else { return None };
    let listed: Vec<&ListedSpec> = probe.specs().collect();
    let mut parallel = Vec::<Vec<ListedSpec>>::new();
    let mut serial = Vec::new();
    for (is_serial, specs) in orders[0].shuffled_groups(ordered, seed) {
        let specs = listed[specs].iter().map(|listed| (*listed).clone());
        if is_serial { serial.extend(specs) } else { parallel.push(specs.collect()) }
    }
    // The order was computed without the inferred priorities, so check that it agrees with them.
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

/// Copies the suite report without its spec reports, and with these settings and counts.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_patterns_are_known_to_select_as_in_go() {
        let selects_alike = |pattern: &str| {
            let skip = vec![pattern.to_owned()];
            has_plain_patterns(&SuiteOptions { skip, ..SuiteOptions::default() })
        };
        for pattern in [
            r"\[sig-node\] Pods.*\[Conformance\]$",
            r"(Secrets|ConfigMap)\sshould a+?",
            "^suite (?:a|b)$",
        ] {
            assert!(selects_alike(pattern), "{pattern}");
        }
        for pattern in ["[a&&b]", r"\Qa.b\E", r"\bDNS", "(?x)a b", "a{,3}", "a**", "a\\"] {
            assert!(!selects_alike(pattern), "{pattern}");
        }
    }
}

//! Finds the skips and the names that have no effect on a suite, before its first spec runs.

use std::collections::BTreeSet;

use multibeam_model::run::SuiteSpec;
use multibeam_model::spec_id::NameSource;
use multibeam_model::spec_text::lowercase_without_tags;
use multibeam_text::{HintedText, count};

use super::names::{describe_unknown_names, quote};
use super::{Catalog, MOVED_TAGS};
use crate::terms::{SpecPatternMatcher, is_pasted_name, split_alternatives, with_common_quoting};

impl Catalog {
    /// Warnings about the filters of `suite`, from which this catalog was made.
    pub fn filter_warnings(&self, suite: &SuiteSpec) -> Vec<HintedText> {
        let mut warnings = Vec::new();
        if suite.skip.is_empty() && suite.names.is_empty() {
            return warnings;
        }
        let list = self.spec_list();
        let skips: Vec<String> = suite.skip.iter().map(|skip| with_common_quoting(skip)).collect();
        let terms = skips.iter().flat_map(|skip| split_alternatives(skip));
        for term in terms.collect::<BTreeSet<_>>() {
            let Some(matcher) = SpecPatternMatcher::new(term, &self.suite_description) else {
                continue;
            };
            if let Some(problem) = self.missed_disruptive_specs(term) {
                warnings.push(problem);
            } else if !list.specs().iter().any(|spec| matcher.matches(spec.text())) {
                let text = format!("the skip `{term}` matches no spec");
                warnings.push(HintedText { text, hint: self.hint_for_unmatched(term) });
            }
        }

        let mut skipped = BTreeSet::new();
        let mut unknown = Vec::new();
        for name in &suite.names.skipped {
            let specs = list.resolve(name, NameSource::Tool);
            if specs.is_empty() {
                unknown.push(name.as_str());
            }
            skipped.extend(specs);
        }
        if !unknown.is_empty() {
            let text = describe_unknown_names(&list, &unknown);
            warnings.push(HintedText::without_hint(text).after("in the list of skips, "));
        }

        let is_left_out = |name: &&String| {
            let specs = list.resolve(name, NameSource::Tool);
            !specs.iter().any(|index| self.specs[*index].is_selected() || skipped.contains(index))
        };
        let left_out: Vec<&String> = suite.names.selected.iter().filter(is_left_out).collect();
        if let Some(first) = left_out.first() {
            warnings.push(HintedText::without_hint(format!(
                "other filters, or the suite itself, leave out {} of the list, such as {}",
                count(left_out.len(), "spec"),
                quote(first)
            )));
        }
        warnings
    }

    /// The problem, if one of the `skipped` names is that of a selected disruptive spec with other text around it.
    pub(super) fn missed_disruptive_name(&self, skipped: &[String]) -> Option<HintedText> {
        let disruptive = self.selected_disruptive_specs();
        if skipped.is_empty() || disruptive.is_empty() {
            return None;
        }
        let list = self.spec_list();
        let mut unknown =
            skipped.iter().filter(|name| list.resolve(name, NameSource::Tool).is_empty());
        let texts: Vec<String> = disruptive.into_iter().map(|spec| spec.match_text()).collect();
        let untagged: Vec<String> = texts.iter().map(|text| lowercase_without_tags(text)).collect();
        unknown.find_map(|name| {
            let line = lowercase_without_tags(name);
            let position =
                untagged.iter().position(|text| !text.is_empty() && line.contains(text))?;
            Some(HintedText::new(
                format!(
                    "the line {} of the list of skips does not leave out the [Disruptive] spec {}",
                    quote(name),
                    quote(&texts[position])
                ),
                "write only the name into the line; to run the spec, remove the line",
            ))
        })
    }

    fn hint_for_unmatched(&self, term: &str) -> Option<String> {
        if is_pasted_name(term) {
            Some("a skip is a regular expression; --skip-list takes a file with names".to_owned())
        } else if self.is_kubernetes() && term.contains(r"\[") {
            Some(format!("{MOVED_TAGS}; `multibeam list` shows the names"))
        } else {
            None
        }
    }
}

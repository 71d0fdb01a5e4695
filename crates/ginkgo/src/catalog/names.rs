//! Turns names of specs into the patterns with which Ginkgo selects them.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use multibeam_model::run::SpecNames;
use multibeam_model::spec_id::{NameSource, SpecList};
use multibeam_text::{HintedText, count, sanitize_line, shorten};

use super::Catalog;
use crate::argv::{SuiteOptions, distinguishing_patterns};

/// How many unknown names a message shows.
const MAX_SHOWN_NAMES: usize = 5;

/// How many similar names are shown for each of them.
const MAX_CLOSEST_NAMES: usize = 3;

/// How much of a name is shown, in characters.
const MAX_SHOWN_CHARS: usize = 400;

/// The options with which a suite runs what names select.
#[derive(Debug)]
pub struct NamedSelection {
    /// The options for the suite.
    pub options: SuiteOptions,
    /// The texts of the specs to run, if only named specs run.
    chosen: Option<BTreeSet<String>>,
    /// The texts of the specs to leave out.
    skipped: BTreeSet<String>,
}

impl NamedSelection {
    /// The options with which a suite is listed to look up `names`.
    pub fn listing_options(options: &SuiteOptions, names: &SpecNames) -> SuiteOptions {
        let mut options = options.clone();
        if names.selects_specs() && options.focus.is_empty() {
            // Without any filter, Kubernetes' suite leaves out its `[Feature:…]` specs.
            options.focus.push(".".to_owned());
        }
        options
    }

    /// Looks up `names` in a catalog that was listed with `options`. They narrow what it selects.
    ///
    /// # Errors
    /// The message for the user, if a name to run is unknown, or no spec is left.
    pub fn new(
        catalog: &Catalog,
        options: &SuiteOptions,
        names: &SpecNames,
    ) -> Result<Self, HintedText> {
        let list = catalog.spec_list();
        let text = |index: usize| list.specs()[index].text();
        let is_selected = |index: &usize| catalog.specs[*index].is_selected();
        let skipped = names.skipped.iter().flat_map(|name| list.resolve(name, NameSource::Tool));
        let skipped: BTreeSet<&str> = skipped.filter(is_selected).map(text).collect();
        let is_left = |index: &usize| is_selected(index) && !skipped.contains(text(*index));

        let mut named = Vec::new();
        let mut unknown = Vec::new();
        let parts = names.parts.iter().map(|name| (name, NameSource::User));
        for (name, source) in
            parts.chain(names.selected.iter().map(|name| (name, NameSource::Tool)))
        {
            let mut specs = list.resolve(name, source);
            if specs.is_empty() && source == NameSource::User {
                // It may be a whole name of another release.
                specs = list.resolve(name, NameSource::Tool);
            }
            if specs.is_empty() {
                unknown.push(name.as_str());
            } else if source == NameSource::User && !specs.iter().any(is_left) {
                return Err(HintedText::new(
                    format!(
                        "{} names only specs that are pending, or that other filters leave out",
                        quote(name)
                    ),
                    FILTERS_HINT,
                ));
            }
            named.extend(specs);
        }
        if !unknown.is_empty() {
            return Err(HintedText::new(
                describe_unknown_names(&list, &unknown),
                "`multibeam list` shows the names of specs",
            ));
        }
        if !names.selects_specs() {
            named.extend(0..catalog.specs.len());
        }
        let left: BTreeSet<&str> = named.into_iter().filter(is_left).map(text).collect();
        if left.is_empty() {
            return Err(HintedText::new(
                "the names and the other filters leave no spec to run",
                FILTERS_HINT,
            ));
        }

        let patterns = |chosen: &BTreeSet<&str>, others: &BTreeSet<&str>| {
            distinguishing_patterns(&catalog.suite_description, chosen, others)
                .map_err(|error| HintedText::of(&error))
        };
        let mut options = options.clone();
        if names.selects_specs() {
            let all: BTreeSet<&str> = (0..catalog.specs.len()).map(text).collect();
            options.focus = patterns(&left, &(&all - &left))?;
        } else if !skipped.is_empty() {
            // A suite may have skips of its own, which it adds only if it gets none.
            options.skip =
                catalog.filters.skip.iter().filter(|skip| !skip.is_empty()).cloned().collect();
            options.skip.extend(patterns(&skipped, &left)?);
        }
        let owned = |texts: BTreeSet<&str>| texts.into_iter().map(str::to_owned).collect();
        Ok(Self {
            options,
            chosen: names.selects_specs().then(|| owned(left)),
            skipped: owned(skipped),
        })
    }

    /// Checks that a catalog that was listed with [`Self::options`] selects what the names do.
    ///
    /// # Errors
    /// The message for the user.
    pub fn verify(&self, catalog: &Catalog) -> Result<(), HintedText> {
        let selected = catalog.specs.iter().filter(|spec| spec.is_selected());
        let selected: BTreeSet<String> = selected.map(|spec| spec.match_text()).collect();
        let wrong = match &self.chosen {
            Some(chosen) => chosen.symmetric_difference(&selected).next(),
            None => self.skipped.intersection(&selected).next(),
        };
        let Some(wrong) = wrong else { return Ok(()) };
        Err(HintedText::new(
            format!(
                "the suite does not select its specs as the names say, such as {}",
                quote(wrong)
            ),
            "its code must not change the focus or the skip, and its names must be the same at each start",
        ))
    }
}

const FILTERS_HINT: &str = "names narrow what the focus, the skips, and the label filter select";

/// Says that no spec has these names, with the closest ones on further lines.
pub(super) fn describe_unknown_names(list: &SpecList, names: &[&str]) -> String {
    let mut text = match names {
        [name] => format!("no spec is named {}", quote(name)),
        _ => format!("{} match no spec:", count(names.len(), "name")),
    };
    for name in names.iter().take(MAX_SHOWN_NAMES) {
        if names.len() > 1 {
            let _ = write!(text, "\n{}", quote(name));
        }
        for closest in list.closest_texts(name, MAX_CLOSEST_NAMES) {
            let _ = write!(text, "\n  close to: {}", sanitize_line(closest));
        }
    }
    if names.len() > MAX_SHOWN_NAMES {
        let _ = write!(text, "\nand {} more", names.len() - MAX_SHOWN_NAMES);
    }
    text
}

pub(super) fn quote(name: &str) -> String {
    format!("\"{}\"", sanitize_line(&shorten(name, MAX_SHOWN_CHARS)))
}

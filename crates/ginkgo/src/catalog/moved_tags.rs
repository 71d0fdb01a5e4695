//! Finds skips that were written for another order of tags. Up to v1.36, a tag of Kubernetes' suite follows the text of
//! its container, and `[Conformance]` comes last. Since v1.37, all of them follow the spec's text.

use std::collections::BTreeSet;

use multibeam_model::spec_text::tags;
use multibeam_text::release::MinorRelease;
use multibeam_text::{HintedText, count};

use super::{Catalog, Spec};
use crate::argv::quote_meta;
use crate::terms::{SpecPatternMatcher, split_alternatives, with_common_quoting};

/// Why a pattern with tags may match in one release of Kubernetes, and not in another.
pub const MOVED_TAGS: &str = "Kubernetes v1.37 has moved the tags in the names of specs";

/// How many tags of a spec are tried in all places.
const MAX_MOVED_TAGS: usize = 3;

impl Catalog {
    /// Whether the suite is not known to be older than the new order.
    pub(super) fn may_have_moved_tags(&self) -> bool {
        let release = self.suite_version.as_deref().and_then(MinorRelease::parse);
        release.is_none_or(|release| release >= MinorRelease::new(1, 37))
    }

    /// The problem, if `skip` would match selected disruptive specs with their tags in other places.
    pub(super) fn missed_disruptive_specs(&self, skip: &str) -> Option<HintedText> {
        if !self.is_kubernetes() {
            return None;
        }
        let disruptive = self.selected_disruptive_specs();
        let skip = with_common_quoting(skip);
        for term in split_alternatives(&skip) {
            let Some(matcher) = SpecPatternMatcher::new(term, &self.suite_description) else {
                continue;
            };
            let mut missed = 0;
            let mut patterns = BTreeSet::new();
            for spec in &disruptive {
                let text = spec.match_text();
                let moved = mentioned_tags(term, &text);
                if moved.is_empty() || matcher.matches(&text) {
                    continue;
                }
                // The other tags may have stood where they are now, or far away.
                let matches_without = |removed: &[String]| {
                    matches_in_some_order(&matcher, &mut pieces_without(spec, removed), &moved)
                };
                if matches_without(&moved) || matches_without(&movable_tags(&text)) {
                    missed += 1;
                    patterns.insert(self.pattern_for_order_of(&text, term, &moved));
                }
            }
            if missed > 0 {
                let patterns: Vec<String> = patterns.into_iter().collect();
                return Some(HintedText::new(
                    format!(
                        "the skip `{term}` does not leave out {}, because {MOVED_TAGS}",
                        count(missed, "selected [Disruptive] spec")
                    ),
                    format!(
                        "add --skip '{}'; to run such specs, remove the skip",
                        patterns.join("|").replace('\'', r"\x27")
                    ),
                ));
            }
        }
        None
    }

    /// Rewrites `term` so that it matches `text`, whose `moved` tags are elsewhere.
    fn pattern_for_order_of(&self, text: &str, term: &str, moved: &[String]) -> String {
        let spaces = [r"\s*", r"\s+", r"\s"].into_iter();
        let mut words = spaces
            .fold(term.trim_end_matches('$').to_owned(), |term, space| term.replace(space, " "));
        for tag in moved {
            let bare = tag.trim_matches(['[', ']']);
            words = words.replace(&quote_meta(tag), "").replace(&quote_meta(bare), "");
        }
        let words = words.split(".*").map(|part| part.trim().replace("  ", " "));
        let parts = words.chain(moved.iter().map(|tag| quote_meta(tag)));
        let pattern = parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(".*");
        let matcher = SpecPatternMatcher::new(&pattern, &self.suite_description);
        if matcher.is_some_and(|matcher| matcher.matches(text)) {
            pattern
        } else {
            quote_meta(text)
        }
    }
}

/// The tags of `text`, in their order and with brackets. Those of SIGs and of variants, such as `[Driver: nfs]`, have not
/// moved.
fn movable_tags(text: &str) -> Vec<String> {
    let mut movable = Vec::new();
    for tag in tags(text).filter(|tag| !tag.starts_with("sig-") && !tag.contains(": ")) {
        let bracketed = format!("[{tag}]");
        if !movable.contains(&bracketed) {
            movable.push(bracketed);
        }
    }
    movable
}

/// The movable tags of `text` whose names occur in `term`.
fn mentioned_tags(term: &str, text: &str) -> Vec<String> {
    let term = term.to_lowercase();
    let is_mentioned = |tag: &String| {
        let name = tag.trim_matches(['[', ']']).split(':').next().unwrap_or_default();
        term.contains(&name.to_lowercase())
    };
    movable_tags(text).into_iter().filter(is_mentioned).take(MAX_MOVED_TAGS).collect()
}

/// The parts of a spec's name between which a tag may stand, without the `removed` tags.
fn pieces_without(spec: &Spec, removed: &[String]) -> Vec<String> {
    let mut pieces = Vec::new();
    for text in spec.containers.iter().chain([&spec.leaf]) {
        let text = removed.iter().fold(text.clone(), |text, tag| text.replace(tag, ""));
        let parts = text.replace(" [", "\n[").replace("] ", "]\n");
        pieces.extend(
            parts.lines().map(str::trim).filter(|part| !part.is_empty()).map(str::to_owned),
        );
    }
    pieces
}

fn matches_in_some_order(
    matcher: &SpecPatternMatcher<'_>,
    pieces: &mut Vec<String>,
    tags: &[String],
) -> bool {
    let Some((tag, others)) = tags.split_first() else { return matcher.matches(&pieces.join(" ")) };
    (1..=pieces.len()).any(|position| {
        pieces.insert(position, tag.clone());
        let matches = matches_in_some_order(matcher, pieces, others);
        pieces.remove(position);
        matches
    })
}

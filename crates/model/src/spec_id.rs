//! Identifies specs, and resolves names from users or tools to the specs of a suite.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

use crate::same_tests::{newest_test_names, without_changing_tags};
use crate::spec_text::{
    TestKey, collapse_white_space, lowercase_without_tags, matches_query, without_ginkgo_suffixes,
};

/// Markers that Ginkgo adds to a spec's name in logs and JUnit files: its state, and the node that failed.
const GINKGO_MARKERS: [&str; 17] = [
    "•",
    "[FAIL]",
    "[FAILED]",
    "[PANICKED!]",
    "[TIMEDOUT]",
    "[INTERRUPTED]",
    "[ABORTED]",
    "[It]",
    "[BeforeEach]",
    "[JustBeforeEach]",
    "[AfterEach]",
    "[JustAfterEach]",
    "[BeforeAll]",
    "[AfterAll]",
    "[DeferCleanup (Each)]",
    "[DeferCleanup (All)]",
    "[ReportAfterEach]",
];

/// Identifies a spec by text and labels, which are stable across processes and changes of line numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SpecId {
    text: String,
    /// Outermost first.
    labels: Vec<String>,
}

/// Where a spec name comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameSource {
    /// A user, who may give only part of the name.
    User,
    /// A tool, whose names are complete, but may come from another release and may lack the labels.
    Tool,
}

/// The specs of a suite, indexed in insertion order.
#[derive(Debug, Default)]
pub struct SpecList {
    specs: Vec<SpecId>,
    /// The text of each spec, with white space collapsed.
    texts: Vec<String>,
    /// For each spec of an Ordered container, the position of the container's first spec.
    containers: BTreeMap<usize, usize>,
    by_text: OnceLock<Index<String>>,
    by_key: OnceLock<Index<TestKey>>,
    by_lasting_text: OnceLock<Index<String>>,
}

/// The positions of the specs with each key.
type Index<K> = BTreeMap<K, Vec<usize>>;

impl SpecId {
    /// Creates an id from the text that Ginkgo's filters match, and the spec's labels.
    pub fn new(text: impl Into<String>, labels: &[String]) -> Self {
        Self { text: text.into(), labels: labels.to_vec() }
    }

    /// The text that Ginkgo's filters match.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The labels of the spec and its containers, outermost first.
    pub fn labels(&self) -> &[String] {
        &self.labels
    }

    /// Whether Ginkgo prints `suffix` after the spec's text: the labels, then any version constraints.
    fn matches_suffix(&self, suffix: &str) -> bool {
        let labels = format!(" [{}]", self.labels.join(", "));
        let suffix =
            if self.labels.is_empty() { Some(suffix) } else { suffix.strip_prefix(&labels) };
        suffix.is_some_and(|suffix| without_ginkgo_suffixes(suffix).is_empty())
    }
}

impl FromIterator<SpecId> for SpecList {
    fn from_iter<I: IntoIterator<Item = SpecId>>(specs: I) -> Self {
        let specs: Vec<SpecId> = specs.into_iter().collect();
        let texts = specs.iter().map(|spec| collapse_white_space(&spec.text)).collect();
        Self { specs, texts, ..Self::default() }
    }
}

impl<'a> FromIterator<&'a str> for SpecList {
    fn from_iter<I: IntoIterator<Item = &'a str>>(texts: I) -> Self {
        texts.into_iter().map(|text| SpecId::new(text, &[])).collect()
    }
}

impl SpecList {
    /// All specs.
    pub fn specs(&self) -> &[SpecId] {
        &self.specs
    }

    /// Records that the specs at these positions are an Ordered container.
    pub fn add_container(&mut self, members: &[usize]) {
        self.containers.extend(members.iter().map(|member| (*member, members[0])));
    }

    /// The given specs, plus all specs that must run with them: specs with identical text, which Ginkgo's filters
    /// cannot tell apart, and the other specs of the same Ordered container.
    pub fn with_inseparable_specs(
        &self,
        specs: impl IntoIterator<Item = usize>,
    ) -> BTreeSet<usize> {
        let mut selected: BTreeSet<usize> = specs.into_iter().collect();
        loop {
            let texts: BTreeSet<_> =
                selected.iter().map(|index| &self.specs[*index].text).collect();
            let containers: BTreeSet<_> =
                selected.iter().filter_map(|index| self.containers.get(index)).collect();
            let expanded = self.positions(|index| {
                texts.contains(&self.specs[index].text)
                    || self
                        .containers
                        .get(&index)
                        .is_some_and(|container| containers.contains(container))
            });
            if expanded.len() == selected.len() {
                return selected;
            }
            selected.extend(expanded);
        }
    }

    /// The positions of the specs that a name refers to. Tries an exact match, then a match with reordered tags, and
    /// finally a partial match (for users) or a match across releases (for tools). The first step that finds any spec
    /// decides.
    pub fn resolve(&self, query: &str, source: NameSource) -> Vec<usize> {
        let name = collapse_white_space(query);
        let without_markers = collapse_white_space(
            &GINKGO_MARKERS.iter().fold(name.clone(), |name, marker| name.replace(marker, " ")),
        );
        let without_markers = if without_markers.is_empty() { &name } else { &without_markers };
        let matches =
            self.match_exact(&name, source).or_else(|| self.match_exact(without_markers, source));
        let matches = matches.or_else(|| self.match_reordered_tags(without_markers)).or_else(
            || match source {
                NameSource::User => self.match_partial(without_markers),
                NameSource::Tool => self.match_other_release(without_markers),
            },
        );
        matches.unwrap_or_default()
    }

    /// The specs that a name from a user refers to.
    pub fn find_by_name(&self, query: &str) -> BTreeSet<SpecId> {
        self.resolve(query, NameSource::User)
            .into_iter()
            .map(|index| self.specs[index].clone())
            .collect()
    }

    /// Up to `count` texts that are like `name`, the closest first.
    pub fn closest_texts(&self, name: &str, count: usize) -> Vec<&str> {
        let name = trigrams(name);
        let mut scored = Vec::new();
        for text in self.texts.iter().collect::<BTreeSet<_>>() {
            let other = trigrams(text);
            let shared = name.iter().filter(|trigram| other.binary_search(trigram).is_ok()).count();
            // A part of a name is close to a long text that has it, so the length of the text only breaks ties.
            if shared > 0 && (shared * 2 >= name.len() || shared == other.len()) {
                scored.push((name.len() - shared, other.len(), text.as_str()));
            }
        }
        scored.sort_unstable();
        scored.into_iter().take(count).map(|(.., text)| text).collect()
    }

    fn match_exact(&self, name: &str, source: NameSource) -> Option<Vec<usize>> {
        let by_text = self.by_text.get_or_init(|| self.index_by(str::to_owned));
        let with_text: BTreeSet<usize> = by_text.get(name).into_iter().flatten().copied().collect();
        let mut with_labels: BTreeSet<usize> = BTreeSet::new();
        let text_ends = name.match_indices(" [").map(|(end, _)| end).chain([name.len()]);
        for (text, suffix) in text_ends.map(|end| name.split_at(end)) {
            let specs = by_text.get(text).into_iter().flatten();
            with_labels.extend(specs.filter(|index| self.specs[**index].matches_suffix(suffix)));
        }

        let matches = match source {
            NameSource::Tool => &with_text | &with_labels,
            NameSource::User => [&with_text & &with_labels, with_text, with_labels]
                .into_iter()
                .find(|matches| !matches.is_empty())?,
        };
        (!matches.is_empty()).then(|| matches.into_iter().collect())
    }

    fn match_reordered_tags(&self, name: &str) -> Option<Vec<usize>> {
        self.by_key.get_or_init(|| self.index_by(TestKey::of)).get(&TestKey::of(name)).cloned()
    }

    /// Matches specs whose text contains `part`.
    fn match_partial(&self, part: &str) -> Option<Vec<usize>> {
        let untagged = lowercase_without_tags(part);
        if untagged.is_empty() {
            return self.non_empty_positions(|index| matches_query(part, &self.texts[index]));
        }
        // A query that ends in a tag and matches the start of a spec is probably the full name of a spec that no longer
        // exists. For example, `keeps an item [Conformance]` must not match `keeps an item for ever [Conformance]`.
        let extends_full_name = |text: &str| {
            part.ends_with(']')
                && lowercase_without_tags(text)
                    .strip_prefix(&untagged)
                    .is_some_and(|rest| !rest.is_empty())
        };
        self.non_empty_positions(|index| self.texts[index].contains(part)).or_else(|| {
            self.non_empty_positions(|index| {
                matches_query(part, &self.texts[index]) && !extends_full_name(&self.texts[index])
            })
        })
    }

    fn match_other_release(&self, name: &str) -> Option<Vec<usize>> {
        let by_lasting_text =
            self.by_lasting_text.get_or_init(|| self.index_by(without_changing_tags));
        let mut candidates = by_lasting_text.get(&without_changing_tags(name))?.clone();
        let texts = candidates.iter().map(|index| self.texts[*index].as_str()).collect();
        let newest = newest_test_names([vec![name], texts])[name];
        candidates.retain(|index| self.texts[*index] == newest);
        (!candidates.is_empty()).then_some(candidates)
    }

    fn index_by<K: Ord>(&self, key: fn(&str) -> K) -> Index<K> {
        let mut index = Index::new();
        for (position, text) in self.texts.iter().enumerate() {
            index.entry(key(text)).or_default().push(position);
        }
        index
    }

    fn non_empty_positions(&self, predicate: impl Fn(usize) -> bool) -> Option<Vec<usize>> {
        Some(self.positions(predicate)).filter(|matches| !matches.is_empty())
    }

    fn positions(&self, predicate: impl Fn(usize) -> bool) -> Vec<usize> {
        (0..self.specs.len()).filter(|index| predicate(*index)).collect()
    }
}

/// The distinct runs of three bytes in a text without its tags, sorted.
fn trigrams(text: &str) -> Vec<[u8; 3]> {
    let mut trigrams: Vec<[u8; 3]> =
        lowercase_without_tags(text).as_bytes().array_windows().copied().collect();
    trigrams.sort_unstable();
    trigrams.dedup();
    trigrams
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list() -> SpecList {
        let spec = |(text, labels): (&str, &str)| {
            SpecId::new(text, &labels.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
        };
        let specs = [
            ("[sig-a] keeps an item [Conformance]", ""),
            ("[sig-a] keeps an item for ever [Conformance]", ""),
            ("a disk mounts [ext4]", "storage 2nd"),
            ("sends", ""),
            ("sends", "post"),
        ];
        specs.into_iter().map(spec).collect()
    }

    #[test]
    fn a_name_resolves_to_its_closest_match() {
        for (query, by_person, by_tool) in [
            ("[sig-a] keeps an item [Conformance]", &[0_usize][..], &[0_usize][..]),
            ("[Conformance] [sig-a]  keeps an item", &[0], &[0]),
            ("an item [Conformance]", &[0], &[]),
            ("an item", &[0, 1], &[]),
            ("[sig-a] keeps [Conformance]", &[], &[]),
            ("[It] a disk mounts [ext4] [storage, 2nd] [>= 1.2.0]", &[2], &[2]),
            ("[FAIL] a disk [BeforeEach] mounts [ext4] [storage, 2nd]", &[2], &[2]),
            ("sends", &[3], &[3, 4]),
            ("sends [post]", &[4], &[4]),
            ("[It]", &[], &[]),
        ] {
            assert_eq!(list().resolve(query, NameSource::User), by_person, "{query}");
            assert_eq!(list().resolve(query, NameSource::Tool), by_tool, "{query}");
        }
    }

    #[test]
    fn a_spec_pulls_in_specs_with_the_same_text_and_their_containers() {
        let mut list = list();
        list.add_container(&[2, 3]);
        assert_eq!(list.with_inseparable_specs([4]), [2, 3, 4].into());
        assert_eq!(list.with_inseparable_specs([0]), [0].into());
    }
}

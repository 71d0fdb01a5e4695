//! Finds and redacts known secrets in text, even if they are escaped or encoded.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use aho_corasick::{AhoCorasick, AhoCorasickKind};

use super::REDACTED;
use super::escapes::{ESCAPES, UnescapedText};
use super::forms::{could_occur_by_chance, encoded_forms, secret_parts};
use crate::run::SuiteSpec;

/// The minimum length of a secret that is searched for in texts: shorter ones would be found by chance.
const MIN_SECRET_LEN: usize = 8;

/// The minimum length of a value that a suite explicitly declares as a secret.
const MIN_DECLARED_SECRET_LEN: usize = 4;

/// How many nested layers of escapes are decoded, as for a URL in JSON in a quoted string.
const MAX_ESCAPE_DEPTH: u8 = 3;

/// Redacts a suite's secrets from its output.
#[derive(Clone, Default)]
pub struct Redactor {
    secrets: Vec<String>,
    patterns: Option<Arc<Patterns>>,
}

/// The search patterns for a set of secrets: each secret and each of its parts, such as the password in a URL, in every
/// supported encoding.
struct Patterns {
    automaton: AhoCorasick,
    /// For each pattern, whether it is an ordinary word, number, date, or path. [`RedactionContext::Name`] ignores such
    /// patterns.
    is_ordinary: Vec<bool>,
}

/// The kind of text that is searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RedactionContext {
    /// Free text. Every secret is found.
    Text,
    /// A key, name, state, or timestamp. A match on an ordinary word, a date, or a path is ignored as a coincidence.
    Name,
}

// === impl Redactor ===

impl Redactor {
    /// A redactor for the secrets of this suite.
    #[must_use]
    pub fn of(suite: &SuiteSpec) -> Self {
        let mut secrets = Vec::new();
        suite.clone().replace_secrets(|_, value| {
            secrets.push(value.to_owned());
            String::new()
        });
        Self::of_values(secrets)
    }

    /// A redactor for the secrets in the arguments of a suite.
    #[doc(hidden)]
    #[must_use]
    pub fn from_arguments(args: &[String]) -> Self {
        let mut secrets = Vec::new();
        super::replace_secrets_in_arguments(&mut args.to_vec(), &mut |_, value: &str| {
            secrets.push(value.to_owned());
            String::new()
        });
        Self::of_values(secrets)
    }

    /// A redactor for these secrets.
    #[must_use]
    pub fn of_values(secrets: Vec<String>) -> Self {
        Self::with_min_len(secrets, MIN_SECRET_LEN)
    }

    pub(super) fn with_min_len(mut secrets: Vec<String>, min_len: usize) -> Self {
        secrets.retain(|secret| secret.len() >= min_len);
        secrets.sort_by_key(|secret| Reverse(secret.len()));
        let patterns = Patterns::new(all_forms(&secrets, min_len));
        Self { secrets, patterns }
    }

    /// This redactor without the secrets for which `is_public` returns true.
    #[must_use]
    pub fn except(mut self, is_public: impl Fn(&str) -> bool) -> Self {
        self.secrets.retain(|secret| !is_public(secret));
        Self::of_values(self.secrets)
    }

    /// This redactor with more secrets.
    #[doc(hidden)]
    #[must_use]
    pub fn with_secrets(&self, more: &[String]) -> Self {
        Self::of_values([&self.secrets, more].concat())
    }

    /// This redactor with additional values that were explicitly declared as secrets. A lower minimum length applies to
    /// these values.
    #[doc(hidden)]
    #[must_use]
    pub fn with_declared_secrets(&self, declared: &[String]) -> Self {
        let mut secrets = [&self.secrets, declared].concat();
        secrets
            .retain(|secret| secret.len() >= MIN_DECLARED_SECRET_LEN && !REDACTED.contains(secret));
        let mut search_patterns = all_forms(&secrets, MIN_SECRET_LEN);
        let short = secrets.iter().filter(|secret| secret.len() < MIN_SECRET_LEN);
        search_patterns.extend(short.map(|secret| (secret.clone(), true)));
        Self { secrets, patterns: Patterns::new(search_patterns) }
    }

    /// The secrets that the redactor looks for.
    #[must_use]
    pub fn secrets(&self) -> &[String] {
        &self.secrets
    }

    /// The text with each secret replaced by [`REDACTED`].
    #[must_use]
    pub fn redact<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let (mut out, mut copied) = (String::new(), 0);
        for secret in self.find(text.as_bytes(), RedactionContext::Text) {
            out.extend([&text[copied..secret.start], REDACTED]);
            copied = secret.end;
        }
        if copied == 0 { Cow::Borrowed(text) } else { Cow::Owned(out + &text[copied..]) }
    }

    /// The ranges of the secrets, sorted and without overlaps. In UTF-8 text they fall on character boundaries.
    #[doc(hidden)]
    #[must_use]
    pub fn find(&self, text: &[u8], context: RedactionContext) -> Vec<Range<usize>> {
        let Some(patterns) = &self.patterns else { return Vec::new() };
        let mut ranges = Vec::new();
        patterns.search(text, context, MAX_ESCAPE_DEPTH, &mut |secret| {
            push_or_merge(&mut ranges, secret)
        });
        ranges.sort_by_key(|secret| secret.start);
        let mut merged = Vec::new();
        ranges.into_iter().for_each(|secret| push_or_merge(&mut merged, secret));
        merged
    }

    /// The length of the longest search pattern. A match in escaped text can be longer.
    #[doc(hidden)]
    #[must_use]
    pub fn max_pattern_len(&self) -> usize {
        self.patterns.as_ref().map_or(0, |patterns| patterns.automaton.max_pattern_len())
    }
}

impl std::fmt::Debug for Redactor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Redactor({} secrets)", self.secrets.len())
    }
}

/// Builds the search patterns for the secrets. Each pattern maps to its [`Patterns::is_ordinary`] flag.
fn all_forms(secrets: &[String], min_len: usize) -> BTreeMap<String, bool> {
    let mut patterns = BTreeMap::new();
    let parts = secrets.iter().flat_map(|secret| secret_parts(secret));
    for part in parts.filter(|part| part.len() >= min_len && !REDACTED.contains(part)) {
        for form in encoded_forms(&part) {
            patterns.entry(form).or_insert(false);
        }
        patterns.insert(part.clone(), could_occur_by_chance(&part));
    }
    patterns
}

/// Adds a range, or extends the last one if they overlap.
fn push_or_merge(ranges: &mut Vec<Range<usize>>, new: Range<usize>) {
    match ranges.last_mut().filter(|last| new.start < last.end && last.start < new.end) {
        Some(last) => *last = last.start.min(new.start)..last.end.max(new.end),
        None => ranges.push(new),
    }
}

// === impl Patterns ===

impl Patterns {
    fn new(patterns: BTreeMap<String, bool>) -> Option<Arc<Self>> {
        (!patterns.is_empty()).then(|| {
            // A DFA would be faster, but would take megabytes for a single private key.
            let kind = Some(AhoCorasickKind::ContiguousNFA);
            let automaton = AhoCorasick::builder().kind(kind).build(patterns.keys());
            let automaton = automaton.expect("secrets are far smaller than the automaton's limit");
            Arc::new(Self { automaton, is_ordinary: patterns.into_values().collect() })
        })
    }

    /// Calls `on_match` with the range of each secret, including escaped ones. Programs differ in which characters they
    /// escape, so this unescapes the text instead of searching for every escaped form.
    fn search(
        &self,
        text: &[u8],
        context: RedactionContext,
        depth_left: u8,
        on_match: &mut dyn FnMut(Range<usize>),
    ) {
        self.search_plain(text, context, on_match);
        if let Some(joined) = UnescapedText::from_wrapped_base64(text) {
            self.search_plain(&joined.text, context, &mut |secret| {
                on_match(joined.original_range(secret))
            });
        }
        let Some(next_depth) = depth_left.checked_sub(1) else { return };
        let mut start = 0;
        for line in text.split_inclusive(|byte| *byte == b'\n') {
            for decoded in ESCAPES.iter().filter_map(|escape| UnescapedText::new(line, escape)) {
                self.search(&decoded.text, context, next_depth, &mut |secret| {
                    let secret = decoded.original_range(secret);
                    on_match(start + secret.start..start + secret.end);
                });
            }
            start += line.len();
        }
    }

    fn search_plain(
        &self,
        text: &[u8],
        context: RedactionContext,
        on_match: &mut dyn FnMut(Range<usize>),
    ) {
        for hit in self.automaton.find_overlapping_iter(text) {
            if context == RedactionContext::Text || !self.is_ordinary[hit.pattern().as_usize()] {
                on_match(hit.range());
            }
        }
    }
}

#[cfg(test)]
mod tests;

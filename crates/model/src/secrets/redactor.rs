//! Finds and redacts known secrets in text, even if they are escaped or encoded.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use aho_corasick::{AhoCorasick, AhoCorasickKind};

use super::attribution::RedactedVariables;
use super::escapes::{ESCAPES, UnescapedText};
use super::forms::{could_occur_by_chance, encoded_forms, secret_parts};
use super::{InheritedSecrets, REDACTED, names_a_secret};
use crate::run::SuiteSpec;

/// The minimum length of a secret that is searched for: shorter ones cannot be told from other text.
const MIN_SECRET_LEN: usize = 4;

/// The length from which random bytes are not expected to contain a pattern by chance.
const MIN_UNIQUE_LEN: usize = 6;

/// The length from which a word or a number is not expected within another, and an encoded form not within a text.
const MIN_EMBEDDED_LEN: usize = 8;

/// How many nested layers of escapes are decoded, as for a URL in JSON in a quoted string.
const MAX_ESCAPE_DEPTH: u8 = 3;

/// Redacts a suite's secrets from its output.
#[derive(Clone, Default)]
pub struct Redactor {
    secrets: Vec<String>,
    patterns: Option<Arc<Patterns>>,
    /// Shared with clones, and with the redactors that are derived from this one.
    inherited: Option<Arc<RedactedVariables>>,
}

/// The search patterns for a set of secrets: each secret and each of its parts, such as the password in a URL, in every
/// supported encoding.
struct Patterns {
    automaton: AhoCorasick,
    kinds: Vec<PatternKind>,
}

/// Where a match of a pattern counts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PatternKind {
    /// Everywhere.
    Unique,
    /// In free text. It is a word, a number, a date, or a path, or very short.
    Ordinary,
    /// In free text, unless it is part of a longer word or number.
    ShortWord,
}

/// The kind of text that is searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RedactionContext {
    /// Free text. Every secret is found.
    Text,
    /// A key, name, state, or timestamp. A match on an ordinary word, a date, or a path is ignored as a coincidence.
    Name,
}

impl Redactor {
    /// A redactor for the secrets of this suite.
    pub fn of(suite: &SuiteSpec) -> Self {
        let mut secrets = Vec::new();
        suite.clone().replace_secrets(|name, value| collect_setting(&mut secrets, name, value));
        Self::of_values(secrets)
    }

    /// A redactor for the secrets in the arguments of a program.
    pub fn from_arguments(args: &[String]) -> Self {
        let mut secrets = Vec::new();
        super::replace_secrets_in_arguments(&mut args.to_vec(), &mut |name: &str, value: &str| {
            collect_setting(&mut secrets, name, value)
        });
        Self::of_values(secrets)
    }

    /// A redactor for the secrets of an environment. It notes the [variables that it finds](Self::redacted_variables).
    pub fn of_inherited(secrets: &InheritedSecrets) -> Self {
        let inherited = Some(Arc::new(RedactedVariables::new(secrets)));
        Self { inherited, ..Self::of_values(secrets.all()) }
    }

    /// A redactor for these secrets.
    pub fn of_values(mut secrets: Vec<String>) -> Self {
        secrets.retain(|secret| secret.len() >= MIN_SECRET_LEN);
        Self { patterns: Patterns::new(all_forms(&secrets)), secrets, inherited: None }
    }

    /// This redactor without the short words for which `is_public` returns true. A password such as `test` is in the
    /// names of specs anyway, and redacting it would garble every line.
    #[must_use]
    pub fn except_words(mut self, is_public: impl Fn(&str) -> bool) -> Self {
        self.secrets.retain(|secret| !(is_short_word(secret) && is_public(secret)));
        Self { inherited: self.inherited, ..Self::of_values(self.secrets) }
    }

    /// This redactor with more secrets.
    pub fn with_secrets(&self, more: &[String]) -> Self {
        Self {
            inherited: self.inherited.clone(),
            ..Self::of_values([&self.secrets, more].concat())
        }
    }

    /// The inherited variables whose secrets have been found in free text so far.
    pub fn redacted_variables(&self) -> BTreeSet<String> {
        self.inherited.as_ref().map(|variables| variables.names()).unwrap_or_default()
    }

    /// The secrets that the redactor looks for.
    pub fn secrets(&self) -> &[String] {
        &self.secrets
    }

    /// The text with each secret replaced by [`REDACTED`].
    pub fn redact<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let mut out = String::new();
        let mut copied = 0;
        for secret in self.find(text.as_bytes(), RedactionContext::Text) {
            out.extend([&text[copied..secret.start], REDACTED]);
            copied = secret.end;
        }
        if copied == 0 { Cow::Borrowed(text) } else { Cow::Owned(out + &text[copied..]) }
    }

    /// The ranges of the secrets, sorted and without overlaps. In UTF-8 text they fall on character boundaries.
    pub fn find(&self, text: &[u8], context: RedactionContext) -> Vec<Range<usize>> {
        let Some(patterns) = &self.patterns else { return Vec::new() };
        let mut ranges = Vec::new();
        patterns.search(text, context, MAX_ESCAPE_DEPTH, &mut |secret| {
            push_or_merge(&mut ranges, secret)
        });
        ranges.sort_by_key(|secret| secret.start);
        let mut merged = Vec::new();
        ranges.into_iter().for_each(|secret| push_or_merge(&mut merged, secret));
        if let Some(variables) = &self.inherited
            && context == RedactionContext::Text
            && !merged.is_empty()
        {
            variables.note(&merged.iter().map(|secret| &text[secret.clone()]).collect());
        }
        merged
    }

    /// The length of the longest search pattern. A match in escaped text can be longer.
    pub fn max_pattern_len(&self) -> usize {
        self.patterns.as_ref().map_or(0, |patterns| patterns.automaton.max_pattern_len())
    }
}

impl std::fmt::Debug for Redactor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Redactor({} secrets)", self.secrets.len())
    }
}

/// Adds the value of a flag or variable that looks like a secret, unless it is a setting such as `AUTH=basic`.
fn collect_setting(secrets: &mut Vec<String>, name: &str, value: &str) -> String {
    if !is_short_word(value) || names_a_secret(name) {
        secrets.push(value.to_owned());
    }
    String::new()
}

fn is_short_word(text: &str) -> bool {
    text.len() < MIN_EMBEDDED_LEN && could_occur_by_chance(text)
}

/// Builds the search patterns for the secrets.
fn all_forms(secrets: &[String]) -> BTreeMap<String, PatternKind> {
    let mut patterns = BTreeMap::new();
    let parts = secrets.iter().flat_map(|secret| {
        // A short line or word of a longer secret is rarely what is secret about it.
        let is_filler =
            |part: &str| is_short_word(part) || part.len() < MIN_EMBEDDED_LEN && part.contains(' ');
        secret_parts(secret)
            .into_iter()
            .filter(move |part| part == secret.trim() || !is_filler(part))
    });
    for part in parts.filter(|part| part.len() >= MIN_SECRET_LEN && !REDACTED.contains(part)) {
        for form in encoded_forms(&part).into_iter().filter(|form| form.len() >= MIN_EMBEDDED_LEN) {
            patterns.entry(form).or_insert(PatternKind::Unique);
        }
        let kind = if is_short_word(&part) {
            PatternKind::ShortWord
        } else if part.len() < MIN_UNIQUE_LEN || could_occur_by_chance(&part) {
            PatternKind::Ordinary
        } else {
            PatternKind::Unique
        };
        patterns.insert(part, kind);
    }
    patterns
}

/// Whether the letters or digits at the ends of `range` do not continue beyond it.
fn is_whole_word(text: &[u8], Range { start, end }: Range<usize>) -> bool {
    let continues = |edge: u8, next: Option<&u8>| {
        next.is_some_and(|next| {
            edge.is_ascii_alphabetic() && (next.is_ascii_alphabetic() || *next == b'_')
                || edge.is_ascii_digit() && next.is_ascii_digit()
        })
    };
    let follows_colour_code = matches!(text[..start], [.., b'0'..=b'9' | b'[', b'm']);
    (follows_colour_code || !continues(text[start], text[..start].last()))
        && !continues(text[end - 1], text.get(end))
}

/// Adds a range, or extends the last one if they overlap.
fn push_or_merge(ranges: &mut Vec<Range<usize>>, new: Range<usize>) {
    match ranges.last_mut().filter(|last| new.start < last.end && last.start < new.end) {
        Some(last) => *last = last.start.min(new.start)..last.end.max(new.end),
        None => ranges.push(new),
    }
}

impl Patterns {
    fn new(patterns: BTreeMap<String, PatternKind>) -> Option<Arc<Self>> {
        (!patterns.is_empty()).then(|| {
            // A DFA would be faster, but would take megabytes for a single private key.
            let kind = Some(AhoCorasickKind::ContiguousNFA);
            let automaton = AhoCorasick::builder().kind(kind).build(patterns.keys());
            let automaton = automaton.expect("secrets are far smaller than the automaton's limit");
            Arc::new(Self { automaton, kinds: patterns.into_values().collect() })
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
            let is_text = context == RedactionContext::Text;
            let counts = match self.kinds[hit.pattern().as_usize()] {
                PatternKind::Unique => true,
                PatternKind::Ordinary => is_text,
                PatternKind::ShortWord => is_text && is_whole_word(text, hit.range()),
            };
            if counts {
                on_match(hit.range());
            }
        }
    }
}

#[cfg(test)]
mod tests;

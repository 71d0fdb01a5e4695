//! Parses the notes file, in which users list known failures and fixed tests.
//!
//! ```text
//! # kubernetes/kubernetes#1234: waits for a new kernel
//! known kube-proxy=ipvs [sig-network] Services should serve
//! fixed 2026-12-20 [sig-apps] Job should run
//! ```
//!
//! The lines are not YAML, because almost every name of a test would have to be quoted there.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;
use jiff::tz::TimeZone;
use multibeam_model::spec_id::{NameSource, SpecList};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_text::Hinted;

use crate::results::{Results, TextId};

/// A day in nanoseconds.
const NANOS_PER_DAY: i64 = 86_400_000_000_000;

/// Why notes cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Hinted)]
pub enum NotesError {
    /// A line starts with an unknown keyword.
    #[message("line {line}: expected `known TEST` or `fixed DATE TEST`, got {found:?}")]
    #[hint("comments start with #")]
    Word {
        /// The 1-based line number.
        line: usize,
        /// The first word of the line.
        found: String,
    },
    /// A date cannot be read.
    #[message("line {line}: expected a date such as 2026-12-31, got {found:?}")]
    Date {
        /// The 1-based line number.
        line: usize,
        /// The text where a date was expected.
        found: String,
    },
    /// The date of a `fixed` entry is after tomorrow. Results before that date are ignored, so it would hide all
    /// failures until then.
    #[message("line {line}: expected a date that is not after tomorrow, got {found}")]
    #[hint("until a test is fixed, list it as `known`")]
    Future {
        /// The 1-based line number.
        line: usize,
        /// The date.
        found: String,
    },
    /// A line names no test, and would therefore match all tests.
    #[message("line {line}: expected the name of a test, or a part of it")]
    Test {
        /// The 1-based line number.
        line: usize,
    },
}

/// The known failures and fixed tests in a notes file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KnownFailureNotes {
    known_failures: Vec<Note>,
    /// The `fixed` notes, each with the time of the fix in nanoseconds since 1970. Earlier results of the test are
    /// ignored.
    fixed: Vec<(i64, Note)>,
}

/// One entry of a notes file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The comment above the entry; may be empty.
    pub reason: String,
    /// Labels that a target must have. The key `target` matches the target's name.
    labels: Vec<(String, String)>,
    /// Set if the note comes from the copy of the notes file that a run stored with a target's results. It then applies
    /// only to that target.
    only_for_target: Option<String>,
    /// A part of the tests' names.
    text: String,
    /// The 1-based line number.
    line: usize,
}

impl KnownFailureNotes {
    /// Reads notes, one in each line. The comment right above a note is its reason. `now` is in nanoseconds
    /// since 1970.
    ///
    /// # Errors
    /// When a line is neither a note nor a comment, or has a date after tomorrow.
    pub fn read(text: &str, now: i64) -> Result<Self, NotesError> {
        let mut notes = Self::default();
        let mut reason = String::new();
        let text = text.replace("\r\n", "\n");
        for (line, content) in (1..).zip(text.split(['\n', '\r']).map(str::trim)) {
            if let Some(comment) = content.strip_prefix('#') {
                let separator = if reason.is_empty() { "" } else { " " };
                reason = format!("{reason}{separator}{}", comment.trim());
                continue;
            }
            let reason = std::mem::take(&mut reason);
            let (word, rest) = split_first_word(content);
            match word.to_ascii_lowercase().as_str() {
                "" => {}
                "known" => notes.known_failures.push(Note::read(rest, reason, line)?),
                "fixed" | "mended" => {
                    let (date, rest) = split_first_word(rest);
                    let since = midnight(date)
                        .ok_or_else(|| NotesError::Date { line, found: date.to_owned() })?;
                    // In the author's time zone, it may already be tomorrow.
                    if since > now.saturating_add(NANOS_PER_DAY) {
                        return Err(NotesError::Future { line, found: date.to_owned() });
                    }
                    notes.fixed.push((since, Note::read(rest, reason, line)?));
                }
                _ => return Err(NotesError::Word { line, found: word.to_owned() }),
            }
        }
        Ok(notes)
    }

    /// Adds notes that apply to only one target.
    pub(crate) fn add_for_target(&mut self, target: &str, other: Self) {
        let restrict = |note| Note { only_for_target: Some(target.to_owned()), ..note };
        self.known_failures.extend(other.known_failures.into_iter().map(restrict));
        self.fixed.extend(other.fixed.into_iter().map(|(since, note)| (since, restrict(note))));
    }

    /// The line numbers of the notes that match no test in these results.
    pub fn unmatched_lines(&self, results: &Results) -> Vec<usize> {
        let mut unused: Vec<_> =
            self.known_failures.iter().chain(self.fixed.iter().map(|(_, note)| note)).collect();
        let mut seen: BTreeMap<_, BTreeSet<TextId>> = BTreeMap::new();
        for run in results.history() {
            let identity =
                TargetIdentity { target: &run.column.target, labels: &run.column.labels };
            let seen = seen.entry((identity.target, identity.labels)).or_default();
            if !unused.is_empty() {
                let new = run.cells.iter().filter(|cell| seen.insert(cell.test));
                let tests: SpecList = new.map(|cell| results.text(cell.test)).collect();
                unused.retain(|note| note.matching_tests(&tests, &identity).is_empty());
            }
        }
        unused.iter().map(|note| note.line).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Each known-failure note that applies to a target, with the indices of the tests that it matches.
    pub fn match_known_failures(
        &self,
        tests: &SpecList,
        target: &str,
        labels: &BTreeMap<String, String>,
    ) -> Vec<(&Note, Vec<usize>)> {
        let identity = TargetIdentity { target, labels };
        let applicable = self.known_failures.iter().filter(|note| note.applies_to(&identity));
        applicable.map(|note| (note, note.matching_tests(tests, &identity))).collect()
    }

    /// For each test: the first `known` note that matches it, and the time of its latest `fixed` note in nanoseconds
    /// since 1970, or `i64::MIN` without one.
    pub(crate) fn notes_per_test(
        &self,
        tests: &SpecList,
        identity: &TargetIdentity<'_>,
    ) -> Vec<(Option<&Note>, i64)> {
        let mut entries = vec![(None, i64::MIN); tests.specs().len()];
        for note in self.known_failures.iter().rev() {
            note.matching_tests(tests, identity)
                .into_iter()
                .for_each(|index| entries[index].0 = Some(note));
        }
        for (since, note) in &self.fixed {
            note.matching_tests(tests, identity)
                .into_iter()
                .for_each(|index| entries[index].1 = entries[index].1.max(*since));
        }
        entries
    }
}

/// The name and labels by which notes select a target.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TargetIdentity<'a> {
    pub(crate) target: &'a str,
    pub(crate) labels: &'a BTreeMap<String, String>,
}

impl Note {
    fn read(text: &str, reason: String, line: usize) -> Result<Self, NotesError> {
        let mut labels = Vec::new();
        let mut rest = text;
        loop {
            let (word, after) = split_first_word(rest);
            match word.split_once('=') {
                Some((key, value)) if is_label_key(key) => labels.push((key.into(), value.into())),
                _ => break,
            }
            rest = after;
        }
        if rest.is_empty() {
            return Err(NotesError::Test { line });
        }
        Ok(Self { reason, labels, only_for_target: None, text: rest.to_owned(), line })
    }

    /// The note's 1-based line number, and the test name in it.
    pub fn line_and_text(&self) -> (usize, &str) {
        (self.line, &self.text)
    }

    fn matching_tests(&self, tests: &SpecList, identity: &TargetIdentity<'_>) -> Vec<usize> {
        if self.applies_to(identity) {
            tests.resolve(&self.text, NameSource::User)
        } else {
            Vec::new()
        }
    }

    fn applies_to(&self, identity: &TargetIdentity<'_>) -> bool {
        let has_label = |(key, value): &(String, String)| match identity.labels.get(key) {
            Some(actual) => actual == value,
            None => key == "target" && as_word(identity.target) == *value,
        };
        self.labels.iter().all(has_label)
            && self.only_for_target.as_ref().is_none_or(|target| target == identity.target)
    }
}

/// The line that lists a test of a target as a known failure.
pub(crate) fn known_line(target: &str, test: &str) -> String {
    let name = collapse_white_space(test);
    // A leading `key=value` would be read as a label, so the key is left out.
    let key = name.split_once('=').map(|(key, _)| key).filter(|key| is_label_key(key));
    format!("known target={} {}", as_word(target), &name[key.map_or(0, str::len)..])
}

/// A name as a note spells it, because a line has no quotes.
fn as_word(name: &str) -> String {
    name.replace(char::is_whitespace, "_")
}

/// The first word, and the rest.
fn split_first_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    (word, rest.trim_start())
}

/// Whether the text before an `=` is a label key, and not the start of a test name. If a test name has `=` in its first
/// word, that word is a `[tag]` or a `--flag`, and neither starts with a letter or digit.
fn is_label_key(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c))
}

/// The start of a day in UTC, in nanoseconds since 1970.
fn midnight(date: &str) -> Option<i64> {
    let date: Date = date.parse().ok()?;
    let time = date.to_zoned(TimeZone::UTC).ok()?.timestamp();
    i64::try_from(time.as_nanosecond()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The start of 2026-12-20.
    const NOW: i64 = 1_797_724_800_000_000_000;

    #[test]
    fn line_ends_and_capitals_make_no_difference() {
        let usual = KnownFailureNotes::read("# why\nknown a\nfixed 2026-12-21 b", NOW).unwrap();
        assert_eq!((usual.known_failures.len(), usual.fixed.len()), (1, 1));
        for text in
            ["# why\rKnown a\rFIXED 2026-12-21 b", "# why\r\nknown a\r\nmended 2026-12-21 b"]
        {
            assert_eq!(KnownFailureNotes::read(text, NOW).unwrap(), usual, "{text:?}");
        }
    }

    #[test]
    fn notes_match_tests_in_selected_targets() {
        let text = "
            # an old comment

            # kubernetes/kubernetes#1234:
            # a new kernel is needed
            known kube-proxy=ipvs target=b [sig-network] Services should serve
            known --port=0
            mended 2026-12-20 [sig-apps] Job [Slow] should";
        let notes = KnownFailureNotes::read(text, NOW).unwrap();
        let ipvs = BTreeMap::from([("kube-proxy".to_owned(), "ipvs".to_owned())]);
        let of = |target| TargetIdentity { target, labels: &ipvs };
        let test = "[sig-network] Services should serve [Conformance]";
        let reason = "kubernetes/kubernetes#1234: a new kernel is needed";
        assert_eq!(
            notes.notes_per_test(&[test].into_iter().collect(), &of("b"))[0]
                .0
                .map(|note| note.reason.as_str()),
            Some(reason)
        );
        assert_eq!(notes.notes_per_test(&[test].into_iter().collect(), &of("a"))[0].0, None);
        assert_eq!(
            notes.notes_per_test(
                &[test].into_iter().collect(),
                &TargetIdentity { target: "b", labels: &BTreeMap::new() }
            )[0]
            .0,
            None
        );
        assert_eq!(
            notes.notes_per_test(&["[sig-network] Services"].into_iter().collect(), &of("b"))[0].0,
            None
        );
        assert!(
            notes.notes_per_test(&["proxy with --port=0"].into_iter().collect(), &of("a"))[0]
                .0
                .is_some()
        );
        let moved = "[sig-apps] Job should run [Conformance] [Slow]";
        assert_eq!(
            notes.notes_per_test(&[moved].into_iter().collect(), &of("a"))[0].1,
            1_797_724_800_000_000_000
        );
        assert_eq!(notes.notes_per_test(&[test].into_iter().collect(), &of("a"))[0].1, i64::MIN);
        assert_eq!(KnownFailureNotes::read("", NOW), Ok(KnownFailureNotes::default()));
    }

    #[test]
    fn mistakes_are_named_with_their_line() {
        for (text, expected) in [
            ("\nflaky x", "line 2: expected `known TEST` or `fixed DATE TEST`, got \"flaky\""),
            ("fixed 2026-12-22 x", "line 1: expected a date that is not after tomorrow"),
            ("known", "line 1: expected the name of a test"),
            ("known cni=cilium", "line 1: expected the name of a test"),
            ("mended yesterday x", "line 1: expected a date such as 2026-12-31, got \"yesterday\""),
            ("mended 2026-02-30 x", "line 1: expected a date"),
            ("mended 2026-02-28", "line 1: expected the name of a test"),
        ] {
            let error = KnownFailureNotes::read(text, NOW).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}

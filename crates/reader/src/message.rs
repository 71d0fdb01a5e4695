//! Normalizes failure messages by masking the parts that vary between runs, so that equal failures compare equal.

use multibeam_text::{join_with_and, shorten};
use serde::Serialize;
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::Ipv6Addr;
use std::sync::LazyLock;

use multibeam_text::{truncate_to_bytes, without_colours};
use regex::{Captures, Regex};

/// How many bytes of a message are compared. What follows is usually a dump of objects.
const MAX_BYTES: usize = 8 << 10;
/// How many differing values a sentence lists.
const MAX_VALUES: usize = 10;
/// How much of the differing values of one message is kept.
const MAX_VALUE_CHARS: usize = 40;

/// Matches the parts to mask, the most specific first. [`PLACEHOLDERS`] has the replacements for all groups except
/// `colons`.
///
/// `suffix` matches the random ending of a generated name. It uses the alphabet of Kubernetes' `rand.String`
/// (apimachinery, `util/rand`), which has no vowels or digits that resemble vowels. A pod name ends in 5 such
/// characters; for a Deployment's pod, they follow a hash of 8 to 10.
static VARIABLE_PARTS: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(
        r"(?x)
          (?P<time>
              \d{4}-\d\d-\d\d [T\ ] \d\d:\d\d:\d\d (?:\.\d+)?
                  (?: Z | \ ?[+-]\d\d:?\d\d (?:\ [A-Z]{2,5}\b)? )? (?:\ m=[+-]\d+\.\d+)?
            | \b[IWEF]\d{4}\ \d\d:\d\d:\d\d\.\d+
            | \b(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\ [\ \d]\d\ \d\d:\d\d:\d\d(?:\.\d+)?
            | \b\d\d:\d\d:\d\d(?:\.\d+)?\b )
        | (?P<uuid> \b[0-9a-fA-F]{8}-(?:[0-9a-fA-F]{4}-){3}[0-9a-fA-F]{12}\b )
        | (?P<colons> (?:\b[0-9a-fA-F]{1,4})?(?::[0-9a-fA-F]{0,4}){2,8}(?:\.\d{1,3}){0,3} )
        | (?P<ip> \b\d{1,3}(?:\.\d{1,3}){3}(?:/\d{1,2})?(?::\d{1,5})?\b )
        | (?P<duration> \b(?:\d+(?:\.\d+)?(?:ns|us|µs|ms|h|m|s))+\b )
        | (?P<hex> \b0x[0-9a-fA-F]+\b | \b[0-9a-f]{12,64}\b )
        | (?P<suffix> -(?:[bcdfghjklmnpqrstvwxz2456789]{8,10}-)?[bcdfghjklmnpqrstvwxz2456789]{5}\b )
        | (?P<number> \bv?\d+(?:\.\d+)*\b )
        | (?P<blank> \s+ )",
    )
    .expect("the pattern is a constant, and a test compiles it")
});

/// The replacements for the capture groups of [`VARIABLE_PARTS`].
const PLACEHOLDERS: [(&str, &str); 8] = [
    ("time", "<time>"),
    ("uuid", "<uuid>"),
    ("ip", "<ip>"),
    ("duration", "<duration>"),
    ("hex", "<hex>"),
    ("suffix", "-<id>"),
    ("number", "<n>"),
    ("blank", " "),
];

/// Replaces numbers, times, durations, addresses, UUIDs, hashes, and generated suffixes of names by
/// placeholders, and any white space by a single space.
pub fn mask_variable_parts(message: &str) -> String {
    let plain = without_colours(truncate_to_bytes(message, MAX_BYTES));
    let replaced =
        VARIABLE_PARTS.replace_all(&plain, |captures: &Captures<'_>| -> Cow<'static, str> {
            let group = PLACEHOLDERS.iter().find(|(name, _)| captures.name(name).is_some());
            match group {
                Some((_, placeholder)) => Cow::Borrowed(*placeholder),
                None => Cow::Owned(mask_colon_separated(&captures[0])),
            }
        });
    replaced.trim().to_owned()
}

/// Masks text with colons, which can be an IPv6 address, a line and column, or part of a name.
fn mask_colon_separated(text: &str) -> String {
    let bare = text.trim_end_matches(':');
    // Require a digit. "::" and "a::b" are valid IPv6 addresses, but in a message they are usually something else.
    let has_digit = bare.bytes().any(|byte| byte.is_ascii_digit());
    for (candidate, rest) in [(text, ""), (bare, &text[bare.len()..])] {
        if has_digit && candidate.parse::<Ipv6Addr>().is_ok() {
            return format!("<ip>{rest}");
        }
    }
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    let parts = text.split(':').map(|part| if is_number(part) { "<n>" } else { part });
    parts.collect::<Vec<_>>().join(":")
}

/// How the messages of several failures compare.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
pub enum Likeness {
    /// They are the same.
    #[default]
    Same,
    /// They differ only in what [`mask_variable_parts`] replaces.
    Similar {
        /// The numbers in which they differ, each with how often it occurs, the most frequent first. Empty if only
        /// names, addresses, or times differ.
        values: Vec<(String, usize)>,
    },
    /// They differ in their words.
    Different,
}

impl Likeness {
    /// Compares messages.
    pub fn of(messages: impl Iterator<Item = String>) -> Self {
        let mut distinct: BTreeMap<String, usize> = BTreeMap::new();
        messages.for_each(|message| *distinct.entry(message).or_default() += 1);
        if distinct.len() < 2 {
            return Self::Same;
        }
        if distinct
            .keys()
            .map(|message| mask_variable_parts(message))
            .collect::<BTreeSet<_>>()
            .len()
            > 1
        {
            return Self::Different;
        }
        let numbers: Vec<_> = distinct.keys().map(|message| numbers_in(message)).collect();
        let varies =
            |index: usize| numbers.iter().any(|other| other.get(index) != numbers[0].get(index));
        let varying: Vec<_> = (0..numbers[0].len()).filter(|index| varies(*index)).collect();
        if varying.is_empty() {
            return Self::Similar { values: Vec::new() };
        }
        let mut values: BTreeMap<String, usize> = BTreeMap::new();
        for (numbers, times) in numbers.iter().zip(distinct.values()) {
            let value: Vec<_> =
                varying.iter().filter_map(|index| numbers.get(*index).copied()).collect();
            *values
                .entry(shorten(&value.join(" / "), MAX_VALUE_CHARS).into_owned())
                .or_default() += times;
        }
        let mut values: Vec<_> = values.into_iter().collect();
        values.sort_by_key(|(value, times)| (Reverse(*times), value.len()));
        Self::Similar { values }
    }
}

/// Such as `similar messages, with the values 404 (2 times), 401, and 503`.
impl fmt::Display for Likeness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values = match self {
            Self::Same => return f.write_str("the same message"),
            Self::Different => return f.write_str("different messages"),
            Self::Similar { values } if values.is_empty() => {
                return f.write_str("similar messages");
            }
            Self::Similar { values } => values,
        };
        let shown = values.iter().take(MAX_VALUES).map(|(value, times)| match times {
            1 => value.clone(),
            times => format!("{value} ({times} times)"),
        });
        let more =
            (values.len() > MAX_VALUES).then(|| format!("{} more", values.len() - MAX_VALUES));
        let listed: Vec<_> = shown.chain(more).collect();
        write!(f, "similar messages, with the values {}", join_with_and(&listed))
    }
}

/// The numbers in a message, except those that end a generated name such as `pods-4711`.
fn numbers_in(message: &str) -> Vec<&str> {
    let parts = VARIABLE_PARTS.captures_iter(truncate_to_bytes(message, MAX_BYTES));
    let ends_name = |start: usize| {
        message[..start].strip_suffix('-').is_some_and(|name| name.ends_with(char::is_alphanumeric))
    };
    let numbers = parts.filter_map(|captures| captures.name("number"));
    numbers.filter(|number| !ends_name(number.start())).map(|number| number.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_differs_from_run_to_run_is_replaced() {
        for (message, expected) in [
            ("Timed out after 300.001s.", "Timed out after <duration>."),
            ("took 1m30.5s, 250ms", "took <duration>, <duration>"),
            ("expected 3 pods, got 12", "expected <n> pods, got <n>"),
            ("at 2026-11-29T10:13:05.123456Z:", "at <time>:"),
            ("2026-11-29 10:13:05 +0000 UTC m=+0.5 x", "<time> x"),
            ("I1129 10:13:05.123456 main.go:7] x", "<time> main.go:<n>] x"),
            ("Nov 29 10:13:05.123: INFO: x", "<time>: INFO: x"),
            ("uid 0f1e2d3c-1111-2222-3333-0123456789ab", "uid <uuid>"),
            ("dial tcp 10.96.0.1:443: refused", "dial tcp <ip>: refused"),
            ("from 10.244.0.0/16", "from <ip>"),
            ("dial tcp [fd00:10:244::5]:8080: refused", "dial tcp [<ip>]:<n>: refused"),
            ("to fe80::1: x", "to <ip>: x"),
            ("std::string a::b ::", "std::string a::b ::"),
            ("main.go:7:12: x", "main.go:<n>:<n>: x"),
            ("pod web-7c5ddbdf54-x2b4c not ready", "pod web-<id> not ready"),
            ("pod rc-x2b4c/c", "pod rc-<id>/c"),
            ("namespace deployment-4711", "namespace deployment-<n>"),
            ("0xc000123abc and sha256:0123456789abcdef", "<hex> and sha256:<hex>"),
            ("a\n\t  b", "a b"),
            ("\x1b[38;5;9mred\x1b[0m", "red"),
            ("node2 in v1.36.0, ipv4", "node2 in <n>, ipv4"),
            ("", ""),
        ] {
            assert_eq!(mask_variable_parts(message), expected, "{message}");
        }
    }

    #[test]
    fn messages_with_other_values_are_not_called_the_same() {
        let likeness =
            |messages: &[&str]| Likeness::of(messages.iter().map(ToString::to_string)).to_string();
        assert_eq!(likeness(&["got 404", "got 404"]), "the same message");
        assert_eq!(
            likeness(&[
                "got 401, not 200",
                "got 404, not 200",
                "got 404, not 200",
                "got 503, not 200"
            ]),
            "similar messages, with the values 404 (2 times), 401, and 503"
        );
        assert_eq!(
            likeness(&["pods-12 is late by 3s", "pods-77 is late by 4s"]),
            "similar messages"
        );
        assert_eq!(likeness(&["got 404", "no answer"]), "different messages");
    }

    #[test]
    fn different_failures_stay_different() {
        let different = ["connection refused", "i/o timeout", "no such host", "pods not ready"];
        for (index, one) in different.iter().enumerate() {
            for other in &different[index + 1..] {
                assert_ne!(mask_variable_parts(one), mask_variable_parts(other));
            }
        }
    }

    #[test]
    fn a_long_message_is_cut_between_characters() {
        let long = "ä".repeat(MAX_BYTES);
        assert!(mask_variable_parts(&long).len() <= MAX_BYTES);
        let shifted = format!("x{long}");
        assert!(mask_variable_parts(&shifted).len() <= MAX_BYTES);
    }
}

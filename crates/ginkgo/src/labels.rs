//! Ginkgo's label filters.

mod parse;

use std::collections::BTreeSet;

use regex::Regex;

pub use parse::FilterError;

/// A valid label filter.
#[derive(Debug)]
pub struct LabelFilter(Vec<Token>);

/// Labels, keys, and values are normalized.
#[derive(Debug)]
enum Token {
    Not,
    And,
    Or,
    Open,
    Close,
    Label(String),
    Regexp { start: usize, text: String },
    Set { key: String, operation: SetOperation, values: BTreeSet<String> },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SetOperation {
    ContainsAny,
    ContainsAll,
    ConsistsOf,
    IsSubsetOf,
    IsEmpty,
}

/// The value of a group, up to the current token.
#[derive(Default)]
struct Group {
    has_earlier_match: bool,
    /// Whether a term since the last `||` is false.
    has_mismatch: bool,
    negates_next_term: bool,
}

impl Group {
    fn value(&self) -> bool {
        self.has_earlier_match || !self.has_mismatch
    }
}

impl LabelFilter {
    /// Parses a filter, except for its regular expressions.
    ///
    /// # Errors
    /// Returns the first mistake.
    pub fn parse(filter: &str) -> Result<Self, FilterError> {
        parse::parse(filter).map(Self)
    }

    /// Whether the filter has only spaces, and so selects everything.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The regular expressions, each with the index of its first character.
    pub fn regexps(&self) -> impl Iterator<Item = (usize, &str)> {
        self.0.iter().filter_map(|token| match token {
            Token::Regexp { start, text } => Some((*start, text.as_str())),
            _ => None,
        })
    }

    /// Whether the filter selects a spec with these labels; `None` if a regular expression cannot be compiled.
    pub fn matches(&self, labels: &[String]) -> Option<bool> {
        let mut group = Group::default();
        let mut outer = Vec::new();
        for token in &self.0 {
            let term = match token {
                Token::Label(wanted) => {
                    Some(labels.iter().any(|label| normalize(label) == *wanted))
                }
                Token::Regexp { text, .. } => {
                    let pattern = Regex::new(text).ok()?;
                    Some(labels.iter().any(|label| pattern.is_match(label)))
                }
                Token::Set { key, operation, values } => Some(operation.holds(key, values, labels)),
                Token::Close => Some(std::mem::replace(&mut group, outer.pop()?).value()),
                Token::Open => {
                    outer.push(std::mem::take(&mut group));
                    None
                }
                Token::Not => {
                    group.negates_next_term ^= true;
                    None
                }
                Token::Or => {
                    group = Group { has_earlier_match: group.value(), ..Group::default() };
                    None
                }
                Token::And => None,
            };
            if let Some(term) = term {
                group.has_mismatch |= term == std::mem::take(&mut group.negates_next_term);
            }
        }
        Some(group.value())
    }
}

impl SetOperation {
    /// Compares `operands` with the values of the `key:value` labels.
    fn holds(self, key: &str, operands: &BTreeSet<String>, labels: &[String]) -> bool {
        let pairs = labels.iter().filter_map(|label| label.split_once(':'));
        let pairs = pairs.filter(|(label_key, _)| normalize(label_key) == key);
        let values: BTreeSet<_> = pairs.map(|(_, value)| normalize(value)).collect();
        match self {
            Self::IsEmpty => values.is_empty(),
            Self::ContainsAny => !values.is_disjoint(operands),
            Self::ContainsAll => values.is_superset(operands),
            Self::ConsistsOf => values == *operands,
            Self::IsSubsetOf => values.is_subset(operands),
        }
    }
}

fn normalize(text: &str) -> String {
    text.trim().to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_select_as_in_ginkgo() {
        let labels = ["sig-network", "Feature:SCTP", "Feature: IPv6"].map(str::to_owned);
        for (filter, expected) in [
            ("SIG-network", Some(true)),
            ("sig", Some(false)),
            ("/^sig/ && !Slow", Some(true)),
            ("sig-network || a && b", Some(true)),
            ("(sig-network, a) && b", Some(false)),
            ("Feature:SCTP && (Gate: isEmpty)", Some(true)),
            ("Feature: isEmpty || a", Some(false)),
            ("Feature: containsAny ipv6 && Feature: consistsOf { SCTP, IPv6 }", Some(true)),
            ("Feature: isSubsetOf SCTP, Feature: containsAll {SCTP, DNS}", Some(false)),
            ("!(a || !sig-network) && !!(b, sig-network)", Some(true)),
            ("!(sig-network && !a), b", Some(false)),
            ("(a", None),
        ] {
            assert_eq!(
                LabelFilter::parse(filter).ok().and_then(|filter| filter.matches(&labels)),
                expected,
                "{filter}"
            );
        }
    }
}

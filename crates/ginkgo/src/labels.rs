//! Evaluates Ginkgo label filter expressions. It assumes that Ginkgo has already validated them.

use std::collections::BTreeSet;

use regex::Regex;

/// The characters that end a label.
const DELIMITERS: [char; 7] = ['&', '|', '!', ',', '(', ')', '/'];

/// The deepest nesting of groups and negations.
const MAX_DEPTH: usize = 100;

/// Whether `filter` selects a spec with these labels; `None` if the filter cannot be parsed.
pub fn label_filter_matches(filter: &str, labels: &[String]) -> Option<bool> {
    let mut evaluator = FilterEvaluator { unparsed: filter, labels };
    evaluator.disjunction(0).filter(|_| evaluator.unparsed.trim().is_empty())
}

/// A recursive-descent parser that evaluates the filter against one spec's labels as it parses.
struct FilterEvaluator<'a> {
    unparsed: &'a str,
    labels: &'a [String],
}

impl<'a> FilterEvaluator<'a> {
    fn disjunction(&mut self, depth: usize) -> Option<bool> {
        let mut any_matches = false;
        loop {
            let mut conjunction = self.term(depth)?;
            while self.consume("&&") {
                conjunction &= self.term(depth)?;
            }
            any_matches |= conjunction;
            if !self.consume("||") && !self.consume(",") {
                return Some(any_matches);
            }
        }
    }

    fn term(&mut self, depth: usize) -> Option<bool> {
        if depth > MAX_DEPTH {
            None
        } else if self.consume("!") {
            Some(!self.term(depth + 1)?)
        } else if self.consume("(") {
            self.disjunction(depth + 1).filter(|_| self.consume(")"))
        } else if self.consume("/") {
            let pattern = Regex::new(self.consume_until(&['/'])).ok()?;
            self.consume("/");
            Some(self.labels.iter().any(|label| pattern.is_match(label)))
        } else if let Some((key, rest)) =
            self.unparsed.split_once(": ").filter(|(key, _)| !key.contains(DELIMITERS))
        {
            self.unparsed = rest.trim_start();
            self.set_operation(&normalize(key))
        } else {
            let required_label = normalize(self.consume_until(&DELIMITERS));
            Some(self.labels.iter().any(|label| normalize(label) == required_label))
        }
    }

    /// Evaluates the part after `key: ` in a filter such as `Feature: containsAny {A, B}`, against the values of the
    /// spec's `key:value` labels.
    fn set_operation(&mut self, key: &str) -> Option<bool> {
        let pairs = self.labels.iter().filter_map(|label| label.split_once(':'));
        let label_values = BTreeSet::from_iter(
            pairs
                .filter(|(label_key, _)| normalize(label_key) == key)
                .map(|(_, value)| normalize(value)),
        );
        let operation = normalize(self.consume_until(&[' ', ')']));
        let argument = if self.consume("{") {
            self.consume_until(&['}'])
        } else {
            self.consume_until(&DELIMITERS)
        };
        self.consume("}");
        let operands = BTreeSet::from_iter(argument.split(',').map(normalize));
        match operation.as_str() {
            "isempty" => Some(label_values.is_empty()),
            "containsany" => Some(!label_values.is_disjoint(&operands)),
            "containsall" => Some(label_values.is_superset(&operands)),
            "consistsof" => Some(label_values == operands),
            "issubsetof" => Some(label_values.is_subset(&operands)),
            _ => None,
        }
    }

    fn consume(&mut self, token: &str) -> bool {
        self.unparsed.trim_start().strip_prefix(token).map(|rest| self.unparsed = rest).is_some()
    }

    fn consume_until(&mut self, delimiters: &[char]) -> &'a str {
        let text;
        (text, self.unparsed) =
            self.unparsed.split_at(self.unparsed.find(delimiters).unwrap_or(self.unparsed.len()));
        text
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
            ("(a", None),
        ] {
            assert_eq!(label_filter_matches(filter, &labels), expected, "{filter}");
        }
    }
}

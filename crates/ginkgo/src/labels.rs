//! Applies a label filter that Ginkgo has accepted.

use std::collections::BTreeSet;

use regex::Regex;

/// The characters that end a label.
const SPECIAL: [char; 7] = ['&', '|', '!', ',', '(', ')', '/'];

/// The deepest nesting of groups and negations.
const MAX_DEPTH: usize = 100;

/// Whether a filter selects a spec with these labels; `None` if it is not understood.
#[must_use]
pub fn selects(filter: &str, labels: &[String]) -> Option<bool> {
    let mut reader = Reader { rest: filter, labels };
    reader.any(0).filter(|_| reader.rest.trim().is_empty())
}

struct Reader<'a> {
    rest: &'a str,
    labels: &'a [String],
}

impl<'a> Reader<'a> {
    fn any(&mut self, depth: usize) -> Option<bool> {
        let mut any = false;
        loop {
            let mut all = self.term(depth)?;
            while self.take("&&") {
                all &= self.term(depth)?;
            }
            any |= all;
            if !self.take("||") && !self.take(",") {
                return Some(any);
            }
        }
    }

    fn term(&mut self, depth: usize) -> Option<bool> {
        if depth > MAX_DEPTH {
            None
        } else if self.take("!") {
            Some(!self.term(depth + 1)?)
        } else if self.take("(") {
            self.any(depth + 1).filter(|_| self.take(")"))
        } else if self.take("/") {
            let pattern = Regex::new(self.until(&['/'])).ok()?;
            self.take("/");
            Some(self.labels.iter().any(|label| pattern.is_match(label)))
        } else if let Some((key, rest)) =
            self.rest.split_once(": ").filter(|(key, _)| !key.contains(SPECIAL))
        {
            self.rest = rest.trim_start();
            self.set_operation(&fold(key))
        } else {
            let wanted = fold(self.until(&SPECIAL));
            Some(self.labels.iter().any(|label| fold(label) == wanted))
        }
    }

    fn set_operation(&mut self, key: &str) -> Option<bool> {
        let pairs = self.labels.iter().filter_map(|label| label.split_once(':'));
        let own = BTreeSet::from_iter(
            pairs.filter(|(own, _)| fold(own) == key).map(|(_, value)| fold(value)),
        );
        let operation = fold(self.until(&[' ', ')']));
        let argument = if self.take("{") { self.until(&['}']) } else { self.until(&SPECIAL) };
        self.take("}");
        let given = BTreeSet::from_iter(argument.split(',').map(fold));
        match operation.as_str() {
            "isempty" => Some(own.is_empty()),
            "containsany" => Some(!own.is_disjoint(&given)),
            "containsall" => Some(own.is_superset(&given)),
            "consistsof" => Some(own == given),
            "issubsetof" => Some(own.is_subset(&given)),
            _ => None,
        }
    }

    fn take(&mut self, token: &str) -> bool {
        self.rest.trim_start().strip_prefix(token).map(|rest| self.rest = rest).is_some()
    }

    fn until(&mut self, ends: &[char]) -> &'a str {
        let text;
        (text, self.rest) = self.rest.split_at(self.rest.find(ends).unwrap_or(self.rest.len()));
        text
    }
}

fn fold(text: &str) -> String {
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
            assert_eq!(selects(filter, &labels), expected, "{filter}");
        }
    }
}

//! Checks the README.md of a conformance submission, which says how to reproduce the results.

use super::context::Context;
use super::outcome::{Finding, Sink};
use super::table::Rule;

/// Fewer words cannot explain how to create a cluster and run a suite on it.
const WORDS: usize = 20;

pub(super) fn check(context: &Context<'_>, sink: &mut Sink) {
    let rule = Rule::ReadmeSteps;
    let Some((name, readme)) = &context.evidence.readme else {
        return sink.not_checked(&[rule], context.without("there is no README.md"));
    };
    if readme.text.is_empty() {
        return sink.not_checked(&[rule], "README.md is empty");
    }
    sink.check(rule, |found| {
        let words = readme.text.split_whitespace().filter(|word| !word.contains("://")).count();
        if words < WORDS {
            let message = format!("{words} words besides links are not enough for the steps");
            found.push(Finding::at(context.path(name), None, message));
        }
    });
}

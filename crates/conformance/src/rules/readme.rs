//! Checks the README.md of a conformance submission, which says how to reproduce the results.

use super::context::RuleContext;
use super::outcome::{Finding, OutcomeSink};
use super::table::Rule;

/// Fewer words cannot explain how to create a cluster and run a suite on it.
const MIN_WORDS: usize = 20;

pub(super) fn check(context: &RuleContext<'_>, sink: &mut OutcomeSink) {
    let rule = Rule::ReadmeSteps;
    let Some((name, readme)) = &context.evidence.readme else {
        return sink.mark_not_checked(&[rule], context.skip_reason("there is no README.md"));
    };
    if readme.text.is_empty() {
        return sink.mark_not_checked(&[rule], "README.md is empty");
    }
    sink.check(rule, |findings| {
        let word_count =
            readme.text.split_whitespace().filter(|word| !word.contains("://")).count();
        if word_count < MIN_WORDS {
            let message = format!("{word_count} words besides links are not enough for the steps");
            findings.push(Finding::at(context.path(name), None, message));
        }
    });
}

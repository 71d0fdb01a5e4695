//! The outcome of checking a conformance rule, and the sink that collects the outcomes of all rules.

use serde::Serialize;

use super::table::{Level, Rule};

/// The result of checking a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// The rule.
    pub rule: Rule,
    /// The result.
    pub status: Status,
}

/// Whether a rule was checked, and whether it is satisfied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Status {
    /// The rule is satisfied.
    Holds,
    /// The rule is violated.
    Broken(Vec<Finding>),
    /// The rule was skipped, because an input that it needs was not given.
    NotChecked(String),
    /// The rule could not be checked, which makes the verification inconclusive.
    CouldNotTell(String),
}

/// A violation of a rule, and its location.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The path of the file, as the user would write it.
    pub file: Option<String>,
    /// Line, from 1.
    pub line: Option<u64>,
    /// A description of the violation.
    pub message: String,
    /// The test that it is about, if the rule and that name say all.
    #[serde(skip)]
    pub test: Option<String>,
}

impl Outcome {
    /// Whether a violation of the rule fails the verification. Warnings do so only if `strict` is set.
    pub fn affects_verdict(&self, strict: bool) -> bool {
        strict || self.rule.info().level == Level::Error
    }

    /// The violations of the rule, if any.
    pub fn findings(&self) -> &[Finding] {
        match &self.status {
            Status::Broken(findings) => findings,
            Status::Holds | Status::NotChecked(_) | Status::CouldNotTell(_) => &[],
        }
    }
}

/// Collects the outcomes.
#[derive(Default)]
pub(super) struct OutcomeSink(Vec<Outcome>);

impl OutcomeSink {
    pub(super) fn add(&mut self, rule: Rule, status: Status) {
        self.0.push(Outcome { rule, status });
    }

    /// Checks a rule, which is satisfied if `check` adds no findings.
    pub(super) fn check(&mut self, rule: Rule, check: impl FnOnce(&mut Vec<Finding>)) {
        let mut findings = Vec::new();
        check(&mut findings);
        self.add(rule, if findings.is_empty() { Status::Holds } else { Status::Broken(findings) });
    }

    /// Records that rules are not checked, and why.
    pub(super) fn mark_not_checked(&mut self, rules: &[Rule], reason: &str) {
        for rule in rules {
            self.add(*rule, Status::NotChecked(reason.to_owned()));
        }
    }

    /// Records that a rule could not be checked, which makes the verification inconclusive.
    pub(super) fn mark_inconclusive(&mut self, rule: Rule, reason: &str) {
        self.add(rule, Status::CouldNotTell(reason.to_owned()));
    }

    /// Whether a violation of `rule` has been recorded.
    pub(super) fn is_violated(&self, rule: Rule) -> bool {
        let broken = |o: &Outcome| o.rule == rule && matches!(o.status, Status::Broken(_));
        self.0.iter().any(broken)
    }

    pub(super) fn finish(mut self) -> Vec<Outcome> {
        self.0.sort_by_key(|outcome| outcome.rule);
        self.0
    }
}

impl Finding {
    /// A finding that is not tied to a file.
    pub(super) fn general(message: impl Into<String>) -> Self {
        Self { file: None, line: None, message: message.into(), test: None }
    }

    /// A finding about a test in a file, whose `state` is what breaks the rule.
    pub(super) fn of_test(
        file: &str,
        line: impl Into<Option<u64>>,
        state: &str,
        test: &str,
    ) -> Self {
        let finding = Self::at(file.to_owned(), line, format!("{state}: {test}"));
        Self { test: Some(test.to_owned()), ..finding }
    }

    /// A finding in a file.
    pub(super) fn at(
        file: String,
        line: impl Into<Option<u64>>,
        message: impl Into<String>,
    ) -> Self {
        Self { file: Some(file), line: line.into(), message: message.into(), test: None }
    }
}

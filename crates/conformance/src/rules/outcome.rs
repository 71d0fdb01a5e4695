//! What checking a rule has found, and the sink in which the rules collect that.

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

/// The result of checking a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Status {
    /// The rule is kept.
    Holds,
    /// The rule is broken.
    Broken(Vec<Finding>),
    /// It was not checked, because something that it needs was not given.
    NotChecked(String),
    /// It could not be checked, but there is no verdict without it.
    CouldNotTell(String),
}

/// A mistake, and where it is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The file, as the user knows it.
    pub file: Option<String>,
    /// Line, from 1.
    pub line: Option<u64>,
    /// What is wrong.
    pub message: String,
}

impl Outcome {
    /// Whether the rule changes the verdict if it is broken.
    #[must_use]
    pub fn counts(&self, strict: bool) -> bool {
        strict || self.rule.info().level == Level::Error
    }

    /// The mistakes; empty unless the rule is broken.
    #[must_use]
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

// === impl OutcomeSink ===

impl OutcomeSink {
    pub(super) fn add(&mut self, rule: Rule, status: Status) {
        self.0.push(Outcome { rule, status });
    }

    /// Checks a rule, which is kept if there are no findings.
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

    /// Records that a rule could not be checked, and that there is no verdict without it.
    pub(super) fn mark_inconclusive(&mut self, rule: Rule, reason: &str) {
        self.add(rule, Status::CouldNotTell(reason.to_owned()));
    }

    /// Whether a rule is broken.
    pub(super) fn is_broken(&self, rule: Rule) -> bool {
        let broken = |o: &Outcome| o.rule == rule && matches!(o.status, Status::Broken(_));
        self.0.iter().any(broken)
    }

    pub(super) fn finish(mut self) -> Vec<Outcome> {
        self.0.sort_by_key(|outcome| outcome.rule);
        self.0
    }
}

// === impl Finding ===

impl Finding {
    /// A finding about the place as a whole.
    pub(super) fn general(message: impl Into<String>) -> Self {
        Self { file: None, line: None, message: message.into() }
    }

    /// A finding in a file.
    pub(super) fn at(
        file: String,
        line: impl Into<Option<u64>>,
        message: impl Into<String>,
    ) -> Self {
        Self { file: Some(file), line: line.into(), message: message.into() }
    }
}

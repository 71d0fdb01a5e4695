//! Prints results, for people and for programs.

mod conformance;
mod github;
mod json;
mod junit;
mod paint;
mod sarif;
mod text;

use std::collections::BTreeMap;
use std::io::{self, Write};

pub use conformance::{
    diff_json, diff_text, list_json, list_text, releases_json, stats_json, stats_text,
};
pub use json::document;
pub use paint::Paint;
use paint::Role;
pub use text::rules_text;

use crate::catalog::Outdated;
use crate::rules::{Outcome, Rule, Status};
use crate::verify::{Checked, Verdict};

/// How to print.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Text for people.
    Text(Paint),
    /// A JSON object with a format number.
    Json,
    /// JUnit, with a suite for each place and a case for each rule.
    Junit,
    /// SARIF 2.1.0, which code hosts show beside the lines of a file.
    Sarif,
    /// Annotations in GitHub workflows.
    Github,
}

/// Prints the results for some places.
///
/// # Errors
/// If the output cannot be written.
pub fn write(out: &mut impl Write, format: Format, all: &[Checked]) -> io::Result<()> {
    match format {
        Format::Text(paint) => text::write(out, paint, all),
        Format::Json => json::write(out, all),
        Format::Junit => junit::write(out, all),
        Format::Sarif => sarif::write(out, all),
        Format::Github => github::write(out, all),
    }
}

/// Prints a warning if a result depends on built-in lists that lack a release.
///
/// # Errors
/// If the output cannot be written.
pub fn outdated_text(
    out: &mut impl Write,
    paint: Paint,
    outdated: Option<&Outdated>,
) -> io::Result<()> {
    match outdated {
        Some(outdated) => writeln!(out, "\n{}: {outdated}", paint.paint(Role::Warn, "warning")),
        None => Ok(()),
    }
}

/// The worst verdict; [`Verdict::CouldNotTell`] without any places.
#[must_use]
pub fn verdict(all: &[Checked]) -> Verdict {
    all.iter().map(|checked| checked.verdict).max().unwrap_or(Verdict::CouldNotTell)
}

/// What the built-in lists lack, if a verdict depends on them.
fn outdated(all: &[Checked]) -> Option<&Outdated> {
    all.iter().find_map(|checked| checked.outdated.as_ref())
}

/// The rules that were not checked, grouped by the reason, in the order of the table.
fn not_checked(outcomes: &[Outcome]) -> Vec<(&str, Vec<Rule>)> {
    let mut order = Vec::new();
    let mut by_reason: BTreeMap<&str, Vec<Rule>> = BTreeMap::new();
    for outcome in outcomes {
        if let Status::NotChecked(reason) = &outcome.status {
            let rules = by_reason.entry(reason).or_default();
            if rules.is_empty() {
                order.push(reason.as_str());
            }
            rules.push(outcome.rule);
        }
    }
    order.into_iter().filter_map(|reason| Some((reason, by_reason.remove(reason)?))).collect()
}

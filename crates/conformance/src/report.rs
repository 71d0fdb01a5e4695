//! Prints verification results and conformance test lists, as text or in machine-readable formats.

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
pub use json::json_document;
pub use paint::Paint;
use paint::TextStyle;
pub use text::rules_text;

use crate::catalog::OutdatedLists;
use crate::rules::{Outcome, Rule, Status};
use crate::verify::{Verdict, VerificationReport};

/// The output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Human-readable text. [`Paint`] says whether to use colours.
    Text(Paint),
    /// A JSON object, which includes the version of its schema.
    Json,
    /// JUnit, with a suite for each verified directory and a case for each rule.
    Junit,
    /// SARIF 2.1.0, which code hosts show beside the lines of a file.
    Sarif,
    /// Annotations in GitHub workflows.
    Github,
}

/// Prints the verification results.
///
/// # Errors
/// If the output cannot be written.
pub fn write(
    out: &mut impl Write,
    format: Format,
    verifications: &[VerificationReport],
) -> io::Result<()> {
    match format {
        Format::Text(paint) => text::write(out, paint, verifications),
        Format::Json => json::write(out, verifications),
        Format::Junit => junit::write(out, verifications),
        Format::Sarif => sarif::write(out, verifications),
        Format::Github => github::write(out, verifications),
    }
}

/// Prints the warning, if there is one, that the built-in test lists do not cover the newest Kubernetes release.
///
/// # Errors
/// If the output cannot be written.
pub fn write_outdated_warning(
    out: &mut impl Write,
    paint: Paint,
    outdated: Option<&OutdatedLists>,
) -> io::Result<()> {
    match outdated {
        Some(outdated) => {
            writeln!(out, "\n{}: {outdated}", paint.paint(TextStyle::Warn, "warning"))
        }
        None => Ok(()),
    }
}

/// The worst verdict; [`Verdict::CouldNotTell`] if there are no results.
pub fn worst_verdict(verifications: &[VerificationReport]) -> Verdict {
    verifications.iter().map(|report| report.verdict).max().unwrap_or(Verdict::CouldNotTell)
}

/// The warning that the built-in test lists are outdated, if any verdict depends on them.
fn outdated_warning(verifications: &[VerificationReport]) -> Option<&OutdatedLists> {
    verifications.iter().find_map(|report| report.outdated.as_ref())
}

/// The rules that were not checked, grouped by reason, in the order of `outcomes`.
fn unchecked_rules_by_reason(outcomes: &[Outcome]) -> Vec<(&str, Vec<Rule>)> {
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

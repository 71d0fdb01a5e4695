//! Prints verification results as human-readable text, with a hint for each violated rule.

use std::io::{self, Write};

use multibeam_text::{Column, Table, shorten};

use super::paint::{Paint, TextStyle, printable};
use super::{outdated_warning, unchecked_rules_by_reason, worst_verdict, write_outdated_warning};
use crate::request::ClaimSource;
use crate::rules::{Finding, Level, Outcome, Rule, Status};
use crate::verify::{Verdict, VerificationReport};

/// How many findings of a rule are shown. The other formats have all of them.
const MAX_FINDINGS_SHOWN: usize = 10;

/// How many characters of a message are shown; other formats do not truncate. The longest name of a conformance test
/// has 218 characters, so it always fits.
const MAX_MESSAGE_CHARS: usize = 300;

/// The column at which a list of rule IDs is wrapped.
const WRAP_WIDTH: usize = 98;

/// Prints each report and, if there are several, a line that counts their verdicts.
pub(super) fn write(
    out: &mut impl Write,
    paint: Paint,
    all: &[VerificationReport],
) -> io::Result<()> {
    for (index, report) in all.iter().enumerate() {
        if index > 0 {
            writeln!(out)?;
        }
        write_verification(out, paint, report)?;
    }
    if all.len() > 1 {
        let count = |verdict| all.iter().filter(|report| report.verdict == verdict).count();
        let parts = [Verdict::Verified, Verdict::NotVerified, Verdict::CouldNotTell]
            .map(|verdict| (count(verdict), verdict))
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, verdict)| format!("{count} {verdict}"));
        let parts: Vec<String> = parts.collect();
        let all = paint.paint(verdict_style(worst_verdict(all)), &parts.join(", "));
        writeln!(out, "\n{all}")?;
    }
    write_outdated_warning(out, paint, outdated_warning(all))
}

/// Prints the verdict for one directory, then its errors and warnings, and then the rules that were inconclusive or not
/// checked.
fn write_verification(
    out: &mut impl Write,
    paint: Paint,
    report: &VerificationReport,
) -> io::Result<()> {
    let directory = paint.paint(TextStyle::Strong, &report.place);
    let verdict = paint.paint(verdict_style(report.verdict), &report.verdict.to_string());
    writeln!(out, "{directory}  {verdict}")?;
    if report.claim.is_some() || report.origin.is_some() {
        writeln!(
            out,
            "  {}: {}",
            describe_release(report),
            printable(&report.describe_passed_tests())
        )?;
    }
    for level in [Level::Error, Level::Warning] {
        let of_level = report.outcomes.iter().filter(|o| o.rule.info().level == level);
        for outcome in of_level.filter(|outcome| !outcome.findings().is_empty()) {
            write_violation(out, paint, outcome)?;
        }
    }
    for outcome in &report.outcomes {
        if let Status::CouldNotTell(reason) = &outcome.status {
            let label = paint.paint(TextStyle::Warn, &format!("could not tell[{}]", outcome.rule));
            writeln!(out, "  {label} {}", printable(reason))?;
        }
    }
    for (reason, rules) in unchecked_rules_by_reason(&report.outcomes) {
        for line in wrap_rule_list(format!("not checked because {reason}:"), &rules) {
            writeln!(out, "  {}", paint.paint(TextStyle::Quiet, &line))?;
        }
    }
    Ok(())
}

/// The release that the results were checked against, and how it was determined.
fn describe_release(report: &VerificationReport) -> String {
    let Some(claim) = report.claim else { return "unknown release".to_owned() };
    let source = match claim.by {
        ClaimSource::Request => "as requested",
        ClaimSource::Directory => "from its directory",
        ClaimSource::Log => "from its log",
    };
    format!("{} ({source})", claim.minor)
}

/// A text followed by a list of rules, broken into lines.
fn wrap_rule_list(prefix: String, rules: &[Rule]) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = prefix;
    for (index, rule) in rules.iter().enumerate() {
        let id = rule.info().id;
        let comma = if index + 1 < rules.len() { "," } else { "" };
        if line.len() + 1 + id.len() + comma.len() > WRAP_WIDTH {
            lines.push(std::mem::replace(&mut line, " ".to_owned()));
        }
        line = format!("{line} {id}{comma}");
    }
    lines.push(line);
    lines
}

fn write_violation(out: &mut impl Write, paint: Paint, outcome: &Outcome) -> io::Result<()> {
    let info = outcome.rule.info();
    let style = if info.level == Level::Error { TextStyle::Bad } else { TextStyle::Warn };
    let label = paint.paint(style, &format!("{}[{}]", info.level, info.id));
    writeln!(out, "  {label} expected: {} ({})", info.title, info.origin)?;
    let findings = outcome.findings();
    for finding in findings.iter().take(MAX_FINDINGS_SHOWN) {
        writeln!(out, "    {}", format_finding(finding))?;
    }
    if findings.len() > MAX_FINDINGS_SHOWN {
        writeln!(
            out,
            "    … and {} more (multibeam verify --format json shows all)",
            findings.len() - MAX_FINDINGS_SHOWN
        )?;
    }
    writeln!(out, "    {}", paint.paint(TextStyle::Quiet, &format!("hint: {}", info.advice)))
}

fn format_finding(finding: &Finding) -> String {
    let message = printable(&shorten(&finding.message, MAX_MESSAGE_CHARS));
    match (&finding.file, finding.line) {
        (Some(file), Some(line)) => format!("{}:{line}: {message}", printable(file)),
        (Some(file), None) => format!("{}: {message}", printable(file)),
        (None, _) => message,
    }
}

fn verdict_style(verdict: Verdict) -> TextStyle {
    match verdict {
        Verdict::Verified => TextStyle::Good,
        Verdict::NotVerified => TextStyle::Bad,
        Verdict::CouldNotTell => TextStyle::Warn,
    }
}

/// Prints the table of all rules: name, level, who demands it, what is expected, and a hint.
///
/// # Errors
/// If the output cannot be written.
pub fn rules_text(out: &mut impl Write) -> io::Result<()> {
    let head = [("rule", 20), ("level", 7), ("demanded by", 16), ("expected", 0)];
    let mut table =
        Table::new(head.map(|(title, min_width)| Column::left(title).min_width(min_width)));
    for info in Rule::ALL.iter().map(|rule| rule.info()) {
        table.row([info.id, &info.level.to_string(), &info.origin.to_string(), info.title]);
        table.row(["", "", "", &format!("hint: {}", info.advice)]);
    }
    writeln!(out, "{}", table.lines().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_of_rules_continues_on_the_next_line() {
        let lines = wrap_rule_list("not checked, x:".to_owned(), Rule::ALL);
        assert!(lines.len() > 2 && lines.iter().all(|line| line.len() <= WRAP_WIDTH), "{lines:?}");
        assert!(lines[1].starts_with("  ") && lines[0].ends_with(','), "{lines:?}");
        let ids: Vec<&str> = Rule::ALL.iter().map(|rule| rule.info().id).collect();
        let words = lines.join(" ");
        let words = words.strip_prefix("not checked, x:").unwrap().split_whitespace();
        assert_eq!(words.collect::<Vec<_>>().join(" "), ids.join(", "));
        assert_eq!(wrap_rule_list("a:".to_owned(), &[Rule::PrTitle]), ["a: pr-title"]);
    }
}

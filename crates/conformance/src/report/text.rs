//! Text for people: short if there are no mistakes, and with hints if there are.

use std::io::{self, Write};

use multibeam_text::{Column, Table, shorten};

use super::paint::{Paint, Role, printable};
use super::{not_checked, outdated, outdated_text, verdict};
use crate::request::ClaimSource;
use crate::rules::{Finding, Level, Outcome, Rule, Status};
use crate::verify::{Checked, Verdict};

/// How many findings of a rule are shown. The other formats have all of them.
const SHOWN: usize = 10;

/// How many characters of a message are shown. The other formats have all of them. The longest name of a
/// conformance test has 218, and is always complete.
const MESSAGE: usize = 300;

/// The width of a list of rules.
const COLUMNS: usize = 98;

pub(super) fn write(out: &mut impl Write, paint: Paint, all: &[Checked]) -> io::Result<()> {
    for (index, checked) in all.iter().enumerate() {
        if index > 0 {
            writeln!(out)?;
        }
        one(out, paint, checked)?;
    }
    if all.len() > 1 {
        let count = |verdict| all.iter().filter(|checked| checked.verdict == verdict).count();
        let parts = [Verdict::Verified, Verdict::NotVerified, Verdict::CouldNotTell]
            .map(|verdict| (count(verdict), verdict))
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, verdict)| format!("{count} {verdict}"));
        let parts: Vec<String> = parts.collect();
        let all = paint.paint(role(verdict(all)), &parts.join(", "));
        writeln!(out, "\n{all}")?;
    }
    outdated_text(out, paint, outdated(all))
}

fn one(out: &mut impl Write, paint: Paint, checked: &Checked) -> io::Result<()> {
    let place = paint.paint(Role::Strong, &checked.place);
    let verdict = paint.paint(role(checked.verdict), &checked.verdict.to_string());
    writeln!(out, "{place}  {verdict}")?;
    if checked.claim.is_some() || checked.origin.is_some() {
        writeln!(out, "  {}: {}", release(checked), printable(&checked.tests_passed()))?;
    }
    for level in [Level::Error, Level::Warning] {
        let of_level = checked.outcomes.iter().filter(|o| o.rule.info().level == level);
        for outcome in of_level.filter(|outcome| !outcome.findings().is_empty()) {
            broken(out, paint, outcome)?;
        }
    }
    for outcome in &checked.outcomes {
        if let Status::CouldNotTell(reason) = &outcome.status {
            let word = paint.paint(Role::Warn, &format!("could not tell[{}]", outcome.rule));
            writeln!(out, "  {word} {}", printable(reason))?;
        }
    }
    for (reason, rules) in not_checked(&checked.outcomes) {
        for line in listed(format!("not checked because {reason}:"), &rules) {
            writeln!(out, "  {}", paint.paint(Role::Quiet, &line))?;
        }
    }
    Ok(())
}

/// The release that a place was checked for, and where it comes from.
fn release(checked: &Checked) -> String {
    let Some(claim) = checked.claim else { return "unknown release".to_owned() };
    let source = match claim.by {
        ClaimSource::Request => "as requested",
        ClaimSource::Directory => "from its directory",
        ClaimSource::Log => "from its log",
    };
    format!("{} ({source})", claim.minor)
}

/// A text followed by a list of rules, broken into lines.
fn listed(begin: String, rules: &[Rule]) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = begin;
    for (index, rule) in rules.iter().enumerate() {
        let id = rule.info().id;
        let comma = if index + 1 < rules.len() { "," } else { "" };
        if line.len() + 1 + id.len() + comma.len() > COLUMNS {
            lines.push(std::mem::replace(&mut line, " ".to_owned()));
        }
        line = format!("{line} {id}{comma}");
    }
    lines.push(line);
    lines
}

fn broken(out: &mut impl Write, paint: Paint, outcome: &Outcome) -> io::Result<()> {
    let info = outcome.rule.info();
    let role = if info.level == Level::Error { Role::Bad } else { Role::Warn };
    let word = paint.paint(role, &format!("{}[{}]", info.level, info.id));
    writeln!(out, "  {word} expected: {} ({})", info.title, info.origin)?;
    let findings = outcome.findings();
    for finding in findings.iter().take(SHOWN) {
        writeln!(out, "    {}", located(finding))?;
    }
    if findings.len() > SHOWN {
        writeln!(
            out,
            "    … and {} more (multibeam verify --format json shows all)",
            findings.len() - SHOWN
        )?;
    }
    writeln!(out, "    {}", paint.paint(Role::Quiet, &format!("hint: {}", info.advice)))
}

fn located(finding: &Finding) -> String {
    let message = printable(&shorten(&finding.message, MESSAGE));
    match (&finding.file, finding.line) {
        (Some(file), Some(line)) => format!("{}:{line}: {message}", printable(file)),
        (Some(file), None) => format!("{}: {message}", printable(file)),
        (None, _) => message,
    }
}

fn role(verdict: Verdict) -> Role {
    match verdict {
        Verdict::Verified => Role::Good,
        Verdict::NotVerified => Role::Bad,
        Verdict::CouldNotTell => Role::Warn,
    }
}

/// Prints the table of all rules: name, level, who demands it, what is expected, and a hint.
///
/// # Errors
/// If the output cannot be written.
pub fn rules_text(out: &mut impl Write) -> io::Result<()> {
    let head = [("rule", 20), ("level", 7), ("demanded by", 16), ("expected", 0)];
    let mut table = Table::new(head.map(|(title, least)| Column::left(title).at_least(least)));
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
        let lines = listed("not checked, x:".to_owned(), Rule::ALL);
        assert!(lines.len() > 2 && lines.iter().all(|line| line.len() <= COLUMNS), "{lines:?}");
        assert!(lines[1].starts_with("  ") && lines[0].ends_with(','), "{lines:?}");
        let ids: Vec<&str> = Rule::ALL.iter().map(|rule| rule.info().id).collect();
        let words = lines.join(" ");
        let words = words.strip_prefix("not checked, x:").unwrap().split_whitespace();
        assert_eq!(words.collect::<Vec<_>>().join(" "), ids.join(", "));
        assert_eq!(listed("a:".to_owned(), &[Rule::PrTitle]), ["a: pr-title"]);
    }
}

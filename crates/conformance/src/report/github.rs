//! Prints verification findings as GitHub Actions annotations, which appear at the lines of a pull request's files.

use std::io::{self, Write};

use multibeam_text::{github, with_hint};

use super::outdated_warning;
use super::paint::printable;
use crate::rules::{Level, Status};
use crate::verify::VerificationReport;

pub(super) fn write(out: &mut impl Write, verifications: &[VerificationReport]) -> io::Result<()> {
    if let Some(outdated) = outdated_warning(verifications) {
        writeln!(out, "::warning title=outdated::{}", escape_data(&outdated.to_string()))?;
    }
    for report in verifications {
        for outcome in &report.outcomes {
            let level =
                if outcome.affects_verdict(report.strict) { Level::Error } else { Level::Warning };
            let info = outcome.rule.info();
            if let Status::CouldNotTell(reason) = &outcome.status {
                writeln!(
                    out,
                    "::error title={}::could not tell: {}",
                    escape_property(info.id),
                    escape_data(reason)
                )?;
            }
            for finding in outcome.findings() {
                let mut location = String::new();
                if let Some(file) = &finding.file {
                    location = format!("file={},", escape_property(file));
                }
                if let Some(line) = finding.line {
                    location.push_str(&format!("line={line},"));
                }
                let text = escape_data(&with_hint(&finding.message, info.advice));
                writeln!(out, "::{level} {location}title={}::{text}", escape_property(info.id))?;
            }
        }
        // `place` is the path of the verified directory. It must not start the line: if it began with `::`, GitHub
        // would run the line as a workflow command.
        let line = format!("{}: {}", report.verdict, report.place);
        writeln!(out, "{}", github::escape_legacy_commands(&printable(&line)))?;
    }
    Ok(())
}

fn escape_data(text: &str) -> String {
    printable(&github::escape_message(text))
}

fn escape_property(text: &str) -> String {
    printable(&github::escape_property(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(escape_data("a\n\u{1b}[2J"), "a%0A\\u{1b}[2J");
        assert_eq!(escape_property("a:\u{1b}"), "a%3A\\u{1b}");
    }
}

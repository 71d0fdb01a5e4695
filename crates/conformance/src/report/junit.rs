//! Prints verification results as JUnit XML, with a suite for each verified directory and a case for each rule.

use std::io::{self, Write};

use multibeam_text::junit::{self, Case, Suite};

use super::paint::printable;
use crate::rules::{Finding, Outcome, Status};
use crate::verify::VerificationReport;

pub(super) fn write(out: &mut impl Write, verifications: &[VerificationReport]) -> io::Result<()> {
    out.write_all(junit::write(&verifications.iter().map(suite).collect::<Vec<_>>()).as_bytes())
}

/// The suite for one verified directory, named after the directory's path (`report.place`).
fn suite(report: &VerificationReport) -> Suite {
    let outdated =
        report.outdated.iter().map(|outdated| ("outdated".to_owned(), outdated.to_string()));
    let cases = report.outcomes.iter().map(|outcome| case(outcome, report)).collect();
    Suite { name: printable(&report.place), properties: outdated.collect(), cases }
}

fn case(outcome: &Outcome, report: &VerificationReport) -> Case {
    let info = outcome.rule.info();
    let name = format!("{}: {}", info.id, info.title);
    let mut case = Case { name, classname: printable(&report.place), ..Case::default() };
    if let Status::NotChecked(reason) | Status::CouldNotTell(reason) = &outcome.status {
        case.outcome = junit::Outcome::Skipped;
        case.message = reason.to_string();
    } else if !outcome.findings().is_empty() {
        let lines: Vec<String> = outcome.findings().iter().map(format_finding).collect();
        case.text = format!("{}\nhint: {}", lines.join("\n"), info.advice);
        // A finding that does not change the verdict must not fail the CI job.
        if outcome.affects_verdict(report.strict) {
            case.outcome = junit::Outcome::Failed;
        }
    }
    case
}

fn format_finding(finding: &Finding) -> String {
    let location = match (&finding.file, finding.line) {
        (Some(file), Some(line)) => format!("{file}:{line}: "),
        (Some(file), None) => format!("{file}: "),
        (None, _) => String::new(),
    };
    printable(&format!("{location}{}", finding.message))
}

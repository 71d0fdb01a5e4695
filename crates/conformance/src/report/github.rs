//! Annotations, which GitHub shows at the lines of a pull request's files.

use std::io::{self, Write};

use multibeam_model::github;

use super::outdated;
use super::paint::printable;
use crate::rules::{Level, Status};
use crate::verify::Checked;

pub(super) fn write(out: &mut impl Write, all: &[Checked]) -> io::Result<()> {
    if let Some(outdated) = outdated(all) {
        writeln!(out, "::warning title=outdated::{}", data(&outdated.to_string()))?;
    }
    for checked in all {
        for outcome in &checked.outcomes {
            let level = if outcome.counts(checked.strict) { Level::Error } else { Level::Warning };
            let info = outcome.rule.info();
            if let Status::CouldNotTell(reason) = &outcome.status {
                writeln!(
                    out,
                    "::error title={}::could not tell: {}",
                    property(info.id),
                    data(reason)
                )?;
            }
            for finding in outcome.findings() {
                let mut place = String::new();
                if let Some(file) = &finding.file {
                    place = format!("file={},", property(file));
                }
                if let Some(line) = finding.line {
                    place.push_str(&format!("line={line},"));
                }
                let text = data(&format!("{} (hint: {})", finding.message, info.advice));
                writeln!(out, "::{level} {place}title={}::{text}", property(info.id))?;
            }
        }
        // The verdict comes first, because a line that begins with `::` would be a command.
        let line = format!("{}: {}", checked.verdict, checked.place);
        writeln!(out, "{}", github::no_command(&printable(&line)))?;
    }
    Ok(())
}

fn data(text: &str) -> String {
    printable(&github::data(text))
}

fn property(text: &str) -> String {
    printable(&github::property(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(data("a\n\u{1b}[2J"), "a%0A\\u{1b}[2J");
        assert_eq!(property("a:\u{1b}"), "a%3A\\u{1b}");
    }
}

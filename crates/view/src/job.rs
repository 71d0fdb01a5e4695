//! The summary and the annotations of a job on GitHub. They say what the summary in a terminal says, but begin with
//! why the run did not pass.

use std::fmt::Write as _;

use multibeam_model::github::{data, property};
use multibeam_model::markdown::{block, code};
use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_results::{Conclusion, RunJson};
use multibeam_runner::shards::Shard;
use multibeam_text::{clean, clean_lines, cut, fit};

use super::failed::{MAX_CAUSES, MAX_FAILURES, MESSAGE_LINES, Reported, describe, excerpt, title};
use super::failures::{Failing, by_spec};
use super::summary::table;
use crate::style::Style;

/// How many errors GitHub shows for a step.
const MAX_ANNOTATIONS: usize = 10;

/// Most columns of a name, or of a line of a message.
const MAX_COLUMNS: usize = 400;

/// Most bytes of a cause or a note.
const MAX_TEXT: usize = 2000;

/// GitHub drops a summary of more than 1 MiB. This leaves room for the lines that end it.
const MAX_SUMMARY: usize = 900 << 10;

/// A run, with what its reports say about failures.
#[derive(Debug)]
pub struct JobView<'a> {
    /// The run's `run.json`.
    pub run: &'a RunJson,
    /// The last status of the run.
    pub status: &'a RunStatus,
    /// What the run's reports say about its failures.
    pub reported: &'a Reported,
}

impl JobView<'_> {
    /// The summary in Markdown, with sections on flakes and known failures.
    #[doc(hidden)]
    pub fn markdown(&self, conclusion: &Conclusion) -> String {
        let mut parts = vec![format!("## {}{}\n", self.headline(), conclusion.caveat())];
        for (title, more) in self.causes() {
            parts.push(format!("**Cause:** {}\n\n{}", code(&title), block("text", &more)));
        }
        for (target, cause) in self.incomplete() {
            parts.push(format!("**Not everything ran in {}:** {}\n", code(&target), code(&cause)));
        }
        parts.extend(conclusion.sections().iter().map(crate::triage::markdown));
        let failing = by_spec(self.status);
        if !failing.is_empty() {
            parts.push(format!("### {}\n", title(self.status, &failing)));
        }
        for one in failing.iter().take(MAX_FAILURES) {
            let (name, reason) = (code(&line(one.spec)), block("text", &self.reason(one)));
            parts.push(format!("**{}** {name}\n\n{reason}", one.state));
        }
        if failing.len() > MAX_FAILURES {
            parts.push(format!(
                "And {} more, all in the HTML report.\n",
                failing.len() - MAX_FAILURES
            ));
        }
        let targets =
            Vec::from_iter(table(self.status).iter().map(|line| line.paint(Style::PLAIN)));
        parts.push(block("text", &targets.join("\n")));
        parts.extend(
            self.run.notes.iter().map(|note| format!("- {}\n", code(&clean(cut(note, MAX_TEXT))))),
        );
        let mut out = String::new();
        for part in parts {
            if out.len() + part.len() <= MAX_SUMMARY {
                let _ = writeln!(out, "{part}");
            }
        }
        out + &format!("All details are in `index.html` of run {}.\n", code(&clean(&self.run.run)))
    }

    /// The annotations, with known failures last. A job that passes gets warnings instead.
    #[doc(hidden)]
    pub fn commands(&self, conclusion: &Conclusion) -> String {
        let level = if conclusion.has_passed() { "warning" } else { "error" };
        let known = || conclusion.triage().notes.iter().flat_map(|notes| &notes.known);
        let incomplete = self
            .incomplete()
            .map(|(target, cause)| (format!("Not everything ran in {target}"), cause));
        let mut failing = by_spec(self.status);
        failing.sort_by_key(|one| known().any(|note| note.spec == one.spec));
        let failures = failing.iter().map(|one| (line(one.spec), self.reason(one)));
        let mut errors =
            Vec::from_iter(self.causes().chain(incomplete).chain(failures).take(MAX_ANNOTATIONS));
        if errors.is_empty() && self.run.verdict != Some(Verdict::Passed) {
            errors.push((
                self.headline(),
                clean_lines(cut(&self.run.not_certifiable.join("\n"), MAX_TEXT)),
            ));
        }
        if errors.is_empty() && !conclusion.has_passed() {
            errors.push((
                self.headline() + conclusion.caveat(),
                clean_lines(cut(&conclusion.reasons().join("\n"), MAX_TEXT)),
            ));
        }
        let error = |(title, text): &(String, String)| {
            format!("::{level} title={}::{}\n", property(title), data(text))
        };
        errors.iter().map(error).collect()
    }

    /// The known causes, each with its proof and what to do.
    fn causes(&self) -> impl Iterator<Item = (String, String)> {
        self.reported.causes.iter().take(MAX_CAUSES).map(describe).map(|(title, more)| {
            (line(&title), Vec::from_iter(more.iter().map(|text| line(text))).join("\n"))
        })
    }

    fn headline(&self) -> String {
        let shard = self.run.targets.first().and_then(|target| Shard::of(&target.labels));
        let what = shard.map_or("The run".to_owned(), |shard| format!("Shard {shard}"));
        match self.run.verdict {
            Some(verdict @ (Verdict::Passed | Verdict::Failed)) => format!("{what} {verdict}"),
            Some(verdict) => format!("{what} is {verdict}"),
            None => format!("{what} has not ended"),
        }
    }

    /// The targets in which specs were not run, and why.
    fn incomplete(&self) -> impl Iterator<Item = (String, String)> {
        let targets =
            self.run.targets.iter().filter(|target| target.verdict != Some(Verdict::Passed));
        targets.filter_map(|target| {
            Some((line(&target.name), clean(cut(target.cause.as_ref()?, MAX_TEXT))))
        })
    }

    /// The message of a failure, its place in the source, and its targets.
    fn reason(&self, one: &Failing<'_>) -> String {
        let reason = self.reported.reason(one);
        let mut lines =
            excerpt(reason.map_or(one.message, |reason| &reason.message), MESSAGE_LINES);
        let place = reason.map(|reason| &reason.place).filter(|place| !place.is_empty());
        lines.extend(place.map(|place| format!("at {place}")));
        if self.status.targets.len() > 1 {
            let names =
                Vec::from_iter(one.targets.iter().map(|at| self.status.targets[*at].name.as_str()));
            lines.push(format!("in {}", names.join(", ")));
        }
        Vec::from_iter(lines.iter().map(|text| line(text))).join("\n")
    }
}

fn line(text: &str) -> String {
    fit(&clean(text), MAX_COLUMNS)
}

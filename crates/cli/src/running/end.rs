//! The end of a run that was followed: the summary and the exit status.

use std::path::Path;

use multibeam_model::SpecState;
use multibeam_model::spec_text::finds;
use multibeam_reader::plugins::is_plugin_test;
use multibeam_results::RunJson;
use multibeam_results::summary::{RunState, Summary};
use multibeam_runner::page::Written;
use multibeam_runner::runs::paste::{RunAt, command, rerun_words};
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::summarize::summarize;
use multibeam_runner::{Conclusion, Outcome};
use multibeam_view::failed::{Reason, Reported};
use multibeam_view::summary::text;

use super::last_line::{LastLine, with_conclusion};
use crate::error::{CliError, Exit};
use crate::terminal::{print_text, say, shown_path};
use crate::view::Look;

/// A shorter part of a spec's name would not tell a person which spec is meant.
const MIN_SELECTOR: usize = 12;

/// With more failures than this, names are not shortened: each is compared with all others.
const MAX_COMPARED: usize = 200;

/// Prints the summary of a run, and gives its exit status. `place` is where commands find the run.
pub(crate) fn show(
    outcome: &Outcome,
    place: RunAt<'_>,
    look: Look,
    last: LastLine,
) -> Result<Exit, CliError> {
    let Outcome { status, summary, directory, page } = outcome;
    let summary =
        if status.verdict.is_some() { summary.clone() } else { summary.clone().stopped() };
    let state = status.verdict.map_or(RunState::Stopped, |_| RunState::of_files(&summary));
    let found = RunResults { directory: directory.path().to_owned(), summary };
    let summary = summarize(&found, state, status)?;
    print(&summary, &found, page, place, look)?;
    summary.conclusion.map_or(Ok(Exit::INCOMPLETE), |conclusion| last.end(&conclusion))
}

/// `run.json` as `--json` prints it: with the conclusion, if that says more than the verdict.
pub(crate) fn json(summary: String, conclusion: &Conclusion) -> Result<String, CliError> {
    Ok(if conclusion.sections().is_empty() {
        summary
    } else {
        with_conclusion(&summary, conclusion)?
    } + "\n")
}

/// Prints the summary of a run, with what its reports say about failures, and where its page is. With `--json`, only
/// the remark on its state is printed, to standard error.
pub(crate) fn print(
    summary: &Summary<'_>,
    found: &RunResults,
    written: &Written,
    place: RunAt<'_>,
    look: Look,
) -> Result<(), CliError> {
    if !look.json {
        let reported = reported(&found.summary, &found.directory, written, place);
        let directory = found.directory.to_string_lossy();
        print_text(&text(
            summary,
            &reported,
            written,
            Some(&shown_path(&directory)),
            look.style(),
        ))?;
    }
    summary.remark().into_iter().for_each(say);
    Ok(())
}

/// What the reports of a run say about its failures.
pub(crate) fn reported(
    found: &RunJson,
    directory: &Path,
    written: &Written,
    place: RunAt<'_>,
) -> Reported {
    let rerun = rerun_words(found, directory);
    let failed = found.targets.iter().flat_map(|target| &target.failures);
    let failed = Vec::from_iter(failed.map(|failure| failure.spec.as_str()));
    let mut reported = Reported { causes: written.causes.clone(), ..Reported::default() };
    for (index, target) in found.targets.iter().enumerate() {
        for (spec, failure) in written.failures(index, target) {
            // `--resume` runs these, and `--rerun-failed` does not.
            let is_stopped = target.ended.is_none()
                && target
                    .failures
                    .iter()
                    .any(|one| one.spec == spec && one.state == SpecState::Interrupted);
            let reason = Reason {
                message: written.message(failure),
                place: failure.place.clone(),
                again: if is_stopped || is_plugin_test(spec) {
                    String::new()
                } else {
                    command(&[&rerun[..], &["--spec", selector(spec, &failed)]].concat(), place)
                },
            };
            reported.reasons.insert((index, spec.to_owned()), reason);
        }
    }
    if reported.reasons.values().any(|reason| !reason.again.is_empty()) {
        reported.logs = command(&["logs", &found.run, "--failed"], place);
        reported.again = command(&rerun, place);
    }
    let page = written.page.as_ref().map(|page| shown_path(&page.to_string_lossy()).into_owned());
    reported.page = page.unwrap_or_default();
    reported
}

/// A value for `--spec` that selects only `spec` among the `failed` ones: the last few words before its tags, or else
/// its whole name, which `--spec` takes as exact.
fn selector<'a>(spec: &'a str, failed: &[&str]) -> &'a str {
    let mut words = spec;
    while let Some((before, _tag)) = words.rsplit_once(" [").filter(|_| words.ends_with(']')) {
        words = before;
    }
    let is_unique = |part: &str| {
        failed.len() <= MAX_COMPARED
            && failed.iter().all(|name| *name == spec || !finds(part, name))
    };
    let mut endings = words.rmatch_indices(' ').map(|(at, _)| &words[at + 1..]);
    endings.find(|ending| ending.len() >= MIN_SELECTOR && is_unique(ending)).unwrap_or(spec)
}

#[cfg(test)]
mod tests {
    use super::selector;

    #[test]
    fn a_few_words_select_one_failed_spec() {
        let cases = [
            (
                "[sig-a] Services serve an endpoint from pods [Slow] [Conformance]",
                "endpoint from pods",
            ),
            ("[sig-a] Secrets are mounted as a volume", "Secrets are mounted as a volume"),
            ("[sig-a] Config maps are mounted as a volume", "maps are mounted as a volume"),
            ("[sig-a] Pods can be updated", "[sig-a] Pods can be updated"),
            ("[sig-a] Pods can be updated twice", "updated twice"),
        ];
        for (spec, expected) in cases {
            assert_eq!(selector(spec, &cases.map(|(spec, _)| spec)), expected);
        }
    }
}

//! Prints the final summary of a run, and derives its exit status.

use std::path::Path;

use multibeam_live_view::failed::{RunFailureDetails, SpecFailureDetails};
use multibeam_live_view::summary::render_summary;
use multibeam_model::spec_text::matches_query;
use multibeam_reader::RunResults;
use multibeam_reader::plugins::is_plugin_test;
use multibeam_run_format::RunJson;
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_runner::{Conclusion, Outcome};
use multibeam_runs::page::HtmlReport;
use multibeam_runs::paste::{RunAt, format_command, rerun_args};
use multibeam_runs::summarize::summarize_results;

use super::last_json_line::{LastJsonLine, with_conclusion};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::terminal::{print_message, print_text, shown_path};
use crate::view::DisplayOptions;

/// The minimum length of a suggested `--spec` value. A shorter one would not identify the spec to a reader.
const MIN_SELECTOR_LEN: usize = 12;

/// With more failures than this, suggested `--spec` values are full spec names, because finding a unique short form
/// takes quadratic time.
const MAX_COMPARED_FAILURES: usize = 200;

/// Prints the summary of a run, and returns its exit status. Suggested commands refer to the run at `location`.
pub(crate) fn print_outcome(
    outcome: &Outcome,
    location: RunAt<'_>,
    display: DisplayOptions,
    last_json_line: LastJsonLine,
) -> Result<Exit, CliError> {
    let Outcome { status, summary, directory, page: report } = outcome;
    let summary =
        if status.verdict.is_some() { summary.clone() } else { summary.clone().stopped() };
    let state = status.verdict.map_or(RunState::Stopped, |_| RunState::from_run_json(&summary));
    let results = RunResults { directory: directory.path().to_owned(), summary };
    let summary = summarize_results(&results, state, status)?;
    print_summary(&summary, &results, report, location, display)?;
    summary.conclusion.map_or(Ok(Exit::INCOMPLETE), |conclusion| {
        last_json_line.print_with_conclusion(&conclusion)
    })
}

/// Returns `run.json` as `--json` prints it. The conclusion (the outcome after known failures are considered) is added
/// if it has details to report.
pub(crate) fn summary_json(run_json: String, conclusion: &Conclusion) -> Result<String, CliError> {
    Ok(if conclusion.display_sections().is_empty() {
        run_json
    } else {
        with_conclusion(&run_json, conclusion)
            .and_then(|object| serde_json::to_string_pretty(&object))
            .or_exit_status(Exit::ENVIRONMENT)?
    } + "\n")
}

/// Prints a run's summary, its failure details, and the path of its HTML report, unless `--json` was given. If the
/// run's state needs an explanation, that is always printed, to standard error.
pub(crate) fn print_summary(
    summary: &Summary<'_>,
    results: &RunResults,
    report: &HtmlReport,
    location: RunAt<'_>,
    display: DisplayOptions,
) -> Result<(), CliError> {
    if !display.json {
        let details =
            failure_details(summary, &results.summary, &results.directory, report, location);
        let directory = results.directory.to_string_lossy();
        print_text(&render_summary(
            summary,
            &details,
            report,
            Some(&shown_path(&directory)),
            display.style(),
        ))?;
    }
    summary.state_explanation().into_iter().for_each(print_message);
    Ok(())
}

/// Collects the failure messages and causes from a run's report. In the result, `place` is a failure's source location,
/// `again` is a command that reruns the failed spec or specs, and `page` is the path of the HTML report.
pub(crate) fn failure_details(
    summary: &Summary<'_>,
    run: &RunJson,
    directory: &Path,
    report: &HtmlReport,
    location: RunAt<'_>,
) -> RunFailureDetails {
    let rerun = rerun_args(run, directory);
    let failed_specs = run.targets.iter().flat_map(|target| &target.failures);
    let failed_specs = Vec::from_iter(failed_specs.map(|failure| failure.spec.as_str()));
    let mut details =
        RunFailureDetails { causes: report.causes.clone(), ..RunFailureDetails::default() };
    for (index, target) in run.targets.iter().enumerate() {
        for (spec, failure) in report.failures(index, target) {
            // Specs interrupted by a stop are rerun by `--resume`, not by `--rerun-failed`.
            let mut failures = summary.status.targets[index].failures.iter();
            let is_stopped =
                failures.any(|other| other.spec == spec && summary.is_interrupted(index, other));
            let spec_details = SpecFailureDetails {
                message: report.failure_message(failure),
                place: failure.place.clone(),
                again: if is_stopped || is_plugin_test(spec) {
                    String::new()
                } else {
                    format_command(
                        &[&rerun[..], &["--spec", spec_selector(spec, &failed_specs)]].concat(),
                        location,
                    )
                },
            };
            details.reasons.insert((index, spec.to_owned()), spec_details);
        }
    }
    if details.reasons.values().any(|spec_details| !spec_details.again.is_empty()) {
        details.logs = format_command(&["logs", &run.run, "--failed"], location);
        details.again = format_command(&rerun, location);
    }
    let report_path = report
        .page
        .as_ref()
        .map(|report_path| shown_path(&report_path.to_string_lossy()).into_owned());
    details.page = report_path.unwrap_or_default();
    details
}

/// A value for `--spec` that selects only `spec` among the `failed` specs: the last few words before its trailing
/// `[tags]`. If no such words are unique, returns the full name, which `--spec` matches exactly.
fn spec_selector<'a>(spec: &'a str, failed: &[&str]) -> &'a str {
    let mut untagged = spec;
    while let Some((before, _tag)) = untagged.rsplit_once(" [").filter(|_| untagged.ends_with(']'))
    {
        untagged = before;
    }
    let is_unique = |part: &str| {
        failed.len() <= MAX_COMPARED_FAILURES
            && failed.iter().all(|name| *name == spec || !matches_query(part, name))
    };
    let mut suffixes = untagged.rmatch_indices(' ').map(|(index, _)| &untagged[index + 1..]);
    suffixes.find(|suffix| suffix.len() >= MIN_SELECTOR_LEN && is_unique(suffix)).unwrap_or(spec)
}

#[cfg(test)]
mod tests {
    use super::spec_selector;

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
            assert_eq!(spec_selector(spec, &cases.map(|(spec, _)| spec)), expected);
        }
    }
}

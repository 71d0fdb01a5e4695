//! Builds the [`Summary`] of a run from the files in its directory.

use multibeam_model::status::RunStatus;
use multibeam_reader::RunResults;
use multibeam_reader::own::{determine_run_state, no_results_reason, read_expected_results};
use multibeam_run_dir::{other_writing_host, was_executed_in};
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::problem::ProblemKind;
use multibeam_run_format::summary::{Interruption, RunState, Summary};
use multibeam_support::error::Error;

use crate::conclusion::read_conclusion;
use crate::find::is_merged;
use crate::page::failed_suite_nodes;
use crate::paste::{RunAt, format_command};

/// Summarizes a run. `results` must already include the plugin results. `live_status` is the status built from the
/// run's events.
///
/// # Errors
/// When the run's conclusion (whether its CI job passes) cannot be read.
pub fn summarize_results(
    results: &RunResults,
    state: RunState,
    live_status: &RunStatus,
) -> Result<Summary<'static>, Error> {
    let (conclusion, directory) = (read_conclusion(results)?, RunDirectory::at(&results.directory));
    // `run.json` is written before triage classifies the failures. A run that looks ended may have been interrupted
    // between these two steps.
    let is_triage_pending = conclusion
        .triage()
        .problems
        .iter()
        .any(|problem| problem.kind == ProblemKind::TriageUnfinished);
    let state = match state {
        RunState::Ended if is_triage_pending && was_executed_in(&directory) => RunState::Stopped,
        RunState::Ended if is_triage_pending && !is_merged(&results.directory) => RunState::Unknown,
        state => state,
    };
    let summary =
        Summary::from_run_json(&results.summary, state, &with_suite_nodes(results, live_status));
    Ok(with_resume_command(summary.with_conclusion(Some(conclusion)), &directory))
}

/// Returns `live_status` with the failed suite-level nodes, such as `BeforeSuite`, read from the Ginkgo reports. This
/// is needed only after a stop or a cancel, because the count in `run.json` then mixes interrupted nodes with real
/// failures.
fn with_suite_nodes(results: &RunResults, live_status: &RunStatus) -> RunStatus {
    let (run, mut live_status) = (&results.summary, live_status.clone());
    live_status.targets.resize_with(run.targets.len(), Default::default);
    let read = std::cell::LazyCell::new(|| results.read());
    for (index, (target, target_status)) in
        run.targets.iter().zip(&mut live_status.targets).enumerate()
    {
        let has_failed_nodes =
            target.specs.as_ref().is_some_and(|specs| specs.failed_suite_nodes > 0);
        if has_failed_nodes
            && (run.is_cancelled_or_unfinished()
                || Interruption::from_run_json(run, target).may_have_occurred())
        {
            target_status.failures.retain(|failure| failure.attempt.is_some());
            target_status.failures.extend(failed_suite_nodes(&read.targets[index]));
        }
    }
    live_status
}

/// Like [`summarize_results`], but never fails: a run whose conclusion cannot be read counts as not passed.
pub fn summarize_best_effort(
    results: &RunResults,
    state: RunState,
    live_status: &RunStatus,
) -> Summary<'static> {
    summarize_results(results, state, live_status).unwrap_or_else(|_| {
        Summary::from_run_json(&results.summary, state, live_status).with_conclusion(None)
    })
}

/// Summarizes any run from its files alone. The run's database is not opened, so this does not block a concurrent
/// resume.
pub fn summarize_directory(directory: &RunDirectory) -> Summary<'static> {
    if let Some(results) =
        RunResults::try_in_directory(directory.path()).map(RunResults::with_plugins)
    {
        return summarize_best_effort(&results, results.state(), &RunStatus::default());
    }
    let (run, state) = (directory.name(), determine_run_state(directory, None));
    let expected_results = read_expected_results(directory.path()).ok().flatten();
    if let (Some(expected_results), Some(reason), RunState::NotStarted) =
        (&expected_results, no_results_reason(directory), state)
    {
        let run = expected_results.placeholder_summary(run, &format!("it {reason}"));
        return Summary::from_run_json(&run, state, &RunStatus::default());
    }
    let name =
        std::fs::read_to_string(directory.name_file_path()).ok().or_else(|| expected_results?.name);
    let status = RunStatus { run, name: name.unwrap_or_default(), ..RunStatus::default() };
    with_resume_command(Summary::without_results(state, status), directory)
}

/// Adds the `multibeam run --resume` command to the summary, if the run can be resumed from this directory.
fn with_resume_command(
    mut summary: Summary<'static>,
    directory: &RunDirectory,
) -> Summary<'static> {
    if (summary.state.is_resumable()
        || summary.state == RunState::Unknown
        || summary.has_lost_cluster())
        && was_executed_in(directory)
    {
        let force = other_writing_host(directory).map(|_| "--force");
        let name = directory.name();
        let args = Vec::from_iter(["run", "--resume", &name].into_iter().chain(force));
        summary.resume_command = Some(format_command(&args, RunAt::Here(directory.results())));
    }
    summary
}

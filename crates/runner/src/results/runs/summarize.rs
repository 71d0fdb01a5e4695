//! The [`Summary`] of a run, from its directory.

use multibeam_model::status::RunStatus;
use multibeam_reader::RunResults;
use multibeam_reader::own::{absence, expected, state};
use multibeam_results::layout::RunDirectory;
use multibeam_results::problem::Kind;
use multibeam_results::summary::{Interruption, RunState, Summary};
use multibeam_state::{has_run_here, writing_host};

use super::conclusion::conclude;
use super::paste::{RunAt, command};
use crate::addons::shards::is_merged;
use crate::results::page::failed_suite_nodes;
use crate::support::error::Error;

/// The summary of a run in a state. `found` includes its plugins, and `watched` is what its events have told.
///
/// # Errors
/// When its conclusion cannot be read.
pub fn summarize(
    found: &RunResults,
    state: RunState,
    watched: &RunStatus,
) -> Result<Summary<'static>, Error> {
    let (conclusion, directory) = (conclude(found)?, RunDirectory::at(&found.directory));
    // `run.json` has its verdict before the results are examined.
    let is_open = conclusion.triage().problems.iter().any(|of| of.kind == Kind::Unexamined);
    let state = match state {
        RunState::Ended if is_open && has_run_here(&directory) => RunState::Stopped,
        RunState::Ended if is_open && !is_merged(&found.directory) => RunState::Unknown,
        state => state,
    };
    let summary = Summary::stored(&found.summary, state, &with_suite_nodes(found, watched));
    Ok(with_resume(summary.concluded(Some(conclusion)), &directory))
}

/// `run.json` only counts suite nodes. After a stop or a cancel, the reports say which were only interrupted.
fn with_suite_nodes(found: &RunResults, watched: &RunStatus) -> RunStatus {
    let (run, mut watched) = (&found.summary, watched.clone());
    watched.targets.resize_with(run.targets.len(), Default::default);
    for (target, own) in run.targets.iter().zip(&mut watched.targets) {
        let has_nodes = target.specs.as_ref().is_some_and(|specs| specs.failed_suite_nodes > 0);
        if has_nodes && (run.is_cut_short() || Interruption::stored(run, target).is_possible()) {
            own.failures.retain(|failure| failure.attempt.is_some());
            own.failures.extend(failed_suite_nodes(found, target));
        }
    }
    watched
}

/// Like [`summarize`], but a run whose conclusion cannot be read has not passed.
#[must_use]
pub fn summarize_anyway(
    found: &RunResults,
    state: RunState,
    watched: &RunStatus,
) -> Summary<'static> {
    summarize(found, state, watched)
        .unwrap_or_else(|_| Summary::stored(&found.summary, state, watched).concluded(None))
}

/// The summary of any run, from its files alone. Its ledger stays closed, so that it can be resumed meanwhile.
#[must_use]
pub fn of_directory(directory: &RunDirectory) -> Summary<'static> {
    if let Some(found) = RunResults::of(directory.path()).map(RunResults::with_plugins) {
        return summarize_anyway(&found, found.state(), &RunStatus::default());
    }
    let (run, state) = (directory.name(), state(directory, None));
    let record = expected(directory.path()).ok().flatten();
    if let (Some(record), Some(why), RunState::NotStarted) = (&record, absence(directory), state) {
        let run = record.summary(run, &format!("it {why}"));
        return Summary::stored(&run, state, &RunStatus::default());
    }
    let name = std::fs::read_to_string(directory.title()).ok().or_else(|| record?.name);
    let status = RunStatus { run, name: name.unwrap_or_default(), ..RunStatus::default() };
    with_resume(Summary::without_results(state, status), directory)
}

fn with_resume(mut summary: Summary<'static>, directory: &RunDirectory) -> Summary<'static> {
    if (summary.state.is_resumable()
        || summary.state == RunState::Unknown
        || summary.has_lost_cluster())
        && has_run_here(directory)
    {
        let force = writing_host(directory).map(|_| "--force");
        let name = directory.name();
        let words = Vec::from_iter(["run", "--resume", &name].into_iter().chain(force));
        summary.resume = Some(command(&words, RunAt::Here(directory.results())));
    }
    summary
}

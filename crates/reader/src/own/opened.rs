//! Opens a run of Multibeam: its state, its counts, and whether its job passes, from all the files that bear on them.

use std::fs;
use std::path::Path;

use multibeam_model::outcome::Verdict;
use multibeam_run_dir::was_executed_in;
use multibeam_run_format::expected::EXPECTED_JSON;
use multibeam_run_format::layout::{MERGED_JSON, RunDirectory};
use multibeam_run_format::plugins::PluginJson;
use multibeam_run_format::problem::{Problem, ProblemKind};
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_run_format::summary::{HaltCause, RunState, Summary, TargetSummary};
use multibeam_run_format::triage::Triage;
use multibeam_run_format::{Conclusion, RunJson};

use super::stored::name_failed_nodes;
use super::triage::read_triage;
use super::{RunResults, determine_run_state, no_results_reason, read_expected_results};
use crate::checksums::ERROR_MARKER_FILE;
use crate::error::ReadError;
use crate::plugins;

/// A run of Multibeam that has written its results.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct OwnRun {
    /// The run's files. Their summary is `run.json` as it is stored: certification depends on the suite alone.
    pub files: RunResults,
    /// That summary with the tests and verdicts of the plugins.
    pub record: RunJson,
    /// The plugins of each target.
    pub plugins: Vec<Vec<PluginJson>>,
    /// The findings about failures, and the problems that `record` does not show.
    pub triage: Triage,
    /// Whether the run's job passes.
    pub conclusion: Conclusion,
    /// The run's state.
    pub state: RunState,
}

impl OwnRun {
    /// Opens a run: `run` is a directory with a `run.json`, or an id in `results`. Without it, the newest run is used.
    ///
    /// # Errors
    /// When there is none, it has no results, or one of its files is damaged.
    pub fn open(results: &Path, run: Option<&str>) -> Result<Self, ReadError> {
        Self::in_place(RunResults::open(results, run)?)
    }

    /// Opens the run in a directory.
    ///
    /// # Errors
    /// When it has no results, or one of its files is damaged.
    pub fn in_directory(directory: &Path) -> Result<Self, ReadError> {
        Self::in_place(RunResults::in_directory(directory.to_owned())?)
    }

    /// Opens the run in a directory, unless it has written no results.
    ///
    /// # Errors
    /// When one of its files is damaged.
    pub fn find(directory: &Path) -> Result<Option<Self>, ReadError> {
        RunResults::find(directory)?.map(Self::in_place).transpose()
    }

    /// Opens a run whose directory shows its state.
    ///
    /// # Errors
    /// When one of its files is damaged.
    pub fn in_place(files: RunResults) -> Result<Self, ReadError> {
        let state = files.state();
        Self::new(files, state)
    }

    /// Opens a run whose state the caller knows, such as one whose files were just copied or fetched.
    ///
    /// # Errors
    /// When one of its files is damaged. Damaged results of a plugin only make the run incomplete.
    pub fn new(files: RunResults, state: RunState) -> Result<Self, ReadError> {
        // Only the gate and `merge` need this file, but its damage is an error for every reader.
        if files.directory.join(EXPECTED_JSON).exists() {
            read_expected_results(&files.directory)?;
        }
        let mut triage = read_triage(&files.directory)?;
        if files.directory.join(ERROR_MARKER_FILE).exists() {
            triage.problems.push(Problem::new(ProblemKind::JobError));
        }
        let (mut record, plugins) = add_plugins(&files);
        name_failed_nodes(&mut record, &files);
        let conclusion = Conclusion::new(&record, triage.clone());
        let state = state_with_triage(state, &conclusion, &files.directory);
        Ok(Self { files, record, plugins, triage, conclusion, state })
    }

    /// What every output shows of the run.
    pub fn summary(&self) -> Summary<'static> {
        Summary::from_run_json(self.record.clone(), self.state)
            .with_conclusion(self.conclusion.clone())
    }
}

/// The summary of the files with the tests and verdicts of their plugins, and the plugins of each target.
fn add_plugins(files: &RunResults) -> (RunJson, Vec<Vec<PluginJson>>) {
    let mut record = files.summary.clone();
    let mut all_plugins = Vec::new();
    for target in &mut record.targets {
        let directory = files.directory.join(&target.dir);
        all_plugins.push(plugins::add_to_summary(&files.summary, target, &directory));
        if files.verify_plugin_checksums(target).is_err() {
            record.verdict = record.verdict.max(Some(Verdict::Incomplete));
            target.verdict = target.verdict.max(Some(Verdict::Incomplete));
            target
                .cause
                .get_or_insert_with(|| HaltCause::described("the results of a plugin are damaged"));
        }
    }
    (record, all_plugins)
}

/// `run.json` is written before the failures are classified. A run that looks ended may have been interrupted between
/// these two steps.
fn state_with_triage(state: RunState, conclusion: &Conclusion, directory: &Path) -> RunState {
    let mut problems = conclusion.triage().problems.iter();
    let is_triage_pending = problems.any(|problem| problem.kind == ProblemKind::TriageUnfinished);
    if state != RunState::Ended || !is_triage_pending || directory.join(MERGED_JSON).exists() {
        state
    } else if was_executed_in(&RunDirectory::at(directory)) {
        RunState::Stopped
    } else {
        RunState::Unknown
    }
}

/// The summary of a run that has written no `run.json`. If it did not start, its planned targets are incomplete.
///
/// # Errors
/// When the record of its planned targets is damaged, or the run has ended and its results are gone.
pub fn summarize_without_results(run: &RunDirectory) -> Result<Summary<'static>, ReadError> {
    let expected = read_expected_results(run.path())?;
    let name = fs::read_to_string(run.name_file_path()).ok();
    let mut summary = Summary {
        run: run.name(),
        name: name.or_else(|| expected.as_ref()?.run_name().cloned()).unwrap_or_default(),
        state: determine_run_state(run, None),
        ..Summary::default()
    };
    if summary.state == RunState::Ended && !run.ledger().is_dir() {
        // It has written results, so this says why they cannot be read.
        RunResults::in_directory(run.path().to_owned())?;
    }
    if summary.state == RunState::NotStarted
        && let Some(expected) = expected
        && let Some(reason) = no_results_reason(run)
    {
        let target = |name: &String| TargetSummary {
            name: name.clone(),
            verdict: Some(Verdict::Incomplete),
            cause: Some(HaltCause::described(format!("it {reason}"))),
            ..TargetSummary::default()
        };
        summary.targets = expected.targets.keys().map(target).collect();
        summary.verdict = Some(Verdict::Incomplete);
        summary.have_tests_ended = true;
        summary.started = timestamp_from_go(&expected.created);
    }
    Ok(summary)
}

#[cfg(test)]
mod tests;

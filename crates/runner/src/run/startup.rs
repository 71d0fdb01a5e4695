//! Creates a new run's directory as early as possible. Other commands need the directory to stop the run, and the CI
//! check `multibeam grid --gate` needs it to notice a run that failed to start.

use std::path::Path;

use multibeam_model::run::TargetSpec;
use multibeam_reader::own;
use multibeam_run_format::context::SHARD_LABEL;
use multibeam_run_format::expected::{ExpectedResults, MatrixScope};
use multibeam_runfile::DEFAULT_RUN_NAME;
use multibeam_runs::request::RunRequest;
use multibeam_runs::request::options::RunOptions;
use multibeam_runs::{expected_results, past};
use multibeam_support::error::{Error, ErrorKind};

use super::builder::{Run, RunSource};
use super::control::Control;
use super::given_flags::GivenFlags;
use crate::addons::shards::Sharding;
use crate::engine::locked_run::LockedRun;
use crate::setup::run_file::load::LoadedRunFile;
use crate::setup::suites::selection::Selection;
use crate::setup::suites::selection::targets::target_name_for_binary;

/// The state of a starting run: the handle for stopping it, and the lock on its directory once the directory exists.
#[derive(Debug, Default)]
pub(super) struct RunStartup {
    pub(super) control: Control,
    pub(super) locked_run: Option<Box<LockedRun>>,
}

impl RunStartup {
    /// Creates the run's directory, unless it exists. `expected` lists the targets that should get results, if the run
    /// counts in the test history.
    pub(super) async fn create_directory(
        &mut self,
        results_dir: &Path,
        name: &str,
        expected: Option<ExpectedResults>,
    ) -> Result<(), Error> {
        if self.locked_run.is_some() {
            return Ok(());
        }
        let locked_run = LockedRun::create(results_dir, name, &self.control).await?;
        self.locked_run.insert(Box::new(locked_run)).record_expected_targets(expected)
    }

    /// Creates the run's directory as soon as the run file is parsed. Does nothing if no target is selected.
    pub(super) async fn create_dir_from_run_file(
        &mut self,
        run: &Run,
        options: &RunOptions,
        file: &LoadedRunFile,
    ) -> Result<(), Error> {
        let is_selected =
            |target: &&TargetSpec| run.only_target.as_ref().is_none_or(|name| *name == target.name);
        let mut targets: Vec<_> = file.run.targets.iter().filter(is_selected).cloned().collect();
        if targets.is_empty() {
            return Ok(());
        }
        let options = RunOptions { shard: Sharding::from(options).shard(), ..options.clone() };
        for target in &mut targets {
            target
                .labels
                .extend(options.shard.map(|shard| (SHARD_LABEL.to_owned(), shard.to_string())));
        }
        // Read the known failures here only from a regular file. They are read again later, and a pipe can be read only
        // once.
        let known_failures_path = options.notes.as_deref().filter(|path| path.is_file());
        let expected = expected_targets_record(run, &options, &file.run.name, &targets, Some(file))
            .map(|record| ExpectedResults {
                known_failures_text: known_failures_path
                    .and_then(|path| past::read_known_failures_text(path).ok()),
                ..record
            });
        self.create_directory(file.results_dir_for(&run.location), &file.run.name, expected).await
    }

    /// Creates the directory for a run whose targets are unknown, because it has no run file and its suite or cluster
    /// is unavailable. The targets of its job's previous run are assumed. A run with invalid flags gets no directory.
    pub(super) async fn create_dir_like_last_run(
        &mut self,
        run: &Run,
        selection: &Selection,
        error: &Error,
    ) -> Result<(), Error> {
        let is_unavailable =
            error.kind() == ErrorKind::Environment || selection.refers_to_missing_files();
        let is_recorded = is_unavailable && run.options.repeat.is_none();
        let Some(earlier) = is_recorded.then(|| previous_run_of_job(run, selection)).flatten()
        else {
            return Ok(());
        };
        let name = earlier.name.clone().unwrap_or_default();
        let record = expected_results::renewed(earlier);
        self.create_directory(run.location.results_dir(), &name, Some(record)).await
    }

    /// Records that the run failed to start, releases its directory, and returns `error`.
    pub(super) async fn record_failure(&mut self, error: Error) -> Error {
        if let Some(locked_run) = self.locked_run.take() {
            locked_run.release(Some(&error)).await;
        }
        error
    }
}

/// The record of the newest run of the same job, which has the same name and no run file. Several jobs may have the
/// default name, so such a run also needs the same suite and clusters. If none has, only the newest run can stand in.
fn previous_run_of_job(run: &Run, selection: &Selection) -> Option<ExpectedResults> {
    let name = selection.name.as_deref().unwrap_or(DEFAULT_RUN_NAME);
    let flags = GivenFlags::from_run(run);
    let target = selection.suite.as_deref().map(target_name_for_binary);
    let directories = own::all_run_directories(run.location.results_dir());
    let mut earlier = directories.iter().rev().filter_map(|directory| {
        Some((directory, own::read_expected_results(directory.path()).ok()??))
    });
    let is_candidate = |record: &ExpectedResults| {
        record.run_file.is_none()
            && record.scope == MatrixScope::Whole
            && record.name.as_deref().unwrap_or(DEFAULT_RUN_NAME) == name
    };
    let same_job = earlier.clone().find(|(directory, record)| {
        let stored = || RunRequest::load(directory).ok().flatten();
        is_candidate(record)
            && (selection.name.is_some()
                || target.as_ref().is_some_and(|name| record.targets.contains_key(name))
                || stored().is_some_and(|run| flags.has_same_suite_and_clusters(&run.flag_digests)))
    });
    same_job.or_else(|| earlier.next()).map(|(_, record)| record).filter(is_candidate)
}

/// Builds the record of a run's expected targets, without known failures; `None` if the run does not count in the test
/// history.
pub(super) fn expected_targets_record(
    run: &Run,
    options: &RunOptions,
    name: &str,
    targets: &[TargetSpec],
    file: Option<&LoadedRunFile>,
) -> Option<ExpectedResults> {
    if options.repeat.is_some() || matches!(run.source, RunSource::Retries(_)) {
        return None;
    }
    let scope = match (options.shard, &run.only_target) {
        (Some(shard), _) if shard.count() > 1 => MatrixScope::Shard,
        (_, Some(_)) => MatrixScope::Target,
        _ => MatrixScope::Whole,
    };
    let file = if matches!(run.source, RunSource::FileOrFlags(Some(_), _)) { file } else { None };
    Some(ExpectedResults {
        name: Some(name.to_owned()),
        ..expected_results::new_record(scope, targets, file.map(LoadedRunFile::outline))
    })
}

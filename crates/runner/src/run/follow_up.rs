//! Runs specs again after their run (the first run) has ended, in a separate follow-up run with the same targets. The
//! follow-up's results are written to a temporary directory inside the first run's directory.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::event::EventKind;
use multibeam_model::run::ProbeMode;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_reader::RunResults;
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::triage::{KnownFailureSpec, PassFailTally};
use multibeam_runs::request::options::RunOptions;
use multibeam_runs::run_directory;
use multibeam_runs::triage::first_run::{FirstRun, UnfinishedReason};
use multibeam_runs::triage::retry_plan::RetryPlan;
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::location::Location;
use multibeam_support::notice::{Notice, Notices};

use super::builder::Run;
use super::control::Control;
use super::handle::Event;
use super::suite_files::SuiteFileBackups;
use crate::setup::run_file::origin::RunOrigin;
use crate::setup::suites::discovery::discover_catalogs;

/// Runs specs of a finished run again. Dropping this value deletes `scratch_dir`. It also restores the files that the
/// suite wrote in the first run, which the follow-up may have overwritten.
pub(super) struct FollowUpRun<'a> {
    pub(super) first_run: FirstRun<'a>,
    pub(super) control: &'a Control,
    pub(super) notices: &'a Notices,
    /// The directory for the results of the specs that run again.
    scratch_dir: PathBuf,
    suite_files: SuiteFileBackups,
}

impl<'a> FollowUpRun<'a> {
    pub(super) fn new(
        spec: RunSpec,
        results: &'a RunResults,
        control: &'a Control,
        notices: &'a Notices,
    ) -> Result<Self, Error> {
        let first_run = FirstRun::new(spec, results);
        let scratch_dir = run_directory::retries_dir(&RunDirectory::at(&results.directory));
        let suite_files = SuiteFileBackups::capture(&first_run.spec, results)?;
        Ok(Self { first_run, control, notices, scratch_dir, suite_files })
    }

    /// Lists the current specs of a target's suite; `None` if the suite runs in pods.
    pub(super) async fn list_specs(&self, target: &TargetSpec) -> Result<Option<Catalog>, Error> {
        if self.first_run.spec.pods.is_some() {
            return Ok(None);
        }
        let single_target =
            RunSpec { targets: vec![target.clone()], ..self.first_run.spec.clone() };
        let mut suites = discover_catalogs(
            &single_target,
            self.first_run.results.summary.seed,
            RunOrigin::EarlierRun,
            &Notices::default(),
        )
        .await?;
        Ok(suites.pop().map(|(_, catalog)| catalog))
    }

    /// Runs `targets`, which may contain duplicates, until they finish, `time_limit` passes, or the user interrupts.
    /// `on_event` gets the events of the run. Returns the results and, if the run was stopped
    /// early, the reason.
    pub(super) async fn run(
        &self,
        targets: &[TargetSpec],
        time_limit: Duration,
        mut on_event: impl FnMut(&EventKind),
    ) -> (Result<RunResults, Error>, Option<UnfinishedReason>) {
        let Self { control, notices, .. } = self;
        let caller_notices = Notices::clone(notices);
        let stall_notices = Notices::new(move |notice| {
            if let Notice::Stall(_) = notice {
                caller_notices.send(notice);
            }
        });
        let mut handle = Run::from_retries(self.first_run.run_spec_for(targets))
            .notices(stall_notices)
            .at(Location { results: Some(self.scratch_dir.clone()), ..Location::default() })
            .probe(Some(ProbeMode::Off))
            .start();
        let interruption = async {
            let request = tokio::time::timeout(time_limit, control.wait_for_end_request()).await;
            if request.is_ok() {
                UnfinishedReason::Interrupted
            } else {
                UnfinishedReason::OutOfTime
            }
        };
        tokio::pin!(interruption);
        let mut unfinished_reason = None;
        let mut has_started = false;
        loop {
            tokio::select! {
                reason = &mut interruption, if unfinished_reason.is_none() => {
                    if !has_started {
                        // The run is still listing its specs. That step ignores a stop, and has nothing to clean up.
                        return (Err(Error::from_source(ErrorKind::Interrupted, reason)), Some(reason));
                    }
                    notices.info(format_args!("{reason}: the specs that run again are stopped"));
                    unfinished_reason = Some(reason);
                    handle.control().stop();
                    if control.is_teardown_aborted() {
                        handle.control().abort_teardown();
                    }
                }
                () = control.next_request(), if unfinished_reason.is_some() => handle.control().stop_following(),
                event = handle.next_event() => match event {
                    Some(Event::Run(event)) => on_event(&event.what),
                    Some(Event::Stopping { elapsed, limit: time_limit }) if elapsed.as_secs() == 2 => {
                        notices.info(format_args!("the suite is cleaning up, for at most {} s", time_limit.as_secs()));
                    }
                    Some(_) => has_started = true,
                    None => break,
                },
            }
        }
        let results = handle.finish().await.map(|outcome| RunResults {
            directory: outcome.directory.path().to_owned(),
            summary: outcome.summary,
        });
        (results, unfinished_reason)
    }
}

impl Drop for FollowUpRun<'_> {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.scratch_dir);
        self.suite_files.restore(self.notices);
    }
}

/// Retries the failed specs of a run in a second, follow-up run. Returns each spec's pass and fail counts, with a
/// one-line description (its finding).
pub(super) async fn retry_failed_specs(
    mut follow_up: FollowUpRun<'_>,
    options: &RunOptions,
    known_failures: &[KnownFailureSpec],
) -> Result<Vec<PassFailTally>, Error> {
    let mut catalogs = BTreeMap::new();
    for target in follow_up.first_run.failed_targets() {
        let catalog = follow_up.list_specs(follow_up.first_run.target_spec(target)?).await?;
        catalogs.extend(catalog.map(|catalog| (target.name.clone(), catalog)));
    }
    let plan = RetryPlan::new(&mut follow_up.first_run, &catalogs, options, known_failures)?;
    if plan.is_empty() {
        return Ok(plan.into_tallies(None));
    }
    plan.announce_retries(follow_up.notices);
    let on_event = plan.reporter(follow_up.notices);
    let (results, unfinished_reason) = follow_up.run(&plan.targets(), plan.timeout, on_event).await;
    Ok(plan.evaluate_results(&follow_up.first_run, results, unfinished_reason, follow_up.notices))
}

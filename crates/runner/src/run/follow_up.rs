//! Runs specs again after their run (the first run) has ended, in a separate follow-up run with the same targets. The
//! follow-up's results are written to a temporary directory inside the first run's directory.
//!
//! Only the logs and the evidence (captured cluster state) of failures are kept, under names that no tool mistakes for
//! results.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use multibeam_evidence::record::EVIDENCE_DIR;
use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_ginkgo::argv::{SuiteOptions, exact_skip_patterns};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::event::EventKind;
use multibeam_model::round::{Round, repeat_mode};
use multibeam_model::run::{RunSpec, SuiteSpec, TargetSpec};
use multibeam_probe::Mode as ProbeMode;
use multibeam_reader::RunResults;
use multibeam_run_format::TargetJson;
use multibeam_run_format::layout::{E2E_LOG, RunDirectory};
use multibeam_run_format::triage::ISOLATED_RETRY_DIRECTORY;

use super::builder::Run;
use super::control::Control;
use super::handle::Event;
use super::suite_files::SuiteFileBackups;
use crate::results::runs::earlier_run::collapse_repeat_rounds;
use crate::results::runs::fetch;
use crate::services::run_directory;
use crate::services::served::RunClient;
use crate::setup::run_file::origin::RunOrigin;
use crate::setup::suites::discovery::discover_catalogs;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::{private_temp_dir, write_error};
use crate::support::location::Location;
use crate::support::notice::{Notice, Notices};

/// The name under which a failure's log is kept. `multibeam verify` would mistake an `e2e.log` for the results of a
/// target.
const FAILURE_LOG_NAME: &str = "spec.log";

/// Runs specs of a finished run again. Dropping this value deletes `scratch_dir`. It also restores the files that the
/// suite wrote in the first run, which the follow-up may have overwritten.
pub(super) struct FollowUpRun<'a> {
    /// The specification of the first run. If that run stored each `--repeat` round as a separate target, the user's
    /// original targets are restored here.
    pub(super) spec: RunSpec,
    pub(super) first_run: &'a RunResults,
    pub(super) control: &'a Control,
    pub(super) notices: &'a Notices,
    /// The directory for the results of the specs that run again.
    pub(super) scratch_dir: PathBuf,
    suite_files: SuiteFileBackups,
    /// The coordinator service that has the first run.
    service: Option<&'a RunClient>,
}

/// Why a follow-up run has not finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum UnfinishedReason {
    #[error("interrupted")]
    Interrupted,
    #[error("out of time")]
    OutOfTime,
    #[error("still running")]
    InProgress,
}

impl<'a> FollowUpRun<'a> {
    pub(super) fn new(
        spec: RunSpec,
        first_run: &'a RunResults,
        control: &'a Control,
        notices: &'a Notices,
    ) -> Result<Self, Error> {
        Self::with_service(None, spec, first_run, control, notices)
    }

    /// Like [`Self::new`], for a first run that may be on a coordinator `service`. In that case, submit the specs to
    /// the service instead of calling [`Self::run`].
    pub(super) fn with_service(
        service: Option<&'a RunClient>,
        mut spec: RunSpec,
        first_run: &'a RunResults,
        control: &'a Control,
        notices: &'a Notices,
    ) -> Result<Self, Error> {
        collapse_repeat_rounds(&mut spec);
        spec.certified = false;
        spec.fail_fast = false;
        spec.matrix_junit = false;
        for target in &mut spec.targets {
            take_flag_values(&mut target.suite.args, &SuiteOptions::PROFILE_FLAGS);
        }
        let (scratch, suite_files) = match service {
            Some(_) => {
                (private_temp_dir(&first_run.directory)?.keep(), SuiteFileBackups::default())
            }
            None => (
                run_directory::retries_dir(&RunDirectory::at(&first_run.directory)),
                SuiteFileBackups::capture(&spec, first_run)?,
            ),
        };
        Ok(Self { spec, first_run, control, notices, scratch_dir: scratch, suite_files, service })
    }

    /// The settings of a target of the first run.
    pub(super) fn target_spec(&self, target_summary: &TargetJson) -> Result<&TargetSpec, Error> {
        let name = self.first_run.summary.target_round(target_summary).target;
        let matching = self.spec.targets.iter().find(|target| target.name == name);
        matching.ok_or_else(|| Error::environment(format!("the run has no target {name}")))
    }

    /// Lists the current specs of a target's suite; `None` if the suite runs in pods. On a coordinator service, returns
    /// the first run's list.
    pub(super) async fn list_specs(&self, target: &TargetSpec) -> Result<Option<Catalog>, Error> {
        if let Some(client) = self.service {
            let summary = &self.first_run.summary;
            let mut results = (0..).zip(&summary.targets);
            let index =
                results.find(|(_, result)| summary.target_round(result).target == target.name);
            return fetch::fetch_catalog(client, index.map_or(0, |(index, _)| index)).await;
        }
        if self.spec.pods.is_some() {
            return Ok(None);
        }
        let single_target = RunSpec { targets: vec![target.clone()], ..self.spec.clone() };
        let mut suites = discover_catalogs(
            &single_target,
            self.first_run.summary.seed,
            RunOrigin::EarlierRun,
            &Notices::default(),
        )
        .await?;
        Ok(suites.pop().map(|(_, catalog)| catalog))
    }

    /// Builds the specification of a follow-up run. `targets` may contain duplicates, so each is numbered like a
    /// `--repeat` round to make its name unique.
    pub(super) fn run_spec_for(&self, targets: &[TargetSpec]) -> RunSpec {
        let targets = targets
            .iter()
            .zip(1..)
            .map(|(target, number)| Round::stored_target(target, number))
            .collect();
        RunSpec { targets, mode: Some(repeat_mode(1)), ..self.spec.clone() }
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
        let mut handle = Run::from_retries(self.run_spec_for(targets))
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

    /// Moves the log and the evidence of a follow-up target into the first run's directory. Returns their new location,
    /// relative to that directory.
    pub(super) fn keep_artifacts(
        &self,
        results: &RunResults,
        target: &TargetJson,
        name: &str,
    ) -> Result<String, Error> {
        let relative_dir = format!("{ISOLATED_RETRY_DIRECTORY}/{name}");
        let from = results.directory.join(&target.dir);
        let to = self.first_run.directory.join(&relative_dir);
        // A resumed run may have artifacts of earlier retries.
        let _ = fs::remove_dir_all(&to);
        fs::create_dir_all(&to).map_err(|error| write_error(&to, error))?;
        for (old, new) in [(E2E_LOG, FAILURE_LOG_NAME), (EVIDENCE_DIR, EVIDENCE_DIR)] {
            if from.join(old).exists() {
                fs::rename(from.join(old), to.join(new))
                    .map_err(|error| write_error(&to, error))?;
            }
        }
        Ok(relative_dir)
    }
}

impl Drop for FollowUpRun<'_> {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.scratch_dir);
        self.suite_files.restore(self.notices);
    }
}

/// Sets a suite's focus to exactly the specs named in `specs`. `description` is the suite's description, which Ginkgo
/// prepends to each name before matching. Skip patterns have the same syntax, so `exact_skip_patterns` builds them.
pub(super) fn focus_on_specs<'a>(
    suite: &mut SuiteSpec,
    description: &str,
    specs: impl IntoIterator<Item = &'a str>,
) -> Result<(), Error> {
    take_flag_values(&mut suite.args, &["ginkgo.focus"]);
    suite.focus = exact_skip_patterns(description, specs).or_fail(ErrorKind::Input)?;
    Ok(())
}

//! A run that has ended, and whose specs run again in a follow-up run with the same targets.
//!
//! Only the logs and the evidence (captured cluster state) of the follow-up's failures are kept, under names that no
//! tool mistakes for results.

use std::fs;

use multibeam_evidence::record::EVIDENCE_DIR;
use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_ginkgo::argv::{SuiteOptions, exact_skip_patterns};
use multibeam_model::round::{Round, repeat_mode};
use multibeam_model::run::{RunSpec, SuiteSpec, TargetSpec};
use multibeam_reader::RunResults;
use multibeam_run_format::TargetJson;
use multibeam_run_format::layout::E2E_LOG;
use multibeam_run_format::triage::ISOLATED_RETRY_DIRECTORY;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::write_error;

use crate::earlier_run::collapse_repeat_rounds;

/// The name under which a failure's log is kept. `multibeam verify` would mistake an `e2e.log` for the results of a
/// target.
const FAILURE_LOG_NAME: &str = "spec.log";

/// The run whose specs run again.
#[derive(Debug)]
pub struct FirstRun<'a> {
    /// Its specification, as a follow-up uses it. If the run stored each `--repeat` round as a separate target, the
    /// user's original targets are restored here.
    pub spec: RunSpec,
    /// Its results.
    pub results: &'a RunResults,
}

/// Why a follow-up run has not finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnfinishedReason {
    /// The user stopped or cancelled it.
    #[error("interrupted")]
    Interrupted,
    /// Its time limit has passed.
    #[error("out of time")]
    OutOfTime,
    /// It is still running, or may still start.
    #[error("still running")]
    InProgress,
}

impl<'a> FirstRun<'a> {
    /// `spec` is the specification with which the run was submitted.
    pub fn new(mut spec: RunSpec, results: &'a RunResults) -> Self {
        collapse_repeat_rounds(&mut spec);
        spec.certified = false;
        spec.fail_fast = false;
        spec.matrix_junit = false;
        for target in &mut spec.targets {
            take_flag_values(&mut target.suite.args, &SuiteOptions::PROFILE_FLAGS);
        }
        Self { spec, results }
    }

    /// The targets that have failures.
    pub fn failed_targets(&self) -> impl Iterator<Item = &'a TargetJson> + use<'a> {
        self.results.summary.targets.iter().filter(|target| !target.failures.is_empty())
    }

    /// The settings of a target of the first run.
    pub fn target_spec(&self, target_summary: &TargetJson) -> Result<&TargetSpec, Error> {
        let name = self.results.summary.target_round(target_summary).target;
        let matching = self.spec.targets.iter().find(|target| target.name == name);
        matching.ok_or_else(|| Error::environment(format!("the run has no target {name}")))
    }

    /// Builds the specification of a follow-up run. `targets` may contain duplicates, so each is numbered like a
    /// `--repeat` round to make its name unique.
    pub fn run_spec_for(&self, targets: &[TargetSpec]) -> RunSpec {
        let targets = targets
            .iter()
            .zip(1..)
            .map(|(target, number)| Round::stored_target(target, number))
            .collect();
        RunSpec { targets, mode: Some(repeat_mode(1)), ..self.spec.clone() }
    }

    /// Moves the log and the evidence of a follow-up target into the first run's directory. Returns their new location,
    /// relative to that directory.
    pub fn keep_artifacts(
        &self,
        results: &RunResults,
        target: &TargetJson,
        name: &str,
    ) -> Result<String, Error> {
        let relative_dir = format!("{ISOLATED_RETRY_DIRECTORY}/{name}");
        let from = results.directory.join(&target.dir);
        let to = self.results.directory.join(&relative_dir);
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

/// Sets a suite's focus to exactly the specs named in `specs`. `description` is the suite's description, which Ginkgo
/// prepends to each name before matching. Skip patterns have the same syntax, so `exact_skip_patterns` builds them.
pub fn focus_on_specs<'a>(
    suite: &mut SuiteSpec,
    description: &str,
    specs: impl IntoIterator<Item = &'a str>,
) -> Result<(), Error> {
    take_flag_values(&mut suite.args, &["ginkgo.focus"]);
    suite.names.parts.clear();
    suite.names.selected.clear();
    suite.focus = exact_skip_patterns(description, specs).or_fail(ErrorKind::Input)?;
    Ok(())
}

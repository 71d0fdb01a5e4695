//! Records the result of one `multibeam ginkgo` invocation. `multibeam merge`, which combines the results of several CI
//! jobs, then also sees failures that produced no test results, such as compile errors.

use std::path::{Path, PathBuf};

use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_runfile::DEFAULT_RESULTS_DIR;
use multibeam_runner::Outcome;
use multibeam_runner::shards::{CommandRecorder, PER_ATTEMPT_FLAGS, Sharding};
use multibeam_support::error::Error;
use multibeam_text::with_hint;

use crate::engine_config::is_shard;
use crate::flags::{CommandLine, FlagPurpose};
use crate::labels::labels_from_env;
use crate::packages::Package;
use crate::project::GoModule;
use crate::suite::FOCUS_EXIT_STATUS;

/// The record of this invocation. It does nothing without a [`requested_results_dir`].
pub(crate) struct InvocationRecord(Option<CommandRecorder>);

/// The directory in which the user wants results kept: `MULTIBEAM_RESULTS`, or the default directory for a shard.
pub(crate) fn requested_results_dir() -> Option<PathBuf> {
    let configured = std::env::var_os("MULTIBEAM_RESULTS").filter(|value| !value.is_empty());
    configured.map(PathBuf::from).or_else(|| is_shard().then(|| DEFAULT_RESULTS_DIR.into()))
}

impl InvocationRecord {
    pub(crate) fn start(args: &[String], working_dir: &Path) -> Result<Self, Error> {
        let mut key = invocation_key(args, working_dir);
        // An invocation with different labels is another matrix cell, not a retry of this one.
        key.extend(labels_from_env()?.iter().map(|label| format!(" {label:?}")));
        let start_recorder =
            |results| CommandRecorder::start(results, &key, Sharding::default().shard());
        requested_results_dir().map(start_recorder).transpose().map(Self)
    }

    pub(crate) fn add_run(&mut self, outcome: &Outcome, has_passed: bool) -> Result<(), Error> {
        self.0.as_mut().map_or(Ok(()), |recorder| recorder.add_run(outcome, has_passed))
    }

    pub(crate) fn add_coverage_profile(&mut self, profile: &str) -> Result<(), Error> {
        self.0.as_mut().map_or(Ok(()), |recorder| recorder.save_coverage_profile(profile))
    }

    /// Records a package that failed without leaving run results.
    pub(crate) fn add_failure(&mut self, package: &Package) {
        if let Some(recorder) = &mut self.0 {
            let name = package.flat_name();
            recorder.add_failure(format!("{name}: this package failed without a run"));
        }
    }

    /// Completes the record with the command's exit status, and returns that status.
    pub(crate) fn finish(self, status: Result<u8, Error>) -> Result<u8, Error> {
        let Some(mut recorder) = self.0 else { return status };
        let failure = match status {
            Ok(0) => None,
            Ok(FOCUS_EXIT_STATUS) => Some(with_hint(
                "the source has focused specs, so the others did not run",
                "remove FIt, FDescribe, and Focus",
            )),
            Ok(_) if recorder.has_failure() => None,
            _ => Some("its command has failed outside of its suites".to_owned()),
        };
        if let Some(failure) = failure {
            recorder.add_failure(failure);
        }
        let write_result = recorder.finish();
        status.and_then(|status| write_result.map(|()| status))
    }
}

/// A key that all retries of this command share, and no other command in the pipeline has.
fn invocation_key(args: &[String], working_dir: &Path) -> String {
    let args = CommandLine::parse(args).map_or_else(
        |_| vec![args.to_vec()],
        |line| {
            let purposes = [FlagPurpose::Cli, FlagPurpose::Suite, FlagPurpose::Build];
            let ginkgo_flags =
                purposes.iter().flat_map(|purpose| line.flags_as_args(*purpose, "--"));
            let mut flags = [ginkgo_flags.collect(), line.suite_args.clone()];
            for flags in &mut flags {
                take_flag_values(flags, &PER_ATTEMPT_FLAGS);
            }
            flags.into_iter().chain([line.packages]).collect()
        },
    );
    let shard = Sharding::default().shard().map(|shard| shard.to_string());
    let matrix_cell = std::env::var("MULTIBEAM_NAME").ok();
    let key = format!("{shard:?} {matrix_cell:?} {} {args:?}", working_dir.display());
    // Replace the module's root directory in the key with the `module` line of go.mod, because a retry on another CI
    // runner may check out the source in a different directory.
    let portable_key = GoModule::containing(working_dir).and_then(|GoModule { root, go_mod }| {
        Some(key.replace(root.to_str()?, go_mod.lines().find(|line| line.starts_with("module"))?))
    });
    portable_key.unwrap_or(key)
}

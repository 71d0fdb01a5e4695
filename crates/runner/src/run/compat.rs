//! Supports the option APIs and the stored option formats of earlier releases.

use std::path::PathBuf;
use std::time::Duration;

use multibeam_ginkgo::argv::given::take_switch;
use multibeam_results::layout::RunDirectory;
use serde::Deserialize;

use super::builder::{Run, RunSource};
use super::dry_run::{DRY_RUN_FLAGS, dry_runs_dir};
use super::options::RunOptions;
use super::request::RunRequest;
use crate::addons::report_dir::ReportDir;
use crate::addons::triage::classify::requests_certification;
use crate::results::runs::find;
use crate::setup::suites::selection::Selection;
use crate::support::files::{MAX_TEXT, read_limited};

/// The version of `report-dir.json`.
const FORMAT: u32 = 1;

/// Options for investigating a run's failures.
#[derive(Clone, Debug, Default)]
pub struct TriageOptions {
    /// Retry each failed spec in isolation, within this budget.
    pub confirm: Option<Budget>,
    /// Run all specs this many times.
    pub repeat: Option<u32>,
    /// A file with notes about known failures.
    pub notes: Option<PathBuf>,
}

/// Limits for retrying failed specs.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// The maximum number of specs to retry.
    pub specs: u32,
    /// The time after which running retries are interrupted.
    pub time: Duration,
}

impl Run {
    /// Sets `--confirm-failures`, `--repeat`, and `--notes`.
    #[doc(hidden)]
    pub fn triage(self, triage: TriageOptions) -> Self {
        self.notes(triage.notes)
            .repeat(triage.repeat)
            .confirm_failures(triage.confirm.is_some())
            .confirm_specs(triage.confirm.map(|budget| budget.specs))
            .confirm_timeout(triage.confirm.map(|budget| budget.time))
    }
}

/// Reconstructs the options of a run that has no `options.json`, as far as possible.
pub(super) fn reconstruct_request(directory: &RunDirectory) -> RunRequest {
    #[derive(Deserialize)]
    struct ReportDirFile {
        format: u32,
        path: PathBuf,
        prefix: String,
    }
    let json = read_limited(&directory.internal_dir().join("report-dir.json"), MAX_TEXT)
        .unwrap_or_default();
    let mut request = RunRequest::new(RunOptions::default());
    if let Ok(ReportDirFile { format: FORMAT, path, prefix }) = serde_json::from_slice(&json) {
        request.options.set_report_dir(Some(ReportDir { path, prefix }));
    }
    request.is_certified =
        find::read_summary(directory).is_some_and(|summary| requests_certification(&summary));
    request
}

/// Returns whether the suite's arguments request a dry run. If so, removes that flag, and redirects the results to the
/// cache directory.
pub(super) fn take_dry_run_flag(run: &mut Run) -> bool {
    // Only a local, detached run can be a dry run. Otherwise the flag stays, and is rejected later.
    let supports_dry_run =
        run.is_detached && run.location.endpoint.is_none() && run.options.pods.is_none();
    let (RunSource::FileOrFlags(None, selection), true) = (&mut run.source, supports_dry_run)
    else {
        return false;
    };
    let is_dry = take_switch(&mut selection.args, &DRY_RUN_FLAGS) == Some(true);
    if is_dry {
        run.location.results = Some(dry_runs_dir(&run.notices));
    }
    is_dry
}

/// Whether the suite's arguments still contain the dry-run flag after [`take_dry_run_flag`]. Such a run is rejected.
pub(super) fn asks_for_dry_run(selection: &Selection) -> bool {
    take_switch(&mut selection.args.clone(), &DRY_RUN_FLAGS) == Some(true)
}

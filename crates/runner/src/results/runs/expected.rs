//! Records which targets a run or a merge should have, so that `grid --gate` can detect missing results.

use std::path::Path;

use multibeam_ginkgo::argv::given::take;
use multibeam_model::run::TargetSpec;
use multibeam_reader::own;
use multibeam_results::expected::{
    EXPECTED_JSON, EXPECTED_JSON_FORMAT, ExpectedResults, ExpectedTarget, MatrixScope,
    RunFileOutline,
};
use multibeam_runfile::Severity;
use multibeam_state::Owner;
use multibeam_text::cut;
use sha2::{Digest as _, Sha256};

use super::checksums::write_with_checksum;
use crate::setup::run_file::load::LoadedRunFile;
use crate::support::clock::now_as_go_time;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// The variables with a job's pipeline id on GitHub, GitLab, and Buildkite. A retry has the same value.
const PIPELINE_ID_VARIABLES: [&str; 3] = ["GITHUB_RUN_ID", "CI_PIPELINE_ID", "BUILDKITE_BUILD_ID"];

/// The flags of a suite that select specs.
const FILTER_FLAGS: [&str; 6] = [
    "ginkgo.sem-ver-filter",
    "ginkgo.focus",
    "ginkgo.skip",
    "ginkgo.label-filter",
    "ginkgo.focus-file",
    "ginkgo.skip-file",
];

/// The reason why a run did not start is truncated to this length.
const MAX_REASON_BYTES: usize = 500;

/// The pipeline or workflow run of this job.
pub(crate) fn ci_pipeline_id() -> Option<String> {
    PIPELINE_ID_VARIABLES
        .iter()
        .find_map(|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
}

/// Creates the record for a run that starts now, without its known failures. `file` is the user's run file.
pub(crate) fn new_record(
    scope: MatrixScope,
    targets: &[TargetSpec],
    file: Option<&LoadedRunFile>,
) -> ExpectedResults {
    let run_file = file.map(|file| RunFileOutline {
        name: file.run.name.clone(),
        file: Path::new(&file.name).file_name().unwrap_or_default().to_string_lossy().into_owned(),
        targets: file.all_targets.clone(),
    });
    let mut filter_digest = Sha256::new();
    for TargetSpec { suite, .. } in targets {
        let flags = FILTER_FLAGS.map(|flag| take(&mut suite.args.clone(), &[flag]));
        let filters = serde_json::json!([suite.focus, suite.skip, suite.label_filter, flags]);
        filter_digest.update(filters.to_string());
    }
    let is_unmerged = scope != MatrixScope::Merged;
    let targets = targets.iter().map(|target| {
        (
            target.name.clone(),
            ExpectedTarget { labels: target.labels.clone(), ..ExpectedTarget::default() },
        )
    });
    ExpectedResults {
        format: EXPECTED_JSON_FORMAT,
        created: now_as_go_time(),
        scope,
        run_file,
        targets: targets.collect(),
        notes: None,
        name: None,
        selection: is_unmerged.then(|| hex::encode(filter_digest.finalize())),
        pipeline: ci_pipeline_id().filter(|_| is_unmerged),
        not_started: None,
    }
}

/// Adds why a run did not start. Only the first line is kept: further ones may quote a suite or a run file.
pub(crate) fn with_start_failure(expected: ExpectedResults, error: &Error) -> ExpectedResults {
    let findings = error.findings().and_then(|findings| findings.in_file.as_ref());
    let first_error = findings.and_then(|diagnostics| {
        diagnostics.items.iter().find(|diagnostic| diagnostic.severity == Severity::Error)
    });
    let reason = cut(
        first_error
            .map_or(error.message(), |diagnostic| &diagnostic.message)
            .lines()
            .next()
            .unwrap_or_default(),
        MAX_REASON_BYTES,
    );
    // A trailing clause that ends in a colon introduces the omitted lines, which may contain secrets. Drop that clause
    // too.
    let reason = reason
        .strip_suffix(':')
        .and_then(|reason| reason.rsplit_once("; "))
        .map_or(reason, |(reason, _)| reason);
    ExpectedResults { not_started: Some(reason.to_owned()), ..expected }
}

/// Copies the record of the newest run, as a fallback when a new run has no run file and its targets cannot be
/// determined. Returns `None` if the newest run had a run file, was not a whole run, or does not match `name`.
pub(crate) fn copy_of_latest(results_dir: &Path, name: Option<&str>) -> Option<ExpectedResults> {
    let latest_record = own::all_run_directories(results_dir)
        .iter()
        .rev()
        .find_map(|run| own::read_expected_results(run.path()).ok()?)?;
    let is_similar = latest_record.run_file.is_none()
        && latest_record.scope == MatrixScope::Whole
        && name.is_none_or(|name| latest_record.name.as_deref() == Some(name));
    is_similar.then(|| ExpectedResults {
        created: now_as_go_time(),
        pipeline: ci_pipeline_id(),
        not_started: None,
        ..latest_record
    })
}

/// Writes the record, if the run has one.
pub(crate) fn write_record(owner: &Owner, expected: Option<ExpectedResults>) -> Result<(), Error> {
    let Some(expected) = expected else { return Ok(()) };
    let json = serde_json::to_string_pretty(&expected).or_fail(ErrorKind::Environment)?;
    write_with_checksum(owner, EXPECTED_JSON, (json + "\n").as_bytes())
}

//! Records which targets a run or a merge should have, so that the CI check `multibeam grid --gate` can detect missing
//! results.

use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_model::run::TargetSpec;
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::expected::{
    EXPECTED_JSON, EXPECTED_JSON_FORMAT, ExpectedResults, ExpectedTarget, MatrixScope,
    RunFileOutline,
};
use multibeam_runfile::Severity;
use multibeam_support::clock::now_as_go_time;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_text::ci::systems::pipeline_id;
use multibeam_text::truncate_to_bytes;
use sha2::{Digest as _, Sha256};

use crate::checksums::write_with_checksum;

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
pub fn ci_pipeline_id() -> Option<String> {
    pipeline_id(|name| std::env::var(name).ok())
}

/// Creates the expected results of a run that starts now. The caller fills in `known_failures_text`.
pub fn new_record(
    scope: MatrixScope,
    targets: &[TargetSpec],
    run_file: Option<RunFileOutline>,
) -> ExpectedResults {
    let mut filter_digest = Sha256::new();
    for TargetSpec { suite, .. } in targets {
        let flags = FILTER_FLAGS.map(|flag| take_flag_values(&mut suite.args.clone(), &[flag]));
        let filters = serde_json::json!([suite.focus, suite.skip, suite.label_filter, flags]);
        filter_digest.update(filters.to_string());
        if !suite.names.is_empty() {
            filter_digest.update(serde_json::json!(suite.names).to_string());
        }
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
        known_failures_text: None,
        name: None,
        filters_digest: is_unmerged.then(|| hex::encode(filter_digest.finalize())),
        pipeline: if is_unmerged { ci_pipeline_id() } else { None },
        not_started_reason: None,
    }
}

/// Records why a run did not start. Only the error's first line is kept, because later lines may quote suite output or
/// a run file, which may contain secrets.
pub fn with_start_failure(expected: ExpectedResults, error: &Error) -> ExpectedResults {
    let findings = error.findings().and_then(|findings| findings.in_file.as_ref());
    let first_error = findings.and_then(|diagnostics| {
        diagnostics.items.iter().find(|diagnostic| diagnostic.severity == Severity::Error)
    });
    let reason = truncate_to_bytes(
        first_error
            .map_or(error.message(), |diagnostic| &diagnostic.message)
            .lines()
            .next()
            .unwrap_or_default(),
        MAX_REASON_BYTES,
    );
    // If the line ends in a clause such as "; its output:", that clause only introduces the omitted lines, so drop it
    // too.
    let reason = reason
        .strip_suffix(':')
        .and_then(|reason| reason.rsplit_once("; "))
        .map_or(reason, |(reason, _)| reason);
    ExpectedResults { not_started_reason: Some(reason.to_owned()), ..expected }
}

/// The record of an earlier run, for a run of the same job that starts now.
pub fn renewed(earlier: ExpectedResults) -> ExpectedResults {
    let created = now_as_go_time();
    let pipeline = ci_pipeline_id();
    ExpectedResults { created, pipeline, not_started_reason: None, ..earlier }
}

/// Writes the record, if the run has one.
pub fn write_record(
    dir_lock: &RunDirOwner,
    expected: Option<ExpectedResults>,
) -> Result<(), Error> {
    let Some(expected) = expected else { return Ok(()) };
    let json = serde_json::to_string_pretty(&expected).or_fail(ErrorKind::Environment)?;
    write_with_checksum(dir_lock, EXPECTED_JSON, (json + "\n").as_bytes())
}

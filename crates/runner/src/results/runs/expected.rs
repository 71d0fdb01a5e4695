//! Records what a run or a merge is meant to have, for the gate.

use std::path::Path;

use multibeam_ginkgo::argv::given::take;
use multibeam_model::run::TargetSpec;
use multibeam_reader::own;
use multibeam_results::expected::{EXPECTED_JSON, Expected, ExpectedTarget, FORMAT, Matrix, Scope};
use multibeam_runfile::Severity;
use multibeam_state::Owner;
use multibeam_text::cut;
use sha2::{Digest as _, Sha256};

use super::checksums::write_listed;
use crate::setup::run_file::load::Loaded;
use crate::support::clock::go_now;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// The variables in which GitHub, GitLab, and Buildkite name the pipeline of a job. A retry has the same value.
const PIPELINES: [&str; 3] = ["GITHUB_RUN_ID", "CI_PIPELINE_ID", "BUILDKITE_BUILD_ID"];

/// The flags of a suite that select specs.
const FILTERS: [&str; 6] = [
    "ginkgo.sem-ver-filter",
    "ginkgo.focus",
    "ginkgo.skip",
    "ginkgo.label-filter",
    "ginkgo.focus-file",
    "ginkgo.skip-file",
];

/// How many bytes are kept of the reason why a run did not start.
const MAX_REASON: usize = 500;

/// The pipeline or workflow run of this job.
pub(crate) fn pipeline() -> Option<String> {
    PIPELINES.iter().find_map(|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
}

/// The record of a run that begins now, without its known failures. `file` is the user's run file.
pub(crate) fn new(scope: Scope, targets: &[TargetSpec], file: Option<&Loaded>) -> Expected {
    let run_file = file.map(|file| Matrix {
        name: file.run.name.clone(),
        file: Path::new(&file.name).file_name().unwrap_or_default().to_string_lossy().into_owned(),
        targets: file.all_targets.clone(),
    });
    let mut selection = Sha256::new();
    for TargetSpec { suite, .. } in targets {
        let flags = FILTERS.map(|flag| take(&mut suite.args.clone(), &[flag]));
        let filters = serde_json::json!([suite.focus, suite.skip, suite.label_filter, flags]);
        selection.update(filters.to_string());
    }
    let is_job = scope != Scope::Merged;
    let targets = targets.iter().map(|target| {
        (
            target.name.clone(),
            ExpectedTarget { labels: target.labels.clone(), ..ExpectedTarget::default() },
        )
    });
    Expected {
        format: FORMAT,
        created: go_now(),
        scope,
        run_file,
        targets: targets.collect(),
        notes: None,
        name: None,
        selection: is_job.then(|| hex::encode(selection.finalize())),
        pipeline: pipeline().filter(|_| is_job),
        not_started: None,
    }
}

/// Adds why a run did not start. Only the first line is kept: further ones may quote a suite or a run file.
pub(crate) fn not_started(expected: Expected, error: &Error) -> Expected {
    let findings = error.findings().and_then(|findings| findings.in_file.as_ref());
    let mistake =
        findings.and_then(|all| all.items.iter().find(|one| one.severity == Severity::Error));
    let why = cut(
        mistake.map_or(error.message(), |one| &one.message).lines().next().unwrap_or_default(),
        MAX_REASON,
    );
    // The lines that follow may have the suite's output, and so its secrets.
    let why =
        why.strip_suffix(':').and_then(|why| why.rsplit_once("; ")).map_or(why, |(why, _)| why);
    Expected { not_started: Some(why.to_owned()), ..expected }
}

/// The record of a run without a run file whose targets cannot be found out: those of the last such run, if it is the
/// newest. `name` is the name that the user has given.
pub(crate) fn like_last(results: &Path, name: Option<&str>) -> Option<Expected> {
    let last =
        own::records_in(results).iter().rev().find_map(|run| own::expected(run.path()).ok()?)?;
    let is_like = last.run_file.is_none()
        && last.scope == Scope::Whole
        && name.is_none_or(|name| last.name.as_deref() == Some(name));
    is_like.then(|| Expected { created: go_now(), pipeline: pipeline(), not_started: None, ..last })
}

/// Writes the record, if the run has one.
pub(crate) fn write(owner: &Owner, expected: Option<Expected>) -> Result<(), Error> {
    let Some(expected) = expected else { return Ok(()) };
    let json = serde_json::to_string_pretty(&expected).or_fail(ErrorKind::Environment)?;
    write_listed(owner, EXPECTED_JSON, (json + "\n").as_bytes())
}

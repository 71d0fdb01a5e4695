//! Collects the *evidence* that `multibeam verify` and `multibeam bundle` check: conformance results on disk, and the
//! HTTP responses for the product's URLs.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use multibeam_conformance::catalog::KnownCatalogs;
use multibeam_conformance::{
    Evidence, LinkResponses, Request, VerificationReport, urls_to_check, verify_with,
};
use multibeam_reader::OwnRun;
use multibeam_reader::checksums::Checksums;
use multibeam_run_format::layout::RUN_JSON;
use multibeam_run_format::plugins::PLUGIN_JSON;
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_runs::certification::{CertificationObstacle, verify_certifiability};
use multibeam_support::blocking::block_on;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_support::notice::Notices;
use multibeam_text::sanitize_line;

use super::online;

/// Replaces each run directory in `paths` with its targets' directories, so that the run's exported files are not
/// verified too. Other paths are kept. Also returns whether every target has results and is eligible for certification.
///
/// # Errors
/// When a path belongs to a run whose files are damaged.
pub fn expand_result_paths(
    paths: &[PathBuf],
    notices: &Notices,
) -> Result<(Vec<PathBuf>, bool), Error> {
    let mut expanded = Vec::new();
    let mut is_complete = true;
    let mut ineligible = BTreeSet::new();
    for path in paths {
        let Some(summary) = OwnRun::find(path)?.map(|run| run.files.summary) else {
            // The path is not a run directory, but it may be a target's directory or a file in one.
            let mut owner = owning_run_and_target(path)?;
            if owner.is_none()
                && let Ok(path) = path.canonicalize()
                && let Some(parent) = path.parent()
            {
                owner = owning_run_and_target(parent)?;
            }
            ineligible.extend(owner.and_then(|(run, target)| ineligibility_reason(&run, &target)));
            expanded.push(path.clone());
            continue;
        };
        for target in &summary.for_certificate().targets {
            ineligible.extend(ineligibility_reason(&summary, target));
            let directory = path.join(&target.dir);
            if target.suite.is_some() && directory.is_dir() {
                expanded.push(directory);
            } else {
                is_complete = false;
                notices.note(format_args!(
                    "target {} of run {} has no results to verify",
                    sanitize_line(&target.name),
                    sanitize_line(&summary.run)
                ));
            }
        }
    }
    ineligible.iter().for_each(|reason| notices.note(reason));
    Ok((expanded, is_complete && ineligible.is_empty()))
}

/// The run and the target to which a directory belongs.
fn owning_run_and_target(directory: &Path) -> Result<Option<(RunJson, TargetJson)>, Error> {
    let Ok(directory) = directory.canonicalize() else { return Ok(None) };
    let Some(parent) = directory.parent() else { return Ok(None) };
    let Some(run) = OwnRun::find(parent)?.map(|run| run.files.summary) else { return Ok(None) };
    let target = run.targets.iter().find(|target| directory.ends_with(&target.dir)).cloned();
    Ok(target.map(|target| (run, target)))
}

/// Checks whether results can be certified. If their path (`evidence.place`) is in a Multibeam run, the run's summary
/// is checked too.
///
/// # Errors
/// When the files of that run are damaged.
pub fn verify_for_certification(
    evidence: &Evidence,
    request: &Request,
    lists: &KnownCatalogs,
) -> Result<VerificationReport, Error> {
    Ok(match owning_run_and_target(Path::new(&evidence.place))? {
        Some((run, target)) => verify_certifiability(&run, &target, evidence, request, lists),
        None => verify_with(evidence, request, lists),
    })
}

/// Verifies results that belong to a Multibeam run against that run's checksums.
///
/// # Errors
/// If a file does not match its checksum. The error names the first such file.
pub fn verify_run_checksums(evidence: &[Evidence]) -> Result<(), Error> {
    for directory in
        evidence.iter().filter_map(|evidence| Path::new(&evidence.place).canonicalize().ok())
    {
        let Some(run) = directory.parent() else { continue };
        let is_needed_for_verification =
            |name: &str| name == RUN_JSON || run.join(name).parent() == Some(&directory);
        Checksums::read(run)?.check(is_needed_for_verification)?;
    }
    Ok(())
}

/// Explains why a target cannot be certified even with all required tests: it ran as a shard, repeated its specs, or
/// used `--skip-idle-waits`.
pub(crate) fn ineligibility_reason(run: &RunJson, target: &TargetJson) -> Option<String> {
    let is_disqualifying = |obstacle: &CertificationObstacle| {
        !matches!(obstacle, CertificationObstacle::Rerun(_) | CertificationObstacle::Mode(_))
    };
    let obstacle = CertificationObstacle::find(run, target).filter(is_disqualifying)?;
    Some(format!("run {} cannot be used for certification: {obstacle}", sanitize_line(&run.run)))
}

/// Drops the results of plugins, and results without conformance tests. Each filter is skipped if it would drop
/// everything.
pub fn keep_conformance_results(mut evidence: Vec<Evidence>, notices: &Notices) -> Vec<Evidence> {
    let is_from_plugin = |result: &Evidence| {
        Path::new(&result.place).ancestors().any(|dir| dir.join(PLUGIN_JSON).is_file())
    };
    if !evidence.iter().all(is_from_plugin) {
        evidence.retain(|result| !is_from_plugin(result));
    }
    let (others, evidence): (Vec<_>, Vec<_>) =
        evidence.into_iter().partition(Evidence::is_non_conformance_junit);
    if evidence.is_empty() {
        return others;
    }
    for other in others {
        let location = sanitize_line(&other.place);
        notices
            .note(format_args!("{location} contains no conformance tests, so it is not verified"));
    }
    evidence
}

/// Checks that the URLs in these results are reachable.
///
/// # Errors
/// When the system's certificates cannot be read.
pub fn check_urls(evidence: &[Evidence]) -> Result<LinkResponses, Error> {
    let unique_urls: BTreeSet<String> =
        evidence.iter().flat_map(urls_to_check).map(str::to_owned).collect();
    block_on(online::check_urls(unique_urls))
        .or_fail(ErrorKind::Environment)?
        .or_fail(ErrorKind::Environment)
}

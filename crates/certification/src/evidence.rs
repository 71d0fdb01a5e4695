//! Collecting what `verify` and `bundle` check: results on disk, and what web servers answer for their URLs.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use multibeam_conformance::catalog::Lists;
use multibeam_conformance::{Checked, Evidence, Online, Request, urls, verify_with};
use multibeam_results::layout::RUN_JSON;
use multibeam_results::plugins::PLUGIN_JSON;
use multibeam_results::{RunJson, TargetJson};
use multibeam_runner::blocking::block_on;
use multibeam_runner::certification::{Obstacle, judge};
use multibeam_runner::error::{Error, ErrorKind, OrFail as _};
use multibeam_runner::notice::Notices;
use multibeam_runner::runs::read::{Checksums, RunResults};
use multibeam_text::clean;

use super::online;

/// The paths to read, and whether every target of the named runs has results. Of a run only the directories
/// of its targets are read, not what was exported next to them.
pub fn places(paths: &[PathBuf], notices: &Notices) -> (Vec<PathBuf>, bool) {
    let mut places = Vec::new();
    let (mut whole, mut parts) = (true, BTreeSet::new());
    for path in paths {
        let Some(RunResults { summary, .. }) = RunResults::of(path) else {
            // It may be the directory of a target, or a file in it.
            let owner = owner(path).or_else(|| owner(path.canonicalize().ok()?.parent()?));
            parts.extend(owner.and_then(|(run, target)| only_a_part(&run, &target)));
            places.push(path.clone());
            continue;
        };
        for target in &summary.for_certificate().targets {
            parts.extend(only_a_part(&summary, target));
            let directory = path.join(&target.dir);
            if target.suite.is_some() && directory.is_dir() {
                places.push(directory);
            } else {
                whole = false;
                notices.note(format_args!(
                    "target {} of run {} has no results to verify",
                    clean(&target.name),
                    clean(&summary.run)
                ));
            }
        }
    }
    parts.iter().for_each(|why| notices.note(why));
    (places, whole && parts.is_empty())
}

/// The run and the target to which a directory belongs.
fn owner(directory: &Path) -> Option<(RunJson, TargetJson)> {
    let directory = directory.canonicalize().ok()?;
    let run = RunResults::of(directory.parent()?)?.summary;
    let target = run.targets.iter().find(|target| directory.ends_with(&target.dir))?.clone();
    Some((run, target))
}

/// Whether the results in a place can be certified. If they are in a run of Multibeam, its summary counts too.
#[doc(hidden)]
#[must_use]
pub fn check(evidence: &Evidence, request: &Request, lists: &Lists) -> Checked {
    match owner(Path::new(&evidence.place)) {
        Some((run, target)) => judge(&run, &target, evidence, request, lists),
        None => verify_with(evidence, request, lists),
    }
}

/// Compares results that lie in a run of Multibeam with the checksums of that run.
///
/// # Errors
/// Names the first file that is damaged.
#[doc(hidden)]
pub fn check_undamaged(evidence: &[Evidence]) -> Result<(), Error> {
    for place in
        evidence.iter().filter_map(|evidence| Path::new(&evidence.place).canonicalize().ok())
    {
        let Some(run) = place.parent() else { continue };
        let is_read = |name: &str| name == RUN_JSON || run.join(name).parent() == Some(&place);
        Checksums::read(run)?.check(is_read)?;
    }
    Ok(())
}

/// Says that a target is a shard, is repeated, or skips idle waits. It may have all required tests all the same.
pub(crate) fn only_a_part(run: &RunJson, target: &TargetJson) -> Option<String> {
    let is_part = |why: &Obstacle| !matches!(why, Obstacle::Rerun(_) | Obstacle::Mode(_));
    let why = Obstacle::of(run, target).filter(is_part)?;
    Some(format!("run {} cannot be used for certification: {why}", clean(&run.run)))
}

/// Skips results without conformance tests, and those of plugins, unless there are no others.
pub fn of_conformance(mut evidence: Vec<Evidence>, notices: &Notices) -> Vec<Evidence> {
    let is_of_plugin = |found: &Evidence| {
        Path::new(&found.place).ancestors().any(|folder| folder.join(PLUGIN_JSON).is_file())
    };
    if !evidence.iter().all(is_of_plugin) {
        evidence.retain(|found| !is_of_plugin(found));
    }
    let (others, evidence): (Vec<_>, Vec<_>) =
        evidence.into_iter().partition(Evidence::is_of_other_tests);
    if evidence.is_empty() {
        return others;
    }
    for other in others {
        let place = clean(&other.place);
        notices.note(format_args!("{place} contains no conformance tests, so it is not verified"));
    }
    evidence
}

/// Asks the web servers whether the URLs in these results lead somewhere.
///
/// # Errors
/// When the system's certificates cannot be read.
pub fn ask(evidence: &[Evidence]) -> Result<Online, Error> {
    let all: BTreeSet<String> = evidence.iter().flat_map(urls).map(str::to_owned).collect();
    block_on(online::ask(all)).or_fail(ErrorKind::Environment)?.or_fail(ErrorKind::Environment)
}

//! Collecting what `verify` and `bundle` check: results on disk, and what web servers answer for their URLs.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use multibeam_conformance::{Evidence, Online, urls};
use multibeam_results::RunJson;
use multibeam_results::layout::RUN_JSON;
use multibeam_results::plugins::PLUGIN_JSON;
use multibeam_runner::blocking::block_on;
use multibeam_runner::error::{Error, ErrorKind, OrFail as _};
use multibeam_runner::notice::Notices;
use multibeam_runner::runs::read::{Checksums, RunResults};
use multibeam_runner::shards::Shard;
use multibeam_text::clean;

use super::online;

/// The paths to read, and whether every target of the named runs has results. Of a run only the directories
/// of its targets are read, not what was exported next to them.
pub fn places(paths: &[PathBuf], notices: &Notices) -> (Vec<PathBuf>, bool) {
    let mut places = Vec::new();
    let mut whole = true;
    for path in paths {
        let found = RunResults::of(path);
        // It may be the directory of a target, or a file in it.
        let real = path.canonicalize().unwrap_or_default();
        let run =
            found.clone().or_else(|| real.ancestors().skip(1).take(2).find_map(RunResults::of));
        if let Some(why) = run.and_then(|run| only_a_part(&run.summary)) {
            whole = false;
            notices.note(why);
        }
        let Some(RunResults { summary, .. }) = found else {
            places.push(path.clone());
            continue;
        };
        for target in &summary.for_certificate().targets {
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
    (places, whole)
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

/// Says that a run is a shard, is repeated, or skips idle waits. Even if a shard or a round has all required tests, it is only a part.
pub(crate) fn only_a_part(run: &RunJson) -> Option<String> {
    let shard = run.targets.iter().find_map(|target| Shard::of(&target.labels));
    let repeated = run.is_repeated().then(|| "it runs its specs several times".to_owned());
    let shortened = run.skips_idle_waits().then(|| "it had --skip-idle-waits".to_owned());
    let why = shard.map(Shard::warning).or(repeated).or(shortened)?;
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

//! What the page of a run of Multibeam shows.

use std::io::BufReader;
use std::path::Path;

use multibeam_images::release_of;
use multibeam_reader::comparable;
use multibeam_report::input::{Commands, Run, Target};
use multibeam_report::reading::{Reported, read};
use multibeam_results::TargetJson;
use multibeam_results::layout::REPORT;

use super::certificate::certificate;
use crate::error::{Error, ErrorKind};
use crate::runs::paste::{RunAt, command};
use crate::runs::read::RunResults;
use crate::runs::timeline;

/// Reads the results of a run. `results` has earlier runs, which show since when something fails.
///
/// # Errors
/// When the report of a target cannot be read.
pub(super) fn input(found: RunResults, results: &Path, place: RunAt<'_>) -> Result<Run, Error> {
    let mut targets = Vec::new();
    for target in &found.summary.targets {
        let version = target.suite.as_ref().and_then(|suite| suite.version.clone());
        targets.push(Target {
            reported: reported(&found, target)?,
            certificate: certificate(&found.directory.join(&target.dir))?,
            tag: version.as_deref().and_then(release_of),
            version,
        });
    }
    let has_failed = targets.iter().any(|target| !target.reported.failures.is_empty());
    // Earlier runs only add to what the run itself says, so a target that cannot be read just has no results.
    let earlier = if has_failed { comparable(found.earlier(results)) } else { Vec::new() };
    let run = &found.summary.run;
    let is_merged = found.directory.join(multibeam_shards::MERGED_JSON).exists();
    let of =
        |words: &[&str]| if is_merged { String::new() } else { command(words, place) + " --spec" };
    let commands = Commands { again: of(&["run", "--rerun-failed", run]), log: of(&["logs", run]) };
    let timeline = timeline::read(&found.directory, run);
    Ok(Run { summary: found.summary, timeline, targets, earlier, commands: Some(commands) })
}

/// Reads the report of a target.
///
/// # Errors
/// When it cannot be read.
pub(super) fn reported(found: &RunResults, target: &TargetJson) -> Result<Reported, Error> {
    let file = match found.file(target, REPORT) {
        Ok((file, _)) => file,
        // It was never discovered.
        Err(_) if target.suite.is_none() => return Ok(Reported::default()),
        Err(error) => return Err(error.into()),
    };
    read(BufReader::new(file)).map_err(|error| {
        let within = format!("in the report of target {}", target.name);
        Error::of(ErrorKind::Input, &error).within(within)
    })
}

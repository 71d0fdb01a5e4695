//! Collects the input of the HTML page for one of Multibeam's own runs.

use std::io::BufReader;
use std::path::Path;

use multibeam_conformance::Checked;
use multibeam_evidence::record::FOLDER;
use multibeam_images::release_of;
use multibeam_model::ClusterId;
use multibeam_model::outcome::{SUITE_PROCESS, SpecState};
use multibeam_model::status::{Failure, RunStatus};
use multibeam_reader::comparable;
use multibeam_reader::plugins::{of_target, records};
use multibeam_reader::roster::{Omissions, Roster};
use multibeam_report::clusters::ByCluster;
use multibeam_report::foreign::add_tests;
use multibeam_report::input::{Commands, Run, Target};
use multibeam_report::omissions::omissions;
use multibeam_report::page::{Details, render};
use multibeam_report::reading::{Reported, read_with_roster};
use multibeam_results::layout::REPORT;
use multibeam_results::summary::RunState;
use multibeam_results::{RunJson, TargetJson};

use super::certificate::certificate;
use super::evidence::collected;
use crate::addons::shards::is_merged;
use crate::addons::snapshot::SNAPSHOTS;
use crate::addons::triage::stored;
use crate::results::runs::paste::{RunAt, command, rerun_words};
use crate::results::runs::read::RunResults;
use crate::results::runs::summarize::summarize_anyway;
use crate::results::runs::timeline;
use crate::support::error::{Error, ErrorKind};

/// What has been read for the page of a run.
pub(super) struct PageInput {
    pub(super) run: Run,
    pub(super) details: Details,
    /// Whether each target can be certified; `None` if no conformance test ran there.
    pub(super) judged: Vec<Option<Checked>>,
}

/// Reads the results of a run. `results` has earlier runs, which show since when something fails.
///
/// # Errors
/// When the report of a target cannot be read.
pub(super) fn input(
    found: RunResults,
    results: &Path,
    place: RunAt<'_>,
) -> Result<PageInput, Error> {
    found.check(|name| !name.starts_with(SNAPSHOTS))?;
    let suite = found.summary.clone();
    let (found, mut targets, mut details) = (found.with_plugins(), Vec::new(), Details::default());
    let mut judged = Vec::new();
    for (target, without_plugins) in found.summary.targets.iter().zip(&suite.targets) {
        let version = target.suite.as_ref().and_then(|suite| suite.version.clone());
        // The files of a run in progress are fetched to another directory than the one that its workers fill.
        let places = [found.directory.clone(), results.join(&found.summary.run)]
            .map(|run| run.join(&target.dir));
        let place = places.iter().find(|place| place.join(FOLDER).is_dir()).unwrap_or(&places[0]);
        let (reported, omissions) = reported(&found, target)?;
        let (certificate, checked) =
            certificate(&suite, without_plugins, &found.directory)?.unzip();
        details.omissions.push(omissions);
        details.lists.push(checked.as_ref().and_then(Checked::list).unwrap_or_default());
        judged.push(checked);
        targets.push(Target {
            evidence: collected(place),
            reported,
            certificate,
            tag: version.as_deref().and_then(release_of),
            version,
        });
    }
    let has_failed = targets.iter().any(|target| !target.reported.failures.is_empty());
    // Earlier runs only add to what the run itself says, so a target that cannot be read just has no results.
    let earlier = if has_failed { comparable(found.earlier(results)) } else { Vec::new() };
    let run = &found.summary.run;
    let of = |words: &[&str]| command(words, place) + " --spec";
    let commands = Commands {
        again: of(&rerun_words(&found.summary, &found.directory)),
        log: of(&["logs", run]),
    };
    let timeline = timeline::read(&found.directory, run);
    let run = Run { summary: found.summary, timeline, targets, earlier, commands: Some(commands) };
    Ok(PageInput { run, details, judged })
}

/// The page of the run in a directory. It outlasts the last steps of the run, so it shows the end that the files have.
pub(super) fn page(input: &PageInput, directory: &Path, is_running: bool) -> String {
    let PageInput { run, details, .. } = input;
    let targets = run.summary.targets.iter();
    let plugins = targets.map(|target| records(&directory.join(&target.dir)).unwrap_or_default());
    let found = RunResults { directory: directory.to_owned(), summary: run.summary.clone() };
    let state = match (found.state(), RunState::of_files(&run.summary)) {
        (_, RunState::Unknown) if is_running => RunState::Running,
        (RunState::Finishing, end) if end != RunState::Unknown => end,
        (state, _) => state,
    };
    let summary = summarize_anyway(&found, state, &RunStatus::default());
    let by_cluster = with_shared_skips(run.by_cluster(), &run.summary, directory);
    render(run, &plugins.collect::<Vec<_>>(), &summary, details, &by_cluster)
}

/// The clusters of a merged run have not tried the skips of other jobs, so each of those counts where it was reported.
pub(super) fn with_shared_skips(
    mut targets: Vec<ByCluster>,
    summary: &RunJson,
    directory: &Path,
) -> Vec<ByCluster> {
    if !targets.is_empty() && !is_merged(directory) {
        let unchecked = stored::read(directory).unwrap_or_default().skips_unchecked;
        targets.iter_mut().for_each(|rows| rows.share_skips(&unchecked, summary.mode.as_ref()));
    }
    targets
}

/// Reads the report of a target, and the results of its plugins.
pub(super) fn reported(
    found: &RunResults,
    target: &TargetJson,
) -> Result<(Reported, Omissions), Error> {
    let (mut reported, roster) = of_suite(found, target)?;
    add_tests(&mut reported, of_target(&found.summary, &found.directory.join(&target.dir))?.0);
    Ok((reported, omissions(&found.summary, target, &roster)))
}

/// The suite nodes that have not passed in a target; none if its report cannot be read.
pub(crate) fn failed_suite_nodes(found: &RunResults, target: &TargetJson) -> Vec<Failure> {
    let reported = of_suite(found, target).unwrap_or_default().0;
    let nodes =
        reported.failures.into_iter().filter(|of| reported.outcomes.suite_nodes.contains(&of.name));
    let nodes = nodes.filter(|node| !node.name.ends_with(SUITE_PROCESS)).map(|node| Failure {
        attempt: None,
        // Events name a node by its type.
        spec: node.name.trim_start_matches('[').split(']').next().unwrap_or_default().to_owned(),
        state: SpecState::from_word(&node.state).unwrap_or(SpecState::Failed),
        cluster: ClusterId(0),
        message: node.message,
        lost: false,
    });
    nodes.collect()
}

fn of_suite(found: &RunResults, target: &TargetJson) -> Result<(Reported, Roster), Error> {
    let file = match found.file(target, REPORT) {
        Ok((file, _)) => file,
        // The target's suite never started, so it has no report.
        Err(_) if target.suite.is_none() => return Ok(Default::default()),
        Err(error) => return Err(error.into()),
    };
    read_with_roster(BufReader::new(file)).map_err(|error| {
        let within = format!("in the report of target {}", target.name);
        Error::from_source(ErrorKind::Input, error).within(within)
    })
}

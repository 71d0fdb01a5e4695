//! `--confirm-failures`: after a run, its failed specs run again, each alone on the cluster where it failed.
//!
//! They are a repeated run of their own in the hidden directory, with a target for each spec. Only the logs and the
//! evidence of its failures are kept, under names that no tool takes for results.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use multibeam_evidence::record::FOLDER;
use multibeam_ginkgo::argv::given::take;
use multibeam_ginkgo::render::ReportSource as _;
use multibeam_ginkgo::spec::match_text;
use multibeam_model::event::What;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_model::spec_text::squeeze;
use multibeam_pages::short;
use multibeam_probe::Mode as ProbeMode;
use multibeam_reader::RunResults;
use multibeam_results::layout::{LOG, RunDirectory};
use multibeam_results::triage::{CONFIRMED, Tally};
use multibeam_text::count;

use super::control::Control;
use super::describe::Run;
use super::handle::Event;
use super::rerun::focus_on;
use crate::error::{Error, ErrorKind};
use crate::files::unwritten;
use crate::location::Location;
use crate::notice::Notices;
use crate::runs::report_file::ReportFile;
use crate::triage::{Budget, Wanted, repeat, stored};

/// How often a failed spec runs again.
const TRIES: u32 = 3;

/// The name of a try's log. `verify` would take an `e2e.log` for the results of a target.
const TRY_LOG: &str = "spec.log";

/// Runs the failed specs of a run again, and adds the findings to its triage. `spec` is the run as it was submitted.
pub(super) async fn confirm(
    mut spec: RunSpec,
    found: &RunResults,
    budget: Budget,
    control: &Control,
    notices: &Notices,
) -> Result<(), Error> {
    let (mut alone, mut targets): (Vec<_>, Vec<_>) =
        failed_specs(&spec, found)?.into_iter().unzip();
    targets.truncate(budget.specs as usize);
    for (target, number) in targets.iter_mut().zip(1..) {
        target.name = format!("spec-{number}");
        target.dir_name.clone_from(&target.name);
    }
    notices.info(format_args!(
        "running {} of {} again alone, {TRIES} times each, for at most {}",
        targets.len(),
        count(alone.len(), "failed spec"),
        short(budget.time)
    ));
    spec.targets.clone_from(&targets);
    (spec.fail_fast, spec.matrix_junit) = (false, false);
    spec.clusters.iter_mut().for_each(|cluster| (cluster.workers, cluster.processes) = (1, 1));
    let scratch = RunDirectory::at(&found.directory).hidden().join("confirm");
    let (tried, cut_short) = run_tries(spec, &scratch, &alone, budget, control, notices).await;
    let counted = tried.and_then(|tries| {
        let mut tallies = repeat::tallies(&tries)?;
        for failure in tallies.iter_mut().flat_map(|tally| &mut tally.failures) {
            failure.dir = keep(&tries.directory, &failure.dir, &found.directory)?;
        }
        Ok(tallies)
    });
    let _ = fs::remove_dir_all(&scratch);
    let tallies = counted.unwrap_or_else(|error| {
        notices.warn(format_args!("the failed specs were not run again: {error}"));
        Vec::new()
    });
    let why_none = cut_short.unwrap_or("skipped or not started");
    for (index, own) in alone.iter_mut().enumerate() {
        let name = targets.get(index).map(|target| &target.name);
        let is_own = |tally: &&Tally| {
            Some(&tally.target) == name && squeeze(&tally.spec) == squeeze(&own.spec)
        };
        let tally = tallies.iter().find(is_own).cloned().unwrap_or_default();
        own.finding = match (tally.failures.len(), tally.passed) {
            _ if name.is_none() => "not run again: too many failures".to_owned(),
            (0, 0) => format!("no result alone: {why_none}"),
            (0, passed) => format!("passed alone, {passed} of {passed}"),
            (failed, 0) => format!("fails alone, {failed} of {failed}"),
            (failed, passed) => format!("flaky alone, failed {failed} of {}", failed + passed),
        };
        (own.passed, own.failures) = (tally.passed, tally.failures);
    }
    stored::update(&found.directory, |triage| triage.alone = alone)
}

/// Each failed spec with a target that runs only this spec. Known failures come last, so new ones get the budget.
fn failed_specs(spec: &RunSpec, found: &RunResults) -> Result<Vec<(Tally, TargetSpec)>, Error> {
    let mut failed = Vec::new();
    let targets = spec.targets.iter().zip(&found.summary.targets);
    for (target, result) in targets.filter(|(_, result)| !result.failures.is_empty()) {
        let report = ReportFile::of(&found.directory, result)?;
        let mut clusters = result.sessions.iter().flat_map(|session| {
            std::iter::repeat_n(&session.cluster, session.reports.unwrap_or(0))
        });
        let mut seen = BTreeSet::new();
        for one in (0..report.len()).map(|index| report.summary(index)) {
            let (cluster, text) =
                (clusters.next(), match_text(&one.container_texts, &one.leaf_text));
            if !one.is_spec() || !one.state.is_failure() || !seen.insert(text.clone()) {
                continue;
            }
            let mut own = target.clone();
            // A lost spec has no report that says where it ran.
            own.clusters.retain(|index| {
                cluster.is_none_or(|name| *name == spec.clusters[*index as usize].name)
            });
            focus_on(&mut own.suite, &report.suite.suite_description, [text.as_str()])?;
            own.suite.flake_attempts = 1;
            take(&mut own.suite.args, &["ginkgo.flake-attempts", "ginkgo.flakeAttempts"]);
            failed
                .push((Tally { target: target.name.clone(), spec: text, ..Tally::default() }, own));
        }
    }
    let known = stored::read(&found.directory)?.notes.unwrap_or_default().known;
    failed.sort_by_key(|(tally, _)| {
        known.iter().any(|note| note.target == tally.target && note.spec == tally.spec)
    });
    Ok(failed)
}

/// Runs the tries. Gives their results, and why they were cut short if they were.
async fn run_tries(
    spec: RunSpec,
    results: &Path,
    specs: &[Tally],
    budget: Budget,
    control: &Control,
    notices: &Notices,
) -> (Result<RunResults, Error>, Option<&'static str>) {
    let per_round = spec.targets.len();
    let mut handle = Run::from_tries(spec)
        .at(Location { results: Some(results.to_owned()), ..Location::default() })
        .probe(Some(ProbeMode::Off))
        .keep_arguments()
        .triage(Wanted { repeat: Some(TRIES), ..Wanted::default() })
        .start();
    let end = async {
        let asked = tokio::time::timeout(budget.time, control.end_requested()).await;
        if asked.is_ok() { "interrupted" } else { "out of time" }
    };
    tokio::pin!(end);
    let (mut cut_short, mut has_started) = (None, false);
    loop {
        tokio::select! {
            why = &mut end, if cut_short.is_none() => {
                if !has_started {
                    // Discovery would not notice a stop, and has nothing to clean up.
                    return (Err(Error::new(ErrorKind::Interrupted, why)), Some(why));
                }
                notices.info(format_args!("{why}: the specs that run again are stopped"));
                cut_short = Some(why);
                handle.control().stop();
            }
            () = control.next_request(), if cut_short.is_some() => handle.control().leave(),
            event = handle.next_event() => match event {
                Some(Event::Run(event)) => if let What::TargetEnded { target, verdict, .. } = event.what {
                    let (round, index) = (target.0 as usize / per_round + 1, target.0 as usize % per_round);
                    notices.info(format_args!("try {round} of {TRIES} {verdict}: {}", specs[index].spec));
                },
                Some(_) => has_started = true,
                None => break,
            },
        }
    }
    let found = handle.finish().await.map(|outcome| RunResults {
        directory: outcome.directory.path().to_owned(),
        summary: outcome.summary,
    });
    (found, cut_short)
}

/// Moves the log and the evidence of a try into the run, and gives their directory there.
fn keep(tries: &Path, dir: &str, run: &Path) -> Result<String, Error> {
    let kept = format!("{CONFIRMED}/{dir}");
    let (from, to) = (tries.join(dir), run.join(&kept));
    // A run that was resumed may have earlier tries.
    let _ = fs::remove_dir_all(&to);
    fs::create_dir_all(&to).map_err(|error| unwritten(&to, error))?;
    for (old, new) in [(LOG, TRY_LOG), (FOLDER, FOLDER)] {
        if from.join(old).exists() {
            fs::rename(from.join(old), to.join(new)).map_err(|error| unwritten(&to, error))?;
        }
    }
    Ok(kept)
}

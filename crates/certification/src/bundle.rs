//! Turning the targets of runs into submissions.

use std::collections::BTreeSet;
use std::path::Path;

use multibeam_bundle::{ProductFile, Submission, of_the_example, plan, unused};
use multibeam_conformance::catalog::Lists;
use multibeam_conformance::{Minor, Request};
use multibeam_reader::own::{Absence, absence, runs_in};
use multibeam_results::RunJson;
use multibeam_results::layout::RunDirectory;
use multibeam_runner::clock::today;
use multibeam_runner::error::{Error, ErrorKind, OrFail as _, both};
use multibeam_runner::notice::Notices;
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::suites::required::known;
use multibeam_text::clean;

use super::choice::{Purpose, choose};
use super::evidence::only_a_part;
use super::lists::{named_list, of_one_release};
use super::releases::latest;
pub use super::submission::{Made, Settings};
use super::submission::{Writer, checksums, write_checksums};

/// Makes a submission from each target.
///
/// # Errors
/// When results or the product file cannot be used, or a submission cannot be written.
pub fn bundle(
    args: &Settings,
    product: impl FnOnce() -> Result<ProductFile, Error>,
    notices: &Notices,
) -> Result<Vec<Made>, Error> {
    let lists = known();
    let results = open(args, &lists, notices)?;
    results.iter().try_for_each(|found| found.check(|name| name.split('/').count() == 2))?;
    let (directories, all): (Vec<_>, Vec<RunJson>) = results
        .into_iter()
        .map(|results| (results.directory, results.summary.for_certificate()))
        .unzip();
    // Nobody should answer the questions about the product for nothing.
    if all.len() == 1 {
        refuse_parts(&all, &args.target)?;
    }
    let file = product()?;
    let (runs, notes) = choose(&all, &file, &args.target, &lists);
    notes.iter().for_each(|note| notices.note(clean(note)));
    let has = |runs: &[RunJson], name: &String| {
        runs.iter().flat_map(|run| &run.targets).any(|target| target.name == *name)
    };
    let mut only = args.target.clone();
    only.retain(|name| has(&runs, name) || !has(&all, name));
    refuse_parts(&runs, &only)?;
    let submissions = plan(&runs, &file, &only).or_fail(ErrorKind::Input)?;
    for name in unused(&all, &file) {
        notices.note(format_args!(
            "the product file has settings for a target {name}, which is not in these runs"
        ));
    }
    note_example(&of_the_example(&submissions), notices);
    for caveat in submissions.iter().filter_map(|made| made.target.lack_of_precedent()) {
        notices.note(format_args!("{}", clean(&caveat)));
    }
    let mut request = request(args, &submissions, notices)?;
    if request.latest.is_none() {
        request.qualifying = qualifying(&file, notices);
    }
    let writer = Writer { args, notices, request };
    let fresh = !args.to.exists();
    let mut sums = checksums(&args.to)?;
    let made = submissions.iter().map(|submission| {
        let (run, directory) = (&runs[submission.run], &directories[submission.run]);
        writer.make(submission, run, directory, &mut sums)
    });
    let made = made.collect::<Result<_, Error>>();
    // Even when one of them failed: the submissions before it have changed.
    let made = both(made, write_checksums(&args.to, sums));
    if fresh {
        // This removes only an empty directory, which is left when everything was refused.
        let _ = std::fs::remove_dir(&args.to);
    }
    made
}

/// The runs that are named, or else the newest one. A smoke test does not hide the certified run before it.
fn open(args: &Settings, lists: &Lists, notices: &Notices) -> Result<Vec<RunResults>, Error> {
    let mut all = Vec::new();
    for run in &args.runs {
        match absence(&RunDirectory::at(Path::new(run))).filter(|_| args.runs.len() > 1) {
            Some(why @ Absence::NotStarted(_)) => {
                notices.note(clean(&format!("{run} is left out: it {why}")));
            }
            _ => all.push(RunResults::open(&args.results, Some(run))?),
        }
    }
    if !all.is_empty() {
        return Ok(all);
    }
    let newest = RunResults::open(&args.results, args.runs.first().map(String::as_str))?;
    // A run without a summary ends the search: it may be the one that counts.
    let runs = runs_in(&args.results).into_iter().rev();
    let meant =
        runs.map_while(|run| RunResults::of(run.path())).find(|run| is_meant(&run.summary, lists));
    let Some(meant) = meant.filter(|meant| meant.summary.run != newest.summary.run) else {
        return Ok(vec![newest]);
    };
    let (older, newer) = (&meant.summary.run, &newest.summary.run);
    notices.note(clean(&format!(
        "using run {older}, because run {newer} was not meant for certification"
    )));
    Ok(vec![meant])
}

fn is_meant(run: &RunJson, lists: &Lists) -> bool {
    let run = run.for_certificate();
    let has_suite = |target| !run.has_only_plugins(target);
    run.targets.iter().any(|of| has_suite(of) && Purpose::of(&run, of, lists) > Purpose::Other)
}

/// Refuses wanted targets that are only a part of a run, also with `--force`.
fn refuse_parts(runs: &[RunJson], only: &[String]) -> Result<(), Error> {
    let parts = runs.iter().flat_map(|run| {
        let wanted = run.targets.iter().filter(|of| only.is_empty() || only.contains(&of.name));
        wanted.filter_map(|target| only_a_part(run, target))
    });
    parts.map(Error::input).next().map_or(Ok(()), Err)
}

/// Notes keys that still have the example's values. Such a submission passes every rule, but the product does
/// not exist.
pub fn note_example(keys: &[&str], notices: &Notices) {
    if !keys.is_empty() {
        let keys = keys.join(", ");
        notices.note(format_args!(
            "the product file still has example values: {keys} (hint: replace them with your own)"
        ));
    }
}

fn request(
    args: &Settings,
    submissions: &[Submission<'_>],
    notices: &Notices,
) -> Result<Request, Error> {
    let releases: BTreeSet<_> = submissions.iter().map(|submission| submission.release).collect();
    if args.suite.is_some() || args.required.is_some() {
        of_one_release(&releases, "choose the targets of one release with --target")?;
    }
    Ok(Request {
        latest: latest(args.latest, args.online, notices),
        today: Some(today()),
        catalog: named_list(args.suite.as_deref(), args.required.as_deref())?,
        strict: args.strict,
        ..Request::default()
    })
}

/// The qualifying releases of the product file. They do not count when a newer release is known.
fn qualifying(file: &ProductFile, notices: &Notices) -> BTreeSet<Minor> {
    let newest = known().newest();
    match file.qualifying.last().copied() {
        Some(last) if last < newest => {
            notices.note(format_args!(
                "`qualifying` in the product file ends with {last}, but {newest} has been released, so it is ignored (hint: remove it)"
            ));
            BTreeSet::new()
        }
        _ => file.qualifying.clone(),
    }
}

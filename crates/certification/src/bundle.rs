//! Turning the targets of runs into submissions.

use std::collections::BTreeSet;

use multibeam_bundle::{ProductFile, Submission, of_the_example, plan, unused};
use multibeam_conformance::{Minor, Request};
use multibeam_results::{RunJson, TargetJson};
use multibeam_runner::clock::today;
use multibeam_runner::error::{Error, ErrorKind, OrFail as _, both};
use multibeam_runner::notice::Notices;
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::suites::required::known;
use multibeam_text::clean;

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
    let open = |run| RunResults::open(&args.results, run);
    let results = match args.runs.as_slice() {
        [] => vec![open(None)?],
        runs => runs.iter().map(|run| open(Some(run))).collect::<Result<_, _>>()?,
    };
    results.iter().try_for_each(|found| found.check(|name| name.split('/').count() == 2))?;
    let (directories, mut runs): (Vec<_>, Vec<RunJson>) = results
        .into_iter()
        .map(|results| (results.directory, results.summary.for_certificate()))
        .unzip();
    if let Some(why) = runs.iter().find_map(only_a_part) {
        return Err(Error::input(why));
    }
    let file = product()?;
    drop_repeated(&mut runs, notices);
    let submissions = plan(&runs, &file, &args.target).or_fail(ErrorKind::Input)?;
    for name in unused(&runs, &file) {
        notices.note(format_args!(
            "the product file has settings for a target {name}, which is not in these runs"
        ));
    }
    note_example(&of_the_example(&submissions), notices);
    for caveat in submissions.iter().filter_map(|made| made.target.lack_of_precedent()) {
        notices.note(format_args!("{}", clean(&caveat)));
    }
    let used: BTreeSet<usize> = submissions.iter().map(|submission| submission.run).collect();
    for run in used.into_iter().map(|index| &runs[index]) {
        for why in &run.not_certifiable {
            let run = clean(&run.run);
            notices
                .note(format_args!("run {run} cannot be used for certification: {}", clean(why)));
        }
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

/// Removes each target that a later run has tested again, with the same release and labels.
fn drop_repeated(runs: &mut [RunJson], notices: &Notices) {
    let release = |target: &TargetJson| Minor::parse(target.suite.as_ref()?.version.as_deref()?);
    let all = runs.to_vec();
    for run in runs {
        run.targets.retain(|old| {
            let is_same = |new: &TargetJson| {
                (&new.name, &new.labels) == (&old.name, &old.labels)
                    && release(old).is_none_or(|old| release(new) == Some(old))
            };
            let later = all.iter().filter(|other| {
                other.started.cmp_instant(&run.started).is_gt() && other.targets.iter().any(is_same)
            });
            let Some(newest) = later.max_by_key(|other| other.started.to_unix()) else {
                return true;
            };
            let note = format!(
                "{}: the results of run {} replace those of run {}",
                old.name, newest.run, run.run
            );
            notices.note(format_args!("{}", clean(&note)));
            run.not_certifiable.retain(|line| !line.starts_with(&format!("{}: ", old.name)));
            false
        });
    }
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

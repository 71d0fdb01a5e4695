//! Creates CNCF conformance submissions from the results of runs, for `multibeam bundle`.

use std::collections::BTreeSet;
use std::path::Path;

use multibeam_conformance::catalog::KnownCatalogs;
use multibeam_conformance::{MinorRelease, Request};
use multibeam_reader::OwnRun;
use multibeam_reader::own::{NoResultsReason, no_results_reason, runs_in};
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::certification::required_test_lists;
use multibeam_support::clock::today;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_support::notice::Notices;
use multibeam_text::{sanitize_line, with_hint};

use super::choice::{RunPurpose, choose_targets};
use super::evidence::ineligibility_reason;
use super::lists::{load_user_supplied_list, require_single_release};
use super::releases::resolve_latest_release;
use super::submission::{SubmissionWriter, read_checksums};
use crate::lock::BundleLock;
use crate::plan::{Submission, placeholder_keys, plan, unused_targets};
use crate::product_file::ProductFile;

pub use super::submission::{Settings, SubmissionOutcome};

/// Creates a submission for each target (a tested cluster configuration). `load_product` loads the vendor's product
/// details, or prompts for them.
///
/// # Errors
/// When results or the product file cannot be used, or a submission cannot be written.
pub fn create_submissions(
    settings: &Settings,
    load_product: impl FnOnce() -> Result<ProductFile, Error>,
    notices: &Notices,
) -> Result<Vec<SubmissionOutcome>, Error> {
    let test_lists = required_test_lists();
    let results = open_runs(settings, &test_lists, notices)?;
    results
        .iter()
        .try_for_each(|run| run.files.verify_checksums(|name| name.split('/').count() == 2))?;
    let (directories, all_runs): (Vec<_>, Vec<RunJson>) = results
        .into_iter()
        .map(|run| (run.files.directory, run.files.summary.for_certificate()))
        .unzip();
    // Fail early, before the user is prompted for product details.
    if all_runs.len() == 1 {
        reject_ineligible(&all_runs, &settings.target)?;
    }
    let product_file = load_product()?;
    let (runs, notes) = choose_targets(&all_runs, &product_file, &settings.target, &test_lists);
    notes.iter().for_each(|note| notices.note(sanitize_line(note)));
    let has_target = |runs: &[RunJson], name: &String| {
        runs.iter().flat_map(|run| &run.targets).any(|target| target.name == *name)
    };
    let mut selected_targets = settings.target.clone();
    selected_targets.retain(|name| has_target(&runs, name) || !has_target(&all_runs, name));
    reject_ineligible(&runs, &selected_targets)?;
    let submissions = plan(&runs, &product_file, &selected_targets).or_fail(ErrorKind::Input)?;
    for name in unused_targets(&all_runs, &product_file) {
        notices.note(format_args!(
            "the product file has settings for a target {name}, which is not in these runs"
        ));
    }
    warn_about_example_values(&placeholder_keys(&submissions), notices);
    for caveat in submissions.iter().filter_map(|output| output.target.multi_cluster_warning()) {
        notices.note(format_args!("{}", sanitize_line(&caveat)));
    }
    let mut request = verification_request(settings, &submissions, notices)?;
    if request.latest.is_none() {
        request.qualifying = qualifying_releases(&product_file, notices);
    }
    let writer = SubmissionWriter { settings, notices, request };
    let _lock = BundleLock::acquire(&settings.to, notices)?;
    let mut checksums = read_checksums(&settings.to)?;
    let output = submissions.iter().map(|submission| {
        let run = &runs[submission.run];
        let directory = &directories[submission.run];
        writer.create(submission, run, directory, &mut checksums)
    });
    output.collect()
}

/// Opens the runs that the user named. By default, opens the newest run that was meant for certification, and skips
/// later ones such as smoke tests.
fn open_runs(
    settings: &Settings,
    test_lists: &KnownCatalogs,
    notices: &Notices,
) -> Result<Vec<OwnRun>, Error> {
    let mut opened = Vec::new();
    for run in &settings.runs {
        if settings.runs.len() > 1
            && let Some(reason @ NoResultsReason::NotStarted(_)) =
                no_results_reason(&RunDirectory::at(Path::new(run)))
        {
            notices.note(sanitize_line(&format!("{run} is left out: it {reason}")));
        } else {
            opened.push(OwnRun::open(&settings.results, Some(run))?);
        }
    }
    if !opened.is_empty() {
        return Ok(opened);
    }
    let newest = OwnRun::open(&settings.results, settings.runs.first().map(String::as_str))?;
    // Search from newest to oldest, but not past a run whose summary is missing: that run may be the one that the user
    // wants to submit.
    let mut candidate = None;
    for run in runs_in(&settings.results).iter().rev() {
        let Some(run) = OwnRun::find(run.path())? else { break };
        if is_for_certification(&run.files.summary, test_lists) {
            candidate = Some(run);
            break;
        }
    }
    let Some(candidate) = candidate.filter(|candidate| candidate.record.run != newest.record.run)
    else {
        return Ok(vec![newest]);
    };
    let older = &candidate.record.run;
    let newer = &newest.record.run;
    notices.note(sanitize_line(&format!(
        "using run {older}, because run {newer} was not meant for certification"
    )));
    Ok(vec![candidate])
}

fn is_for_certification(run: &RunJson, lists: &KnownCatalogs) -> bool {
    let run = run.for_certificate();
    let has_suite = |target| !run.has_only_plugins(target);
    run.targets.iter().any(|entry| {
        has_suite(entry) && RunPurpose::classify(&run, entry, lists) > RunPurpose::Other
    })
}

/// Fails if a selected target ran only a shard of the specs, repeated them, or used `--skip-idle-waits`. `--force` does
/// not override this.
fn reject_ineligible(runs: &[RunJson], selected_targets: &[String]) -> Result<(), Error> {
    let reasons = runs.iter().flat_map(|run| {
        let selected = run
            .targets
            .iter()
            .filter(|entry| selected_targets.is_empty() || selected_targets.contains(&entry.name));
        selected.filter_map(|target| ineligibility_reason(run, target))
    });
    reasons.map(Error::input).next().map_or(Ok(()), Err)
}

/// Tells the user which keys of the product file still have example values. Such a submission passes every rule, but
/// describes no real product.
pub fn warn_about_example_values(keys: &[&str], notices: &Notices) {
    if !keys.is_empty() {
        let keys = keys.join(", ");
        notices.note(with_hint(
            format!("the product file still has example values: {keys}"),
            "replace them with your own",
        ));
    }
}

fn verification_request(
    settings: &Settings,
    submissions: &[Submission<'_>],
    notices: &Notices,
) -> Result<Request, Error> {
    let releases: BTreeSet<_> = submissions.iter().map(|submission| submission.release).collect();
    if settings.suite.is_some() || settings.required.is_some() {
        require_single_release(&releases, "choose the targets of one release with --target")?;
    }
    Ok(Request {
        latest: resolve_latest_release(settings.latest, settings.online, notices),
        today: Some(today()),
        catalog: load_user_supplied_list(settings.suite.as_deref(), settings.required.as_deref())?,
        strict: settings.strict,
        ..Request::default()
    })
}

/// The releases that the product file lists as eligible for certification. Returns an empty set if the list is
/// outdated, meaning that it lacks the newest release that Multibeam knows.
fn qualifying_releases(file: &ProductFile, notices: &Notices) -> BTreeSet<MinorRelease> {
    let newest = required_test_lists().newest_release();
    match file.qualifying.last().copied() {
        Some(last) if last < newest => {
            notices.note(with_hint(
                format!(
                    "`qualifying` in the product file ends with {last}, but {newest} has been released, so it is \
                     ignored"
                ),
                "remove it",
            ));
            BTreeSet::new()
        }
        _ => file.qualifying.clone(),
    }
}

//! Removes the secrets that versions before 0.3.0 have left among the results of their runs.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_model::secrets::redact_arguments;
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_reader::own::{is_run, runs_in};
use multibeam_results::RunJson;
use multibeam_results::layout::{PAGE, RUN_JSON, RunDirectory};
use multibeam_state::Owner;

use super::checksums::write_with_checksum;
use super::find::read_summary;
use crate::services::directory::make_private;
use crate::support::error::Error;
use crate::support::files::{read, write_file};
use crate::support::notice::Notices;

/// The copies of credentials in the directory of a worker.
const CREDENTIAL_FILES: [&str; 4] = ["kubeconfig", "kubeconfig.partial", "token", "token.partial"];

/// How many levels of directories are searched for runs.
const MAX_DEPTH: usize = 24;

/// The size limit for an HTML report to redact.
const MAX_HTML_BYTES: usize = 256 << 20;

/// The files with secrets in one run.
#[derive(Debug, Default)]
struct ScrubOutcome {
    cleaned: Vec<PathBuf>,
    /// Files that could not be changed, for example because they are read-only.
    failed: Vec<PathBuf>,
}

/// Removes secrets from the runs at `path`, and warns the user. The path may be a results directory, a run, or a path
/// within a run.
pub fn scrub(path: &Path, notices: &Notices) {
    let enclosing_run =
        path.ancestors().take(3).map(RunDirectory::at).find(|run| run.hidden().is_dir());
    for run in enclosing_run.map_or_else(|| runs_in(path), |enclosing_run| vec![enclosing_run]) {
        let ScrubOutcome { cleaned, failed } = scrub_run(&run);
        for (files, action) in [(cleaned, "removed"), (failed, "cannot remove")] {
            let files: Vec<String> = files.iter().map(|file| file.display().to_string()).collect();
            if !files.is_empty() {
                notices.warn(format_args!(
                    "{action} credentials that an earlier version has left in {} (hint: if you shared these \
                     results, rotate the credentials)",
                    files.join(", ")
                ));
            }
        }
    }
}

/// Cleans all runs in a tree, such as the artifacts of many CI jobs.
pub fn scrub_tree(path: &Path, notices: &Notices) {
    scrub(path, notices);
    let mut pending = vec![(path.to_owned(), 0)];
    while let Some((directory, depth)) = pending.pop() {
        if depth > 1 && is_run(&directory) {
            scrub(&directory, notices);
        } else if depth < MAX_DEPTH && !is_run(&directory) {
            let entries = fs::read_dir(directory).into_iter().flatten().flatten();
            let subdirs = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
            pending.extend(subdirs.map(|entry| (entry.path(), depth + 1)));
        }
    }
}

fn scrub_run(run: &RunDirectory) -> ScrubOutcome {
    let mut outcome = ScrubOutcome::default();
    make_private(run);
    // Results are untrusted, so never delete through a symlink.
    let is_real_dir = |path: &Path| fs::symlink_metadata(path).is_ok_and(|meta| meta.is_dir());
    let workers = [run.hidden(), run.workers()].iter().all(|path| is_real_dir(path));
    let workers = workers.then(|| fs::read_dir(run.workers()).ok()).flatten();
    let workers = workers.into_iter().flatten().flatten().map(|worker| worker.path());
    let copies = workers
        .filter(|path| is_real_dir(path))
        .flat_map(|dir| CREDENTIAL_FILES.map(|name| dir.join(name)));
    let copies: Vec<PathBuf> = copies.filter(|copy| copy.is_file()).collect();
    // A run in progress still needs its credentials.
    if !copies.is_empty()
        && let Ok(Some(_owner)) = Owner::try_claim(run)
    {
        for copy in copies {
            outcome.record(fs::remove_file(&copy).is_ok(), copy);
        }
    }
    redact_summary(run, &mut outcome);
    outcome
}

/// Redacts secret suite arguments in `run.json` and in the HTML report. The report shows all arguments on one line.
fn redact_summary(run: &RunDirectory, outcome: &mut ScrubOutcome) {
    // A summary that does not match its checksum is redacted too, but gets no new checksum.
    let verified_summary = read_summary(run);
    let write =
        if verified_summary.is_some() { write_with_checksum } else { write_without_checksum };
    let read_unverified =
        || RunJson::read(&read(&run.summary(), MAX_SUMMARY_BYTES as usize).ok()?).ok();
    let Some(mut summary) = verified_summary.or_else(read_unverified) else { return };
    let mut replacements = Vec::new();
    for suite in summary.targets.iter_mut().filter_map(|target| target.suite.as_mut()) {
        let redacted = redact_arguments(&suite.arguments);
        if redacted != suite.arguments {
            let line = |arguments: &[String]| maud::html! { (arguments.join(" ")) }.into_string();
            replacements.push((line(&suite.arguments), line(&redacted)));
            suite.arguments = redacted;
        }
    }
    if replacements.is_empty() {
        return;
    }
    let Ok(Some(owner)) = Owner::try_claim(run) else {
        return outcome.record(false, run.summary());
    };
    let page = run.path().join(PAGE);
    match read(&page, MAX_HTML_BYTES).map(String::from_utf8) {
        Ok(Ok(old)) => {
            let new =
                replacements.iter().fold(old.clone(), |text, (old, new)| text.replace(old, new));
            if new != old {
                outcome
                    .record(!page.is_symlink() && write_file(&page, new.as_bytes()).is_ok(), page);
            }
        }
        _ if page.exists() => outcome.record(false, page),
        _ => {}
    }
    let (file, mut json) = (run.summary(), Vec::new());
    let is_written = !file.is_symlink()
        && summary.write(&mut json).is_ok()
        && write(&owner, RUN_JSON, &json).is_ok();
    outcome.record(is_written, file);
}

fn write_without_checksum(owner: &Owner, name: &str, bytes: &[u8]) -> Result<(), Error> {
    write_file(&owner.path().join(name), bytes)
}

impl ScrubOutcome {
    fn record(&mut self, is_cleaned: bool, file: PathBuf) {
        if is_cleaned { &mut self.cleaned } else { &mut self.failed }.push(file);
    }
}

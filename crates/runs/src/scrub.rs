//! Removes the secrets that versions before 0.3.0 have left among the results of their runs.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_model::secrets::redact_arguments;
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_reader::own::{has_run_json, runs_in};
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::{HTML_REPORT, RUN_JSON, RunDirectory};
use multibeam_support::error::Error;
use multibeam_support::files::{read_limited, write_file};
use multibeam_support::notice::Notices;
use multibeam_text::with_hint;

use crate::checksums::write_with_checksum;
use crate::find::read_summary;
use crate::run_directory::make_hidden_dir_private;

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
pub fn scrub_old_secrets(path: &Path, notices: &Notices) {
    let enclosing_run =
        path.ancestors().take(3).map(RunDirectory::at).find(|run| run.internal_dir().is_dir());
    for run in enclosing_run.map_or_else(|| runs_in(path), |enclosing_run| vec![enclosing_run]) {
        let ScrubOutcome { cleaned, failed } = scrub_run(&run);
        for (files, action) in [(cleaned, "removed"), (failed, "cannot remove")] {
            let files: Vec<String> = files.iter().map(|file| file.display().to_string()).collect();
            if !files.is_empty() {
                notices.warn(with_hint(
                    format!(
                        "{action} credentials that an earlier version has left in {}",
                        files.join(", ")
                    ),
                    "if you shared these results, rotate the credentials",
                ));
            }
        }
    }
}

/// Removes secrets from all runs in a directory tree, such as the artifacts of many CI jobs.
pub fn scrub_old_secrets_in_tree(path: &Path, notices: &Notices) {
    scrub_old_secrets(path, notices);
    let mut pending = vec![(path.to_owned(), 0)];
    while let Some((directory, depth)) = pending.pop() {
        if depth > 1 && has_run_json(&directory) {
            scrub_old_secrets(&directory, notices);
        } else if depth < MAX_DEPTH && !has_run_json(&directory) {
            let entries = fs::read_dir(directory).into_iter().flatten().flatten();
            let subdirs = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
            pending.extend(subdirs.map(|entry| (entry.path(), depth + 1)));
        }
    }
}

/// Deletes the credential copies in a run's worker directories, and redacts the run's summary and HTML report.
fn scrub_run(run: &RunDirectory) -> ScrubOutcome {
    let mut outcome = ScrubOutcome::default();
    make_hidden_dir_private(run);
    // Results are untrusted, so never delete through a symlink.
    let is_real_dir = |path: &Path| fs::symlink_metadata(path).is_ok_and(|meta| meta.is_dir());
    let workers = [run.internal_dir(), run.workers()].iter().all(|path| is_real_dir(path));
    let workers = workers.then(|| fs::read_dir(run.workers()).ok()).flatten();
    let workers = workers.into_iter().flatten().flatten().map(|worker| worker.path());
    let copies = workers
        .filter(|path| is_real_dir(path))
        .flat_map(|dir| CREDENTIAL_FILES.map(|name| dir.join(name)));
    let copies: Vec<PathBuf> = copies.filter(|copy| copy.is_file()).collect();
    // A run in progress still needs its credentials.
    if !copies.is_empty()
        && let Ok(Some(_owner)) = RunDirOwner::try_claim(run)
    {
        for copy in copies {
            outcome.record(fs::remove_file(&copy).is_ok(), copy);
        }
    }
    redact_summary(run, &mut outcome);
    outcome
}

/// Redacts secret suite arguments in `run.json` and in the HTML report. The report shows all arguments joined on one
/// line, so that line is replaced as a whole.
fn redact_summary(run: &RunDirectory, outcome: &mut ScrubOutcome) {
    // A `run.json` that does not match its checksum is redacted too. It gets no new checksum, so that the damage stays
    // detectable.
    let verified_summary = read_summary(run).ok().flatten();
    let write =
        if verified_summary.is_some() { write_with_checksum } else { write_without_checksum };
    let read_unverified = || {
        RunJson::read(&read_limited(&run.run_json_path(), MAX_SUMMARY_BYTES as usize).ok()?).ok()
    };
    let Some(mut summary) = verified_summary.or_else(read_unverified) else { return };
    let mut replacements = Vec::new();
    for suite in summary.targets.iter_mut().filter_map(|target| target.suite.as_mut()) {
        let redacted = redact_arguments(&suite.arguments);
        if redacted != suite.arguments {
            let html_line =
                |arguments: &[String]| maud::html! { (arguments.join(" ")) }.into_string();
            replacements.push((html_line(&suite.arguments), html_line(&redacted)));
            suite.arguments = redacted;
        }
    }
    if replacements.is_empty() {
        return;
    }
    let Ok(Some(dir_lock)) = RunDirOwner::try_claim(run) else {
        return outcome.record(false, run.run_json_path());
    };
    let html_path = run.path().join(HTML_REPORT);
    if let Ok(Ok(old)) = read_limited(&html_path, MAX_HTML_BYTES).map(String::from_utf8) {
        let new = replacements.iter().fold(old.clone(), |text, (old, new)| text.replace(old, new));
        if new != old {
            outcome.record(
                !html_path.is_symlink() && write_file(&html_path, new.as_bytes()).is_ok(),
                html_path,
            );
        }
    } else if html_path.exists() {
        outcome.record(false, html_path);
    }
    let file = run.run_json_path();
    let mut json = Vec::new();
    let is_written = !file.is_symlink()
        && summary.write(&mut json).is_ok()
        && write(&dir_lock, RUN_JSON, &json).is_ok();
    outcome.record(is_written, file);
}

fn write_without_checksum(dir_lock: &RunDirOwner, name: &str, bytes: &[u8]) -> Result<(), Error> {
    write_file(&dir_lock.path().join(name), bytes)
}

impl ScrubOutcome {
    fn record(&mut self, is_cleaned: bool, file: PathBuf) {
        if is_cleaned { &mut self.cleaned } else { &mut self.failed }.push(file);
    }
}

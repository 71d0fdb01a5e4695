//! Writes one CNCF conformance submission: stages it in a temporary directory, verifies it, and moves it to its
//! destination.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use multibeam_conformance::catalog::{Catalog, CatalogOrigin, KnownCatalogs};
use multibeam_conformance::{
    MinorRelease, PullRequest, Request, Verdict, VerificationReport, input,
};
use multibeam_files::{OutputDir, OutputError};
use multibeam_reader::own::read_contexts;
use multibeam_run_format::layout::{E2E_LOG, JUNIT};
use multibeam_run_format::{ArchiveInput, RunJson};
use multibeam_runs::certification::{read_certification_files, verify_certifiability};
use multibeam_support::error::{Error, combine_results};
use multibeam_support::files::{MAX_TEXT, read_limited, write_creating_dirs, write_error};
use multibeam_support::notice::Notices;

use super::evidence::check_urls;
use super::lists::test_lists_for_results;
use crate::archive::Checksums;
use crate::plan::Submission;
use crate::readme::{ReadmeInputs, render_readme};
use crate::{SUBMISSION_FILES, archive, product_yaml, pull_request};

/// The directory for pull request titles and bodies. They are not part of a submission, which has exactly four files.
const PULL_REQUESTS_DIR: &str = "pull-requests";

const PULL_REQUEST_FILES: [&str; 2] = ["title.txt", "body.md"];

/// Lists the checksums of the archives and the files in them.
const CHECKSUMS_FILE: &str = "SHA256SUMS";

/// The options of `multibeam bundle`.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// The ids or directories of the runs. Empty means the newest run.
    pub runs: Vec<String>,
    /// The results directory.
    pub results: PathBuf,
    /// The names of the targets. Empty means all.
    pub target: Vec<String>,
    /// The directory for the submissions.
    pub to: PathBuf,
    /// Whether to also write each submission as a `.tar.gz`.
    pub archive: bool,
    /// Whether to write submissions that fail verification.
    pub force: bool,
    /// Whether warnings count as errors.
    pub strict: bool,
    /// Whether to use the network, to check URLs and fetch release information.
    pub online: bool,
    /// The newest Kubernetes release, if the user specifies it. It determines which releases can still be certified.
    pub latest: Option<MinorRelease>,
    /// A suite binary to ask for the list of required tests.
    pub suite: Option<PathBuf>,
    /// A file with the required tests.
    pub required: Option<PathBuf>,
}

/// The result for one submission.
#[derive(Debug)]
pub struct SubmissionOutcome {
    /// The result of the verification.
    pub checked: VerificationReport,
    /// The submission's directory; `None` if it was rejected.
    pub directory: Option<PathBuf>,
}

pub(super) struct SubmissionWriter<'a> {
    pub(super) settings: &'a Settings,
    pub(super) notices: &'a Notices,
    /// The settings for the verification, which are the same for all submissions.
    pub(super) request: Request,
}

impl SubmissionWriter<'_> {
    /// Creates a submission from the target's files in the run's directory, and updates `checksums`.
    pub(super) fn create(
        &self,
        submission: &Submission<'_>,
        run: &RunJson,
        run_dir: &Path,
        checksums: &mut Checksums,
    ) -> Result<SubmissionOutcome, Error> {
        let output_dir = &self.settings.to;
        let destination = output_dir.join(submission.directory());
        // Verification checks the name of the submission's directory. So the staged directory already has its final
        // name, inside a hidden parent directory.
        let staging = output_dir.join(format!(".{}.part", submission.name()));
        let staged = staging.join(submission.directory());
        ignore_not_found(&staging, fs::remove_dir_all(&staging))?;
        let outcome = self.stage_files(submission, run, run_dir, &staged).and_then(
            |(required_tests, lists)| {
                let report = self.verify_staged(
                    submission,
                    run,
                    required_tests,
                    &lists,
                    &staged,
                    &destination,
                )?;
                if report.verdict != Verdict::Verified && !self.settings.force {
                    if destination.exists() {
                        let destination = destination.display();
                        self.notices
                            .warn(format_args!("{destination} still has an earlier submission"));
                    }
                    return Ok(SubmissionOutcome { checked: report, directory: None });
                }
                self.stage_pull_request_text(submission, &report, &staging)?;
                self.publish(submission, &staging, checksums)?;
                Ok(SubmissionOutcome { checked: report, directory: Some(destination) })
            },
        );
        combine_results(outcome, ignore_not_found(&staging, fs::remove_dir_all(&staging)))
    }

    /// Writes the submission's files to `staged`. Returns the required tests as the run's suite listed them, and the
    /// built-in or cached test lists of all releases.
    fn stage_files(
        &self,
        submission: &Submission<'_>,
        run: &RunJson,
        run_dir: &Path,
        staged: &Path,
    ) -> Result<(Option<Catalog>, KnownCatalogs), Error> {
        let target_dir = run_dir.join(&submission.target.dir);
        let evidence = &read_certification_files(&target_dir)?;
        let request = Request { version: Some(submission.release.into()), ..self.request.clone() };
        let lists = test_lists_for_results(
            std::slice::from_ref(evidence),
            &request,
            self.settings.online,
            self.notices,
        );
        let report = verify_certifiability(run, submission.target, evidence, &request, &lists);
        let contexts = read_contexts(&target_dir);
        let is_official =
            !contexts.is_empty() && contexts.iter().all(|context| context.has_official_suite);
        let readme =
            render_readme(&ReadmeInputs { submission, run, evidence }, &report, is_official);
        write_text(&staged.join("README.md"), &readme)?;
        write_text(&staged.join("PRODUCT.yaml"), &product_yaml::text(&submission.product))?;
        for name in [E2E_LOG, JUNIT] {
            let copied = staged.join(name);
            fs::copy(target_dir.join(name), &copied)
                .map_err(|error| write_error(&copied, error))?;
        }
        // The run saved its suite's list of required tests in a file that is not part of the submission. So give the
        // suite binary as the list's origin, instead of that file.
        let mut suite_list = evidence.parsed_required_tests().cloned();
        suite_list.iter_mut().for_each(|suite_list| {
            suite_list.origin = CatalogOrigin::Binary(submission.target.name.clone())
        });
        Ok((suite_list, lists))
    }

    /// Verifies the staged files. The report shows them at `destination`, where they will be moved.
    fn verify_staged(
        &self,
        submission: &Submission<'_>,
        run: &RunJson,
        required_tests: Option<Catalog>,
        lists: &KnownCatalogs,
        staged: &Path,
        destination: &Path,
    ) -> Result<VerificationReport, Error> {
        let mut collected = input::collect(&[staged.to_owned()])?;
        let url_responses = self.settings.online.then(|| check_urls(&collected)).transpose()?;
        let evidence = collected.first_mut().ok_or_else(|| no_results_error(staged))?;
        evidence.place = destination.display().to_string();
        let pull_request = PullRequest {
            title: Some(pull_request::title(submission)),
            files: Some(pull_request::files(submission)),
            commits: None,
        };
        let request = self.request.clone();
        let catalog = request.catalog.or(required_tests);
        let request = Request { pull_request, catalog, online: url_responses, ..request };
        Ok(verify_certifiability(run, submission.target, evidence, &request, lists))
    }

    fn stage_pull_request_text(
        &self,
        submission: &Submission<'_>,
        report: &VerificationReport,
        staging: &Path,
    ) -> Result<(), Error> {
        let directory = staging.join(PULL_REQUESTS_DIR).join(submission.name());
        let [title, body] = PULL_REQUEST_FILES.map(|name| directory.join(name));
        write_text(&title, &format!("{}\n", pull_request::title(submission)))?;
        write_text(&body, &pull_request::body(submission, report))
    }

    /// Moves the files of a submission from `staging` to their places, unless that would lose any file there.
    fn publish(
        &self,
        submission: &Submission<'_>,
        staging: &Path,
        checksums: &mut Checksums,
    ) -> Result<(), Error> {
        let root = &self.settings.to;
        let output = OutputDir::new(&self.settings.to);
        let directory = submission.directory();
        let archive = archive_name(submission);
        reject_other_files(&root.join(&directory))?;
        let mut archived = Vec::from(SUBMISSION_FILES.map(|name| format!("{directory}/{name}")));
        let texts = PULL_REQUEST_FILES
            .map(|name| format!("{PULL_REQUESTS_DIR}/{}/{name}", submission.name()));
        // An earlier archive would not match the new files.
        let has_archive = root.join(&archive).exists();
        let writes_archive = self.settings.archive || has_archive && output.check(&archive).is_ok();
        if writes_archive {
            write_archive(submission, &staging.join(&directory), &staging.join(&archive))?;
            archived.push(archive.clone());
        }
        for name in archived.iter().chain(&texts) {
            output.check_move(name, &staging.join(name)).map_err(explain_refusal)?;
        }
        if writes_archive {
            let mut updated = checksums.clone();
            for name in &archived {
                let staged = staging.join(name);
                let added = File::open(&staged).and_then(|file| updated.add(name.clone(), file));
                added.map_err(|error| write_error(&staged, error))?;
            }
            updated.retain(|name| root.join(name).is_file() || staging.join(name).is_file());
            output.write(CHECKSUMS_FILE, 0o666, updated.to_string().as_bytes())?;
            *checksums = updated;
        } else if has_archive {
            self.notices.warn(format_args!(
                "{} is kept, and may not match the submission",
                root.join(archive).display()
            ));
        }
        Ok(archived
            .iter()
            .chain(&texts)
            .try_for_each(|name| output.move_in(name, &staging.join(name)))?)
    }
}

fn write_archive(submission: &Submission<'_>, directory: &Path, path: &Path) -> Result<(), Error> {
    let read_error = |error: io::Error| {
        Error::environment(format!("cannot read {}: {error}", directory.display()))
    };
    let opened = SUBMISSION_FILES.map(|name| File::open(directory.join(name)));
    let mut files = opened.into_iter().collect::<io::Result<Vec<File>>>().map_err(read_error)?;
    let mut inputs = Vec::new();
    for (name, file) in SUBMISSION_FILES.into_iter().zip(&mut files) {
        let bytes = file.metadata().map_err(read_error)?.len();
        inputs.push(ArchiveInput { name, bytes, content: file });
    }
    write_creating_dirs(path, |out| archive::write(submission, &mut inputs, out))
}

fn explain_refusal(error: OutputError) -> Error {
    match &error {
        OutputError::Changed(path) if path.ends_with("README.md") => Error::input(error.to_string())
            .hint("move your additions to `setup` in the product file, and delete it; or choose another directory with --to"),
        _ => error.into(),
    }
}

/// Fails if the directory of a submission has other files than a submission.
fn reject_other_files(directory: &Path) -> Result<(), Error> {
    let failed = |error: io::Error| write_error(directory, error);
    for entry in directory
        .exists()
        .then(|| fs::read_dir(directory))
        .transpose()
        .map_err(failed)?
        .into_iter()
        .flatten()
    {
        let name = entry.map_err(failed)?.file_name();
        if !SUBMISSION_FILES.iter().any(|expected| name == *expected) {
            return Err(Error::input(format!(
                "{} contains {}, which is not part of a submission",
                directory.display(),
                Path::new(&name).display()
            ))
            .hint("move it away, or choose another directory with --to"));
        }
    }
    Ok(())
}

/// Reads the checksums that earlier invocations wrote, if any.
pub(super) fn read_checksums(output_dir: &Path) -> Result<Checksums, Error> {
    let path = output_dir.join(CHECKSUMS_FILE);
    match read_limited(&path, MAX_TEXT) {
        Ok(text) => Ok(Checksums::parse(&String::from_utf8_lossy(&text))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Checksums::default()),
        Err(error) => Err(Error::environment(format!("cannot read {}: {error}", path.display()))),
    }
}

/// Writes a small file, and creates its parent directories.
fn write_text(path: &Path, content: &str) -> Result<(), Error> {
    write_creating_dirs(path, |out| Ok(out.write_all(content.as_bytes())?))
}

fn archive_name(submission: &Submission<'_>) -> String {
    format!("{}.tar.gz", submission.name())
}

/// Treats the removal of a missing path as a success.
fn ignore_not_found(path: &Path, removed: io::Result<()>) -> Result<(), Error> {
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(write_error(path, error)),
        _ => Ok(()),
    }
}

fn no_results_error(path: &Path) -> Error {
    Error::input(format!("expected results in {}", path.display()))
}

//! Writing one submission. It is written to a temporary directory, verified there, and then moved to its
//! place.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use multibeam_bundle::archive::Checksums;
use multibeam_bundle::{
    FILES, Reproduction, Submission, archive, product_yaml, pull_request, readme_text,
};
use multibeam_conformance::catalog::{Catalog, Lists, Origin};
use multibeam_conformance::{Checked, Minor, PullRequest, Request, Verdict, input};
use multibeam_reader::own::contexts;
use multibeam_results::layout::{JUNIT, LOG};
use multibeam_results::{Input, RunJson};
use multibeam_runner::certification::{evidence, judge};
use multibeam_runner::error::{Error, both};
use multibeam_runner::files::{MAX_TEXT, read, unwritten, write_whole};
use multibeam_runner::notice::Notices;

use super::evidence::ask;
use super::lists::lists_for;

/// The directory for texts of pull requests. They are not part of a submission, which has exactly four files.
const PULL_REQUESTS: &str = "pull-requests";

/// Checksums of what was archived.
const SUMS: &str = "SHA256SUMS";

/// Which submissions to make, and how.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// The ids or directories of runs; the newest run if there is none.
    pub runs: Vec<String>,
    /// The results directory.
    pub results: PathBuf,
    /// The names of the targets; all if there is none.
    pub target: Vec<String>,
    /// The directory for the submissions.
    pub to: PathBuf,
    /// Whether to write an archive of each, too.
    pub archive: bool,
    /// Whether to write submissions that are not verified.
    pub force: bool,
    /// Whether warnings count as errors.
    pub strict: bool,
    /// Whether to ask web servers.
    pub online: bool,
    /// The newest release, if the user names it.
    pub latest: Option<Minor>,
    /// A suite that prints the required tests.
    pub suite: Option<PathBuf>,
    /// A file with the required tests.
    pub required: Option<PathBuf>,
}

/// The result for one submission.
#[derive(Debug)]
pub struct Made {
    /// What its checks found.
    pub checked: Checked,
    /// Where it is; `None` if it was refused.
    pub directory: Option<PathBuf>,
}

/// Writes submissions.
pub(super) struct Writer<'a> {
    pub(super) args: &'a Settings,
    pub(super) notices: &'a Notices,
    /// The settings for the verification, which are the same for all submissions.
    pub(super) request: Request,
}

impl Writer<'_> {
    /// Makes a submission from the target's files in the run's directory, and adds its checksums.
    pub(super) fn make(
        &self,
        submission: &Submission<'_>,
        run: &RunJson,
        results: &Path,
        sums: &mut Checksums,
    ) -> Result<Made, Error> {
        let to = &self.args.to;
        let place = to.join(submission.directory());
        // The rules look at the directory's name, so it is the final one, inside a directory that nobody
        // takes for a submission.
        let staging = to.join(format!(".{}.part", submission.name()));
        let staged = staging.join(submission.directory());
        gone(&staging, fs::remove_dir_all(&staging))?;
        let made = self.fill(submission, run, results, &staged).and_then(|(required, lists)| {
            let checked = self.check(submission, run, required, &lists, &staged, &place)?;
            if checked.verdict != Verdict::Verified && !self.args.force {
                if place.exists() {
                    let place = place.display();
                    self.notices.warn(format_args!("{place} still has an earlier submission"));
                }
                return Ok(Made { checked, directory: None });
            }
            replace(&staged, &place)?;
            // An archive from an earlier call would not match the new files.
            let (archive, inside) = (archive_of(submission), submission.directory() + "/");
            let before = to.join(&archive);
            gone(&before, fs::remove_file(&before))?;
            sums.retain(|path| path != archive && !path.starts_with(&inside));
            self.describe(submission, &checked)?;
            if self.args.archive {
                self.archive(submission, &place, sums)?;
            }
            Ok(Made { checked, directory: Some(place) })
        });
        both(made, gone(&staging, fs::remove_dir_all(&staging)))
    }

    /// Writes the files, and gives the list of the target's suite and the known lists.
    fn fill(
        &self,
        submission: &Submission<'_>,
        run: &RunJson,
        results: &Path,
        staged: &Path,
    ) -> Result<(Option<Catalog>, Lists), Error> {
        let from = results.join(&submission.target.dir);
        let evidence = &evidence(&from)?;
        let request = Request { version: Some(submission.release.into()), ..self.request.clone() };
        let lists =
            lists_for(std::slice::from_ref(evidence), &request, self.args.online, self.notices);
        let checked = judge(run, submission.target, evidence, &request, &lists);
        let contexts = contexts(&from);
        let is_official = !contexts.is_empty() && contexts.iter().all(|of| of.has_official_suite);
        let readme =
            readme_text(&Reproduction { submission, run, evidence }, &checked, is_official);
        text(&staged.join("README.md"), &readme)?;
        text(&staged.join("PRODUCT.yaml"), &product_yaml::text(&submission.product))?;
        for name in [LOG, JUNIT] {
            let copied = staged.join(name);
            fs::copy(from.join(name), &copied).map_err(|error| unwritten(&copied, error))?;
        }
        // A submission does not have this file, so the request has to say that it is only the suite's.
        let mut own = evidence.read_required().cloned();
        own.iter_mut().for_each(|own| own.origin = Origin::Binary(submission.target.name.clone()));
        Ok((own, lists))
    }

    fn check(
        &self,
        submission: &Submission<'_>,
        run: &RunJson,
        required: Option<Catalog>,
        lists: &Lists,
        staged: &Path,
        place: &Path,
    ) -> Result<Checked, Error> {
        let mut found = input::collect(&[staged.to_owned()])?;
        let online = self.args.online.then(|| ask(&found)).transpose()?;
        let evidence = found.first_mut().ok_or_else(|| nothing(staged))?;
        evidence.place = place.display().to_string();
        let pull_request = PullRequest {
            title: Some(pull_request::title(submission)),
            files: Some(pull_request::files(submission)),
            commits: None,
        };
        let request = self.request.clone();
        let catalog = request.catalog.or(required);
        let request = Request { pull_request, catalog, online, ..request };
        Ok(judge(run, submission.target, evidence, &request, lists))
    }

    /// Writes the title and text of the pull request.
    fn describe(&self, submission: &Submission<'_>, checked: &Checked) -> Result<(), Error> {
        let directory = self.args.to.join(PULL_REQUESTS).join(submission.name());
        text(&directory.join("title.txt"), &format!("{}\n", pull_request::title(submission)))?;
        text(&directory.join("body.md"), &pull_request::body(submission, checked))
    }

    fn archive(
        &self,
        submission: &Submission<'_>,
        place: &Path,
        sums: &mut Checksums,
    ) -> Result<(), Error> {
        let unread = |error: io::Error| {
            Error::environment(format!("cannot read {}: {error}", place.display()))
        };
        let opened = FILES.map(|name| File::open(place.join(name)));
        let mut files = opened.into_iter().collect::<io::Result<Vec<File>>>().map_err(unread)?;
        let mut inputs = Vec::new();
        for (name, file) in FILES.into_iter().zip(&mut files) {
            let bytes = file.metadata().map_err(unread)?.len();
            inputs.push(Input { name, bytes, content: file });
        }
        let name = archive_of(submission);
        let path = self.args.to.join(&name);
        write_whole(&path, |out| archive::write(submission, &mut inputs, out))?;
        let of_files =
            FILES.map(|name| (format!("{}/{name}", submission.directory()), place.join(name)));
        for (name, path) in of_files.into_iter().chain([(name, path)]) {
            File::open(path).and_then(|file| sums.add(name, file)).map_err(unread)?;
        }
        Ok(())
    }
}

/// Moves a submission to its place. An earlier submission there is replaced, but other files are not.
fn replace(staged: &Path, place: &Path) -> Result<(), Error> {
    let failed = |error: io::Error| unwritten(place, error);
    if place.exists() {
        for entry in fs::read_dir(place).map_err(failed)? {
            let name = entry.map_err(failed)?.file_name();
            if !FILES.iter().any(|known| name == *known) {
                return Err(Error::input(format!(
                    "{} contains {}, which is not part of a submission (hint: move it away, or choose another directory with --to)",
                    place.display(),
                    Path::new(&name).display()
                )));
            }
        }
        fs::remove_dir_all(place).map_err(failed)?;
    }
    fs::create_dir_all(place.parent().unwrap_or(place)).map_err(failed)?;
    fs::rename(staged, place).map_err(failed)
}

/// The checksums of earlier calls.
pub(super) fn checksums(to: &Path) -> Result<Checksums, Error> {
    let path = to.join(SUMS);
    match read(&path, MAX_TEXT) {
        Ok(text) => Ok(Checksums::parse(&String::from_utf8_lossy(&text))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Checksums::default()),
        Err(error) => Err(Error::environment(format!("cannot read {}: {error}", path.display()))),
    }
}

/// Writes the checksums of all files that still exist.
pub(super) fn write_checksums(to: &Path, mut sums: Checksums) -> Result<(), Error> {
    sums.retain(|file| to.join(file).is_file());
    let path = to.join(SUMS);
    if sums.is_empty() {
        return gone(&path, fs::remove_file(&path));
    }
    text(&path, &sums.to_string())
}

/// Writes a small file, and the directories above it.
fn text(path: &Path, content: &str) -> Result<(), Error> {
    write_whole(path, |out| Ok(out.write_all(content.as_bytes())?))
}

fn archive_of(submission: &Submission<'_>) -> String {
    format!("{}.tar.gz", submission.name())
}

/// Checks a removal. It is not an error if there was nothing to remove.
fn gone(path: &Path, removed: io::Result<()>) -> Result<(), Error> {
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(unwritten(path, error)),
        _ => Ok(()),
    }
}

fn nothing(path: &Path) -> Error {
    Error::input(format!("expected results in {}", path.display()))
}

//! Test fixtures: runs in a results directory, and submissions generated from them.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_conformance::{PullRequest, Request, VerificationReport, input, verify};
use multibeam_fixtures::submission::Run;
use multibeam_run_format::RunJson;
use serde_json::Value;

use crate::plan::{Submission, plan};
use crate::product_file::{ProductFile, parse};
use crate::product_yaml;
use crate::readme::{ReadmeInputs, render_readme};

/// The example product file, with overrides for one release and one target.
pub(crate) fn product_file() -> ProductFile {
    let target = "targets: {v1.36-ipvs: {directory: turbo-ipvs}}";
    let text = format!(
        "{}\n{target}\n",
        crate::product_file::EXAMPLE.replace(
            "# releases:\n#   v1.36:\n#     product:\n#  ",
            "releases:\n  v1.35:\n    product:\n "
        )
    );
    parse("product.yaml", text.as_bytes()).unwrap().file
}

/// A submission generated in a temporary directory.
pub(crate) struct Bundle {
    _directory: tempfile::TempDir,
    pub(crate) submission_dir: PathBuf,
    /// The settings for its verification.
    pub(crate) request: Request,
}

impl Bundle {
    /// Generates the submission for a run's only target, with the result files of `fixture`.
    pub(crate) fn from_run(run: &Value, file: &ProductFile, fixture: &Run) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let runs = [RunJson::read(run.to_string().as_bytes()).unwrap()];
        let submissions = plan(&runs, file, &[]).unwrap();
        let [submission] = submissions.as_slice() else { panic!("one target") };
        let submission_dir = directory.path().join(submission.directory());
        fs::create_dir_all(&submission_dir).unwrap();
        let (junit, log) = fixture.render();
        fs::write(submission_dir.join("junit_01.xml"), junit).unwrap();
        fs::write(submission_dir.join("e2e.log"), log).unwrap();
        let text = readme_of(submission, &runs[0], &submission_dir);
        fs::write(submission_dir.join("README.md"), text).unwrap();
        fs::write(submission_dir.join("PRODUCT.yaml"), product_yaml::text(&submission.product))
            .unwrap();
        let pull_request = PullRequest {
            title: Some(crate::pull_request::title(submission)),
            files: Some(crate::pull_request::files(submission)),
            commits: Some(1),
        };
        let request = Request { pull_request, strict: true, ..Request::default() };
        Self { _directory: directory, submission_dir, request }
    }

    /// Verifies the files as they are.
    pub(crate) fn verify(&self) -> VerificationReport {
        let collected = input::collect(std::slice::from_ref(&self.submission_dir)).unwrap();
        verify(&collected[0], &self.request)
    }

    pub(crate) fn text(&self, name: &str) -> String {
        fs::read_to_string(self.submission_dir.join(name)).unwrap()
    }

    pub(crate) fn put(&self, name: &str, text: &str) {
        fs::write(self.submission_dir.join(name), text).unwrap();
    }
}

/// Generates README.md from the result files in the directory `files`.
pub(crate) fn readme_of(submission: &Submission<'_>, run: &RunJson, files: &Path) -> String {
    let paths = ["e2e.log", "junit_01.xml"].map(|name| files.join(name));
    let evidence = input::collect(&paths).unwrap().remove(0);
    let request = Request { version: Some(submission.release.into()), ..Request::default() };
    render_readme(
        &ReadmeInputs { submission, run, evidence: &evidence },
        &verify(&evidence, &request),
        false,
    )
}

//! `multibeam bundle`: creates Certified Kubernetes submissions from run results.

use std::io::{self, Write as _};

use multibeam_conformance::report::{self, Format};
use multibeam_conformance::{Verdict, VerificationReport};
use multibeam_model::judgement::{Evidence, Judgement};
use multibeam_submission::bundle::{Settings, SubmissionOutcome, create_submissions};
use multibeam_text::with_hint;
use serde::Serialize;

use crate::args::{BundleArgs, ColorChoice};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::product::load_product;
use crate::terminal::{print, print_note, write_json};
use crate::view::verdict::{evidence_of, report_colors};

/// Creates a submission for each target, and prints their paths.
pub(super) fn run(args: &BundleArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let settings = Settings {
        runs: args.runs.clone(),
        results: args.results.clone(),
        target: args.target.clone(),
        to: args.to.clone(),
        archive: args.archive,
        force: args.force,
        strict: args.strict,
        online: args.online,
        latest: args.latest,
        suite: args.suite.clone(),
        required: args.required.clone(),
    };
    let bundled =
        create_submissions(&settings, || load_product(args.product.as_deref()), &stderr_notices())?;
    let (written, refused): (Vec<&SubmissionOutcome>, Vec<&SubmissionOutcome>) =
        bundled.iter().partition(|bundled| bundled.directory.is_some());
    let verification_reports: Vec<VerificationReport> =
        bundled.iter().map(|bundled| bundled.checked.clone()).collect();
    print(|out| {
        if args.json {
            let document = BundleJson {
                verification: report::json_document(&verification_reports),
                written: submission_paths(&written),
                refused: submission_paths(&refused),
            };
            write_json(out, &document)
        } else {
            report::write(out, Format::Text(report_colors(color)), &verification_reports)?;
            writeln!(out)?;
            bundled.iter().try_for_each(|bundled| write_outcome(out, bundled))
        }
    })?;
    if !refused.is_empty() {
        print_note(with_hint(
            "refused submissions were not written",
            "--force writes them anyway, but the CNCF's bot will refuse them too",
        ));
    }
    // A submission that was written is what the user asked for, also with `--force`.
    let written = written.iter().map(|_| Evidence::Good);
    let refused = refused.iter().map(|bundled| evidence_of(bundled.checked.verdict));
    Ok(written.chain(refused).collect::<Judgement>().into())
}

/// The output of `--json`.
#[derive(Serialize)]
struct BundleJson<'a, T> {
    /// The verification reports, as `verify --json` prints them.
    #[serde(flatten)]
    verification: T,
    /// Submissions that were written.
    written: Vec<&'a str>,
    /// Submissions that were not written because they are not verified.
    refused: Vec<&'a str>,
}

/// The path of each submission, taken from its verification report.
fn submission_paths<'a>(bundled: &[&'a SubmissionOutcome]) -> Vec<&'a str> {
    bundled.iter().map(|bundled| bundled.checked.place.as_str()).collect()
}

/// Writes whether a submission was written or refused.
fn write_outcome(out: &mut impl io::Write, submission: &SubmissionOutcome) -> io::Result<()> {
    let path = &submission.checked.place;
    match (&submission.directory, submission.checked.verdict) {
        (Some(_), Verdict::Verified) => writeln!(out, "wrote {path}"),
        (Some(_), verdict) => writeln!(out, "wrote {path}, forced: {verdict}"),
        (None, verdict) => writeln!(out, "refused {path}: {verdict}"),
    }
}

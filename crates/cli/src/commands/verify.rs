//! `multibeam verify`: checks results against the rules for Certified Kubernetes.

use std::path::Path;

use multibeam_certification::evidence::{
    check_urls, conformance_results, result_paths, verify_for_certification, verify_run_checksums,
};
use multibeam_certification::lists::{lists_for, named_list, require_single_release};
use multibeam_certification::releases::resolve_latest_release;
use multibeam_conformance::input;
use multibeam_conformance::report::{self, Format};
use multibeam_conformance::{PullRequest, Request, Verdict, VerificationReport, claim};
use multibeam_runner::clock::today;
use multibeam_runner::files::read_text;

use crate::args::{ColorChoice, ReportFormat, VerifyArgs};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{print, print_verbatim};
use crate::view::verdict::{exit_for_verdict, report_colors};

/// Verifies each path, and prints the findings.
pub(super) fn run(args: &VerifyArgs, color: ColorChoice) -> Result<Exit, CliError> {
    if args.rules {
        print(|out| report::rules_text(out))?;
        return Ok(Exit::SUCCESS);
    }
    let (results, is_complete) = verify_paths(args)?;
    match output_format(args, color) {
        Format::Github => print_verbatim(|out| report::write(out, Format::Github, &results))?,
        format => print(|out| report::write(out, format, &results))?,
    }
    Ok(match report::verdict(&results) {
        Verdict::Verified if !is_complete => Exit::INCOMPLETE,
        verdict => exit_for_verdict(verdict),
    })
}

/// Returns a report for each set of results at the given paths, and whether all targets of the given runs have results.
fn verify_paths(args: &VerifyArgs) -> Result<(Vec<VerificationReport>, bool), CliError> {
    let mut request = build_request(args)?;
    let (paths, is_complete) = result_paths(&args.paths, &stderr_notices());
    let evidence = conformance_results(input::collect(&paths)?, &stderr_notices());
    if request.catalog.is_some() {
        let claimed_releases = evidence.iter().filter_map(|evidence| claim(evidence, &request));
        let releases = claimed_releases.map(|claim| claim.minor).collect();
        require_single_release(&releases, "verify the directories of one release at a time")?;
    }
    request.latest = resolve_latest_release(args.latest, args.online, &stderr_notices());
    if args.online {
        request.online = Some(check_urls(&evidence)?);
    }
    let required_tests = lists_for(&evidence, &request, args.online, &stderr_notices());
    let reports = Vec::from_iter(
        evidence
            .iter()
            .map(|evidence| verify_for_certification(evidence, &request, &required_tests)),
    );
    // Checksums are checked only if the rules pass, because a rule violation is the more useful error.
    if report::verdict(&reports) == Verdict::Verified {
        verify_run_checksums(&evidence)?;
    }
    Ok((reports, is_complete))
}

fn build_request(args: &VerifyArgs) -> Result<Request, CliError> {
    let required_tests = named_list(args.suite.as_deref(), args.required.as_deref())?;
    let files = args.changed_files.as_deref().map(changed_files).transpose()?;
    Ok(Request {
        version: args.release,
        today: Some(today()),
        catalog: required_tests,
        pull_request: PullRequest { title: args.pr_title.clone(), files, commits: args.commits },
        strict: args.strict,
        ..Request::default()
    })
}

/// Reads a file with one path per line.
fn changed_files(path: &Path) -> Result<Vec<String>, CliError> {
    let text = read_text(path)?;
    Ok(text.lines().map(str::trim).filter(|line| !line.is_empty()).map(str::to_owned).collect())
}

fn output_format(args: &VerifyArgs, color: ColorChoice) -> Format {
    match args.format {
        _ if args.json => Format::Json,
        ReportFormat::Text => Format::Text(report_colors(color)),
        ReportFormat::Json => Format::Json,
        ReportFormat::Junit => Format::Junit,
        ReportFormat::Sarif => Format::Sarif,
        ReportFormat::Github => Format::Github,
    }
}

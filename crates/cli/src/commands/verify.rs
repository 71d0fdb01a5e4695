//! `multibeam verify`: checks results against the rules for Certified Kubernetes.

use std::path::Path;

use multibeam_conformance::report::{self, Format};
use multibeam_conformance::{
    PullRequest, Request, Verdict, VerificationReport, claimed_release, input,
};
use multibeam_model::judgement::{Evidence, Judgement};
use multibeam_submission::evidence::{
    check_urls, expand_result_paths, keep_conformance_results, verify_for_certification,
    verify_run_checksums,
};
use multibeam_submission::lists::{
    load_user_supplied_list, require_single_release, test_lists_for_results,
};
use multibeam_submission::releases::resolve_latest_release;
use multibeam_support::clock::today;
use multibeam_support::files::read_text;

use crate::args::{ColorChoice, ReportFormat, VerifyArgs};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{print, print_verbatim};
use crate::view::verdict::{evidence_of, report_colors};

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
    let verified = results.iter().map(|report| evidence_of(report.verdict));
    let gap = (!is_complete).then_some(Evidence::Gap);
    let judgement: Judgement = verified.chain(gap).collect();
    Ok(judgement.into())
}

/// Verifies each set of results found at `args.paths`. Returns the reports, and a flag that is false if a run among the
/// paths has a target without results.
fn verify_paths(args: &VerifyArgs) -> Result<(Vec<VerificationReport>, bool), CliError> {
    let mut request = build_request(args)?;
    let (paths, is_complete) = expand_result_paths(&args.paths, &stderr_notices())?;
    let result_files = keep_conformance_results(input::collect(&paths)?, &stderr_notices());
    if request.catalog.is_some() {
        let claimed_releases =
            result_files.iter().filter_map(|result_files| claimed_release(result_files, &request));
        let releases = claimed_releases.map(|claim| claim.minor).collect();
        require_single_release(&releases, "verify the directories of one release at a time")?;
    }
    request.latest = resolve_latest_release(args.latest, args.online, &stderr_notices());
    if args.online {
        request.online = Some(check_urls(&result_files)?);
    }
    let required_tests =
        test_lists_for_results(&result_files, &request, args.online, &stderr_notices());
    let reports = result_files
        .iter()
        .map(|result_files| verify_for_certification(result_files, &request, &required_tests))
        .collect::<Result<Vec<_>, _>>()?;
    // Checksums are checked only if the rules pass, because a rule violation is the more useful error.
    if report::worst_verdict(&reports) == Verdict::Verified {
        verify_run_checksums(&result_files)?;
    }
    Ok((reports, is_complete))
}

fn build_request(args: &VerifyArgs) -> Result<Request, CliError> {
    let required_tests = load_user_supplied_list(args.suite.as_deref(), args.required.as_deref())?;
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
    if args.json {
        return Format::Json;
    }
    match args.format {
        ReportFormat::Text => Format::Text(report_colors(color)),
        ReportFormat::Json => Format::Json,
        ReportFormat::Junit => Format::Junit,
        ReportFormat::Sarif => Format::Sarif,
        ReportFormat::Github => Format::Github,
    }
}

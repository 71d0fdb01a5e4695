//! `multibeam verify`

use std::path::Path;

use multibeam_certification::evidence::{ask, check, check_undamaged, of_conformance, places};
use multibeam_certification::lists::{lists_for, named_list, of_one_release};
use multibeam_certification::releases::latest;
use multibeam_conformance::input;
use multibeam_conformance::report::{self, Format};
use multibeam_conformance::{Checked, PullRequest, Request, Verdict, claim};
use multibeam_runner::clock::today;
use multibeam_runner::files::read_text;

use crate::args::{ColorChoice, ReportFormat, VerifyArgs};
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::{print, print_data};
use crate::view::verdict::{exit_of, paint};

/// Checks results against the rules of the certification.
pub(super) fn run(args: &VerifyArgs, color: ColorChoice) -> Result<Exit, CliError> {
    if args.rules {
        print(|out| report::rules_text(out))?;
        return Ok(Exit::SUCCESS);
    }
    let (all, whole) = checked(args)?;
    match format(args, color) {
        Format::Github => print_data(|out| report::write(out, Format::Github, &all))?,
        format => print(|out| report::write(out, format, &all))?,
    }
    Ok(match report::verdict(&all) {
        Verdict::Verified if !whole => Exit::INCOMPLETE,
        verdict => exit_of(verdict),
    })
}

/// The result of each path, and whether all targets of the named runs have results.
fn checked(args: &VerifyArgs) -> Result<(Vec<Checked>, bool), CliError> {
    let mut request = request(args)?;
    let (paths, whole) = places(&args.paths, &notices());
    let evidence = of_conformance(input::collect(&paths)?, &notices());
    if request.catalog.is_some() {
        let claims = evidence.iter().filter_map(|evidence| claim(evidence, &request));
        let releases = claims.map(|claim| claim.minor).collect();
        of_one_release(&releases, "verify the directories of one release at a time")?;
    }
    request.latest = latest(args.latest, args.online, &notices());
    if args.online {
        request.online = Some(ask(&evidence)?);
    }
    let lists = lists_for(&evidence, &request, args.online, &notices());
    let all = Vec::from_iter(evidence.iter().map(|evidence| check(evidence, &request, &lists)));
    // What the rules have found says more than a checksum does.
    if report::verdict(&all) == Verdict::Verified {
        check_undamaged(&evidence)?;
    }
    Ok((all, whole))
}

fn request(args: &VerifyArgs) -> Result<Request, CliError> {
    let catalog = named_list(args.suite.as_deref(), args.required.as_deref())?;
    let files = args.changed_files.as_deref().map(changed_files).transpose()?;
    Ok(Request {
        version: args.release,
        today: Some(today()),
        catalog,
        pull_request: PullRequest { title: args.pr_title.clone(), files, commits: args.commits },
        strict: args.strict,
        ..Request::default()
    })
}

/// The paths of a file, one per line.
fn changed_files(path: &Path) -> Result<Vec<String>, CliError> {
    let text = read_text(path)?;
    Ok(text.lines().map(str::trim).filter(|line| !line.is_empty()).map(str::to_owned).collect())
}

fn format(args: &VerifyArgs, color: ColorChoice) -> Format {
    match args.format {
        _ if args.json => Format::Json,
        ReportFormat::Text => Format::Text(paint(color)),
        ReportFormat::Json => Format::Json,
        ReportFormat::Junit => Format::Junit,
        ReportFormat::Sarif => Format::Sarif,
        ReportFormat::Github => Format::Github,
    }
}

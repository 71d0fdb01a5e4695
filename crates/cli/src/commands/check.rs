//! `multibeam check`: validates a run file or product file.

use multibeam_runfile::{self as runfile, Diagnostics};
use multibeam_runner::run_file::disk::PathChecks;
use multibeam_runner::run_file::load::{LoadedRunFile, SourceFile, load_source, validate_run_file};
use multibeam_runner::suites::unfiltered::reject_unfiltered_targets;
use multibeam_submission::bundle::warn_about_example_values;
use multibeam_submission::{example_keys, is_product_file, parse};
use multibeam_support::blocking::block_on;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};

use crate::args::{CheckArgs, SchemaOf};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::product;
use crate::terminal::{count, print_text};

/// Version of the `--json` output, whose layout `multibeam_runfile` defines. Adding keys does not change the version.
const JSON_FORMAT_VERSION: u32 = 1;

/// Checks a run file or a product file, or prints the schema of such files.
pub(super) fn run(args: &CheckArgs) -> Result<Exit, CliError> {
    let Some(file) = &args.file else {
        // clap makes sure that there is either a file or `--schema`.
        print_text(&match args.schema.unwrap_or(SchemaOf::Run) {
            SchemaOf::Run => runfile::schema_text(),
            SchemaOf::Product => multibeam_submission::schema_text(),
        })?;
        return Ok(Exit::SUCCESS);
    };
    let paths_to_check = if args.file_only { PathChecks::NOTHING } else { PathChecks::EVERYTHING };
    let source = SourceFile::read(file)?;
    if is_product_file(&source.bytes) {
        return check_product(&source, args.json);
    }
    if args.json {
        let (run_file, diagnostics) = validate_run_file(source, None, paths_to_check);
        let Some(run_file) = run_file else { return print_json(&diagnostics, false) };
        return match check_filters(&run_file, args) {
            Ok(()) => print_json(&diagnostics, true),
            Err(error) => match error.findings().and_then(|findings| findings.in_file.clone()) {
                Some(refusals) if refusals.has_errors() => {
                    print_json(&diagnostics.merged_with(refusals.items), false)
                }
                _ => Err(error.into()),
            },
        };
    }
    let run_file = load_source(source, None, paths_to_check, &stderr_notices())?;
    if !args.file_only {
        multibeam_runner::plugins::check(&run_file, &stderr_notices())?;
    }
    check_filters(&run_file, args)?;
    let targets = count(run_file.run.targets.len(), "target");
    let clusters = count(run_file.run.clusters.len(), "cluster");
    print_text(&format!("{}: valid, {targets} on {clusters}\n", run_file.name))?;
    Ok(Exit::SUCCESS)
}

fn check_filters(run_file: &LoadedRunFile, args: &CheckArgs) -> Result<(), Error> {
    let notices = stderr_notices();
    block_on(reject_unfiltered_targets(run_file, !args.file_only, &notices))
        .or_fail(ErrorKind::Environment)?
}

fn check_product(source: &SourceFile, json: bool) -> Result<Exit, CliError> {
    let parsed = parse(&source.name, &source.bytes);
    if json {
        return match &parsed {
            Ok(parsed) => print_json(&parsed.warnings, true),
            Err(errors) => print_json(errors, false),
        };
    }
    warn_about_example_values(
        &example_keys(&product::require_valid_product(parsed)?),
        &stderr_notices(),
    );
    print_text(&format!("{}: valid\n", source.name))?;
    Ok(Exit::SUCCESS)
}

/// Prints the findings as a JSON object, even if there are none.
fn print_json(diagnostics: &Diagnostics, is_valid: bool) -> Result<Exit, CliError> {
    let mut diagnostics = diagnostics.to_json();
    diagnostics["format"] = JSON_FORMAT_VERSION.into();
    print_text(&format!("{diagnostics:#}\n"))?;
    Ok(if is_valid { Exit::SUCCESS } else { Exit::INPUT })
}

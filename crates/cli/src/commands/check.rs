//! `multibeam check`: validates a run file or product file.

use std::sync::{Arc, Mutex, PoisonError};

use multibeam_runfile::{self as runfile, Diagnostics};
use multibeam_runner::run_file::disk::PathChecks;
use multibeam_runner::run_file::load::{LoadedRunFile, SourceFile};
use multibeam_runner::suites::unfiltered::reject_unfiltered_targets;
use multibeam_submission::bundle::warn_about_example_values;
use multibeam_submission::{example_keys, is_product_file, parse};
use multibeam_support::blocking::block_on;
use multibeam_support::error::{Error, ErrorKind, Findings, OrFail as _};
use multibeam_support::notice::{Notice, Notices};

use crate::args::{CheckArgs, SchemaOf};
use crate::default_results::with_run_file_hint;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::product;
use crate::terminal::{count, print_text};

/// Version of the `--json` output, whose layout `multibeam_runfile` defines. Adding keys does not change the version.
const JSON_FORMAT_VERSION: u32 = 1;

/// Checks a run file or a product file, or prints the schema of such files.
pub(super) fn run(args: &CheckArgs) -> Result<Exit, CliError> {
    if let Some(kind) = args.schema {
        print_text(&match kind {
            SchemaOf::Run => runfile::schema_text(),
            SchemaOf::Product => multibeam_submission::schema_text(),
        })?;
        return Ok(Exit::SUCCESS);
    }
    if args.file.is_none() && args.selection.is_empty() {
        let error = CliError::input("expected a file, or the flags of a run")
            .hint("name a file with --file");
        return Err(with_run_file_hint(error, "check", true));
    }
    let source = args.file.as_deref().map(SourceFile::read).transpose()?;
    if let Some(source) = &source
        && is_product_file(&source.bytes)
    {
        return check_product(source, args.json);
    }
    if args.json {
        return check_as_json(source, args);
    }
    let run_file = check_run(source, args, &stderr_notices())?;
    if !args.file_only {
        multibeam_runner::plugins::check(&run_file, &stderr_notices())?;
    }
    let targets = count(run_file.run.targets.len(), "target");
    let clusters = count(run_file.run.clusters.len(), "cluster");
    print_text(&format!("{}: valid, {targets} on {clusters}\n", run_file.name))?;
    Ok(Exit::SUCCESS)
}

fn check_run(
    source: Option<SourceFile>,
    args: &CheckArgs,
    notices: &Notices,
) -> Result<LoadedRunFile, Error> {
    let paths_to_check = if args.file_only { PathChecks::NOTHING } else { PathChecks::EVERYTHING };
    let run = args.selection.build_run(args.file.as_ref()).notices(notices.clone());
    let check = async {
        let run_file = run.preview_source(source, paths_to_check).await?;
        reject_unfiltered_targets(&run_file, !args.file_only, notices).await?;
        Ok(run_file)
    };
    block_on(check).or_fail(ErrorKind::Environment)?
}

/// Prints the findings that have a line or a flag as JSON. Other messages go to standard error.
fn check_as_json(source: Option<SourceFile>, args: &CheckArgs) -> Result<Exit, CliError> {
    let name = source.as_ref().map(|source| source.name.clone()).unwrap_or_default();
    let warnings = Arc::new(Mutex::new(Vec::new()));
    let collected = Arc::clone(&warnings);
    let stderr = stderr_notices();
    let notices = Notices::new(move |notice| match notice {
        Notice::Findings(Findings { unplaced, in_file: Some(found) }) if unplaced.is_empty() => {
            collected
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .extend_from_slice(&found.items);
        }
        other => stderr.send(other),
    });
    let errors = match check_run(source, args, &notices) {
        Ok(_) => Diagnostics::new(&name, Vec::new()),
        Err(error) => match error.findings().and_then(|findings| findings.in_file.clone()) {
            Some(errors) if errors.has_errors() => errors,
            _ => return Err(error.into()),
        },
    };
    let is_valid = !errors.has_errors();
    let warnings = warnings.lock().unwrap_or_else(PoisonError::into_inner).clone();
    print_json(&errors.merged_with(warnings), is_valid)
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

//! `multibeam check`

use multibeam_bundle::{example_keys, is_product_file, parse};
use multibeam_certification::bundle::note_example;
use multibeam_runfile::{self as runfile, Diagnostics};
use multibeam_runner::run_file::disk::Extent;
use multibeam_runner::run_file::load::{Source, examine, load_source};

use crate::args::{CheckArgs, SchemaOf};
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::product;
use crate::terminal::{count, print_text};

/// Version of the `--json` format, which has the findings as `multibeam_runfile` writes them. New keys do not
/// change it.
const FORMAT: u32 = 1;

/// Checks a run file or a product file, or prints the schema of such files.
pub(super) fn run(args: &CheckArgs) -> Result<Exit, CliError> {
    let Some(file) = &args.file else {
        // clap makes sure that there is either a file or `--schema`.
        print_text(&match args.schema.unwrap_or(SchemaOf::Run) {
            SchemaOf::Run => runfile::schema_text(),
            SchemaOf::Product => multibeam_bundle::schema_text(),
        })?;
        return Ok(Exit::SUCCESS);
    };
    let extent = if args.file_only { Extent::NOTHING } else { Extent::EVERYTHING };
    let source = Source::read(file)?;
    if is_product_file(&source.bytes) {
        return check_product(&source, args.json);
    }
    if args.json {
        let (loaded, found) = examine(source, None, extent);
        return print_json(&found, loaded.is_some());
    }
    let loaded = load_source(source, None, extent, &notices())?;
    if !args.file_only {
        multibeam_runner::plugins::check(&loaded, &notices())?;
    }
    let targets = count(loaded.run.targets.len(), "target");
    let clusters = count(loaded.run.clusters.len(), "cluster");
    print_text(&format!("{}: valid, {targets} on {clusters}\n", loaded.name))?;
    Ok(Exit::SUCCESS)
}

fn check_product(source: &Source, json: bool) -> Result<Exit, CliError> {
    let parsed = parse(&source.name, &source.bytes);
    if json {
        return match &parsed {
            Ok(parsed) => print_json(&parsed.warnings, true),
            Err(mistakes) => print_json(mistakes, false),
        };
    }
    note_example(&example_keys(&product::content(parsed)?), &notices());
    print_text(&format!("{}: valid\n", source.name))?;
    Ok(Exit::SUCCESS)
}

/// Prints the findings as a JSON object, even if there are none.
fn print_json(found: &Diagnostics, good: bool) -> Result<Exit, CliError> {
    let mut found = found.to_json();
    found["format"] = FORMAT.into();
    print_text(&format!("{found:#}\n"))?;
    Ok(if good { Exit::SUCCESS } else { Exit::INPUT })
}

//! `multibeam export`: converts results to the formats of Sonobuoy or TestGrid.

use multibeam_reader::RunResults;
use multibeam_run_format::TargetJson;
use multibeam_run_format::export::ExportMetadata;
use multibeam_run_format::plugins::PLUGINS;
use multibeam_runs::export::{sonobuoy_archive, write_testgrid_build};

use crate::args::{ExportArgs, ExportFormat};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{print_note, print_text};

/// Exports each selected target, and prints where the files are. A target whose suite was never prepared is skipped,
/// unless it has plugin results and the format is Sonobuoy's.
pub(super) fn run(args: &ExportArgs) -> Result<Exit, CliError> {
    let results = RunResults::open(&args.results, args.run.as_deref())?;
    let targets = select_targets(&results, args.target.as_deref())?;
    let format_name = match args.format {
        ExportFormat::Sonobuoy => "sonobuoy",
        ExportFormat::Testgrid => "testgrid",
    };
    let output_dir = args.to.clone().unwrap_or_else(|| results.directory.join(format_name));
    // Printed at the end, so that all files are written even if standard output is closed.
    let mut written_paths = String::new();
    for target in targets {
        let has_plugins = results.directory.join(&target.dir).join(PLUGINS).is_dir();
        let metadata = match args.format {
            ExportFormat::Sonobuoy if has_plugins => {
                Some(ExportMetadata::of_any(&results.summary, target))
            }
            _ => ExportMetadata::of(&results.summary, target),
        };
        match metadata {
            Some(metadata) => {
                let path = match args.format {
                    ExportFormat::Sonobuoy => {
                        sonobuoy_archive(&results, target, &metadata, true, &output_dir)?
                    }
                    ExportFormat::Testgrid => write_testgrid_build(
                        &results,
                        target,
                        &metadata,
                        &output_dir,
                        &stderr_notices(),
                    )?,
                };
                written_paths += &format!("{}\n", path.display());
            }
            None => print_note(format_args!(
                "target {} has no results, because it was never prepared",
                target.name
            )),
        }
    }
    print_text(&written_paths)?;
    Ok(Exit::SUCCESS)
}

fn select_targets<'a>(
    results: &'a RunResults,
    requested_name: Option<&str>,
) -> Result<Vec<&'a TargetJson>, CliError> {
    let all_targets = &results.summary.targets;
    let chosen = all_targets
        .iter()
        .filter(|target| requested_name.is_none_or(|requested_name| target.name == requested_name));
    let chosen: Vec<&TargetJson> = chosen.collect();
    if chosen.is_empty() {
        let names: Vec<&str> = all_targets.iter().map(|target| target.name.as_str()).collect();
        let requested_name = requested_name.unwrap_or_default();
        return Err(CliError::input(format!(
            "expected one of the run's targets, got {requested_name:?}"
        ))
        .hint(format!("the targets are {}", names.join(", "))));
    }
    Ok(chosen)
}

//! `multibeam export`: converts results to the formats of Sonobuoy or TestGrid.

use multibeam_reader::OwnRun;
use multibeam_runs::export::{
    ExportedTarget, exported_targets, sonobuoy_archive, write_testgrid_build,
};

use crate::args::{ExportArgs, ExportFormat};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{print_note, print_text};

/// Exports each selected target, and prints where the files are. A target without results is exported as incomplete.
pub(super) fn run(args: &ExportArgs) -> Result<Exit, CliError> {
    let results = OwnRun::open(&args.results, args.run.as_deref())?.files;
    let targets = select_targets(exported_targets(&results)?, args.target.as_deref())?;
    let format_name = match args.format {
        ExportFormat::Sonobuoy => "sonobuoy",
        ExportFormat::Testgrid => "testgrid",
    };
    let output_dir = args.to.clone().unwrap_or_else(|| results.directory.join(format_name));
    // Printed at the end, so that all files are written even if standard output is closed.
    let mut written_paths = String::new();
    for target @ ExportedTarget { summary, record } in &targets {
        if summary.suite.is_none() {
            print_note(format_args!("target {} has no results of a suite", summary.name));
        }
        let path = match args.format {
            ExportFormat::Sonobuoy => {
                sonobuoy_archive(&results, summary, Some(record), true, "sonobuoy", &output_dir)?
            }
            ExportFormat::Testgrid => {
                write_testgrid_build(&results, target, &output_dir, &stderr_notices())?
            }
        };
        written_paths += &format!("{}\n", path.display());
    }
    print_text(&written_paths)?;
    Ok(Exit::SUCCESS)
}

fn select_targets(
    mut targets: Vec<ExportedTarget>,
    requested_name: Option<&str>,
) -> Result<Vec<ExportedTarget>, CliError> {
    let Some(name) = requested_name else { return Ok(targets) };
    let names =
        targets.iter().map(|target| target.summary.name.as_str()).collect::<Vec<_>>().join(", ");
    targets.retain(|target| target.summary.name == name);
    if targets.is_empty() {
        return Err(CliError::input(format!("expected one of the run's targets, got {name:?}"))
            .hint(format!("the targets are {names}")));
    }
    Ok(targets)
}

//! `multibeam export`

use multibeam_results::TargetJson;
use multibeam_results::export::Subject;
use multibeam_results::plugins::PLUGINS;
use multibeam_runner::runs::export::{sonobuoy_archive, testgrid_build};
use multibeam_runner::runs::read::RunResults;

use crate::args::{ExportArgs, ExportFormat};
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::{note, print_text};

/// Exports targets, and prints where the files are.
pub(super) fn run(args: &ExportArgs) -> Result<Exit, CliError> {
    let found = RunResults::open(&args.results, args.run.as_deref())?;
    let targets = chosen(&found, args.target.as_deref())?;
    let name = match args.format {
        ExportFormat::Sonobuoy => "sonobuoy",
        ExportFormat::Testgrid => "testgrid",
    };
    let to = args.to.clone().unwrap_or_else(|| found.directory.join(name));
    // Printed at the end, so that all files are written even if the reader goes away.
    let mut written = String::new();
    for target in targets {
        let has_plugins = found.directory.join(&target.dir).join(PLUGINS).is_dir();
        let subject = match args.format {
            ExportFormat::Sonobuoy if has_plugins => Some(Subject::of_any(&found.summary, target)),
            _ => Subject::of(&found.summary, target),
        };
        match subject {
            Some(subject) => {
                let path = match args.format {
                    ExportFormat::Sonobuoy => sonobuoy_archive(&found, target, &subject, &to)?,
                    ExportFormat::Testgrid => {
                        testgrid_build(&found, target, &subject, &to, &notices())?
                    }
                };
                written += &format!("{}\n", path.display());
            }
            None => note(format_args!(
                "target {} has no results, because it was never prepared",
                target.name
            )),
        }
    }
    print_text(&written)?;
    Ok(Exit::SUCCESS)
}

fn chosen<'a>(found: &'a RunResults, only: Option<&str>) -> Result<Vec<&'a TargetJson>, CliError> {
    let all = &found.summary.targets;
    let chosen = all.iter().filter(|target| only.is_none_or(|only| target.name == only));
    let chosen: Vec<&TargetJson> = chosen.collect();
    if chosen.is_empty() {
        let known: Vec<&str> = all.iter().map(|target| target.name.as_str()).collect();
        let only = only.unwrap_or_default();
        return Err(CliError::input(format!("expected one of the run's targets, got {only:?}"))
            .hint(format!("the targets are {}", known.join(", "))));
    }
    Ok(chosen)
}

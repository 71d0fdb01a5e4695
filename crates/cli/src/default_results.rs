//! Commands that get no run file: their results directory, and a hint at the usual run file.

use std::path::{Path, PathBuf};

use multibeam_runfile::DEFAULT_RESULTS_DIR;
use multibeam_runner::run_file::disk::Extent;
use multibeam_runner::run_file::load::{Source, examine, load};

use crate::args::suggest::run_file_tip;
use crate::args::{Command, ConformanceArgs, ConformanceCommand, HistoryCommand, RunLocation};
use crate::error::CliError;
use crate::notices::notices;

/// The usual run file.
const RUN_FILE: &str = "run.yaml";

/// Adds a hint to the error of a command that `is_bare`: it names neither a run file nor what to run.
pub(crate) fn with_run_file(error: CliError, command: &str, is_bare: bool) -> CliError {
    run_file_tip(command).into_iter().filter(|_| is_bare).fold(error, CliError::hint)
}

/// Sets the results directory where the user has not named one, so that all commands that are called in one
/// directory find the same runs.
///
/// # Errors
/// When a run file that the user names cannot be used.
pub(crate) fn settle(command: &mut Command) -> Result<(), CliError> {
    match command {
        Command::Status(args) => settle_one(&mut args.location),
        Command::Logs(args) => settle_one(&mut args.location),
        Command::Results(args) => settle_one(&mut args.location),
        Command::Attach(args) => settle_one(&mut args.location),
        Command::Web(args) => settle_one(&mut args.location),
        Command::Stop(args) => settle_one(&mut args.location),
        Command::Cancel(args) => settle_one(&mut args.location),
        Command::Runs(args) => settle_one(&mut args.location),
        Command::Run(args) if args.resume.is_some() || args.rerun_failed.is_some() => {
            if let (Some(file), None) = (&args.file, &args.location.endpoint)
                && can_be_read_twice(file)
            {
                args.location.results = args.location.results.take().or(results_of(file));
            }
            settle_one(&mut args.location);
        }
        Command::Report(args) => settle_usual(&mut args.results),
        Command::Merge(args) => settle_usual(&mut args.results),
        Command::Compare(args) => settle_usual(&mut args.results),
        Command::Coverage(args) => settle_usual(&mut args.results),
        Command::Grid(args) => settle_one(&mut args.location),
        Command::Export(args) => settle_usual(&mut args.results),
        Command::Bundle(args) => settle_usual(&mut args.results),
        Command::Conformance(ConformanceArgs { command: ConformanceCommand::Stats(args) }) => {
            settle_one(&mut args.location);
        }
        Command::History(args) => {
            let location = match &mut args.command {
                HistoryCommand::List(args) => &mut args.location,
                HistoryCommand::Export(args) => &mut args.location,
                HistoryCommand::Import(args) => &mut args.location,
            };
            if let Some(file) = &args.file {
                let loaded = load(file, None, Extent::NOTHING, &notices())?;
                location.results = Some(loaded.results_at(&(&*location).into()).to_owned());
            }
            settle_one(location);
        }
        _ => {}
    }
    Ok(())
}

/// The results directory of a run file. A file with mistakes is reported by the commands that run it.
fn results_of(file: &Path) -> Option<PathBuf> {
    let (loaded, _) = examine(Source::read(file).ok()?, None, Extent::NOTHING);
    Some(loaded?.results_at(&Default::default()).to_owned())
}

/// Whether a file keeps its content for the run after a first read. Standard input and pipes do not.
pub(crate) fn can_be_read_twice(file: &Path) -> bool {
    file != Path::new("-") && file.is_file()
}

fn settle_one(location: &mut RunLocation) {
    if location.endpoint.is_none() {
        location.results.get_or_insert_with(|| found(Path::new("")));
    }
}

fn settle_usual(results: &mut PathBuf) {
    if results == Path::new(DEFAULT_RESULTS_DIR) {
        *results = found(Path::new(""));
    }
}

/// The directory `results`. If it does not exist, but a run file does, that decides.
fn found(here: &Path) -> PathBuf {
    let usual = here.join(DEFAULT_RESULTS_DIR);
    if usual.exists() {
        return usual;
    }
    let wanted = results_of(&here.join(RUN_FILE));
    let other = wanted.filter(|wanted| std::path::absolute(&usual).ok().as_ref() != Some(wanted));
    other.unwrap_or(usual)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standard_input_is_left_for_the_run() {
        assert!(!can_be_read_twice(Path::new("-")));
        assert!(can_be_read_twice(tempfile::NamedTempFile::new().unwrap().path()));
    }

    #[test]
    fn the_run_file_decides_when_the_usual_directory_is_missing() {
        let here = tempfile::tempdir().unwrap();
        let usual = here.path().join("results");
        assert_eq!(found(here.path()), usual);
        let text = "apiVersion: multibeam.dev/v1\nkind: Run\nresults: {dir: runs}\nsuite: {binary: x}\n\
                    targets: [{name: t, clusters: [{name: a}]}]\n";
        std::fs::write(here.path().join("run.yaml"), text).unwrap();
        assert_eq!(found(here.path()), here.path().join("runs"));
        std::fs::create_dir(&usual).unwrap();
        assert_eq!(found(here.path()), usual);
    }
}

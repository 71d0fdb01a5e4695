//! Defaults for commands without a run file: finds the results directory, and suggests `run.yaml`.

use std::path::{Path, PathBuf};

use multibeam_runfile::DEFAULT_RESULTS_DIR;
use multibeam_runner::run_file::disk::PathChecks;
use multibeam_runner::run_file::load::load_run_file;
use multibeam_support::notice::Notices;

use crate::args::suggest::run_file_tip;
use crate::args::{Command, ConformanceArgs, ConformanceCommand, HistoryCommand, RunLocation};
use crate::error::CliError;
use crate::notices::stderr_notices;

const DEFAULT_RUN_FILE: &str = "run.yaml";

/// Adds a hint about `run.yaml` to `error` if the command was given neither a run file nor flags that select specs or
/// clusters.
pub(crate) fn with_run_file_hint(
    error: CliError,
    command: &str,
    selects_nothing: bool,
) -> CliError {
    if selects_nothing && let Some(tip) = run_file_tip(command) { error.hint(tip) } else { error }
}

/// Sets the results directory unless the user named one, so that all commands in one working directory find the same
/// runs.
///
/// # Errors
/// When a run file that the user names cannot be used.
pub(crate) fn resolve_results_dir(command: &mut Command) -> Result<(), CliError> {
    match command {
        Command::Status(args) => resolve_location(&mut args.location),
        Command::Logs(args) => resolve_location(&mut args.location),
        Command::Results(args) => resolve_location(&mut args.location),
        Command::Attach(args) => resolve_location(&mut args.location),
        Command::Web(args) => resolve_location(&mut args.location),
        Command::Stop(args) => resolve_location(&mut args.location),
        Command::Cancel(args) => resolve_location(&mut args.location),
        Command::Runs(args) => resolve_location(&mut args.location),
        Command::Run(args) if args.resume.is_some() || args.rerun_failed.is_some() => {
            if let (Some(file), None) = (&args.file, &args.location.endpoint)
                && can_be_read_twice(file)
            {
                args.location.results =
                    args.location.results.take().or(configured_results_dir(file));
            }
            resolve_location(&mut args.location);
        }
        Command::Report(args) => resolve_if_default(&mut args.results),
        Command::Merge(args) => resolve_if_default(&mut args.results),
        Command::Compare(args) => resolve_if_default(&mut args.results),
        Command::Coverage(args) => resolve_if_default(&mut args.results),
        Command::Grid(args) => resolve_location(&mut args.location),
        Command::Export(args) => resolve_if_default(&mut args.results),
        Command::Bundle(args) => resolve_if_default(&mut args.results),
        Command::Conformance(ConformanceArgs { command: ConformanceCommand::Stats(args) }) => {
            resolve_location(&mut args.location);
        }
        Command::History(args) => {
            let location = match &mut args.command {
                HistoryCommand::List(args) => &mut args.location,
                HistoryCommand::Export(args) => &mut args.location,
                HistoryCommand::Import(args) => &mut args.location,
            };
            if let Some(file) = &args.file {
                let run_file = load_run_file(file, None, PathChecks::NOTHING, &stderr_notices())?;
                location.results = Some(run_file.results_dir_for(&(&*location).into()).to_owned());
            }
            resolve_location(location);
        }
        _ => {}
    }
    Ok(())
}

/// The results directory that a run file configures, or `None` if the file is invalid. The file's errors are not
/// reported here, but when a run uses the file.
fn configured_results_dir(file: &Path) -> Option<PathBuf> {
    let run_file = load_run_file(file, None, PathChecks::NOTHING, &Notices::default()).ok()?;
    Some(run_file.results_dir_for(&Default::default()).to_owned())
}

/// Whether a file can be read again. Standard input and pipes cannot.
pub(crate) fn can_be_read_twice(file: &Path) -> bool {
    file != Path::new("-") && file.is_file()
}

/// Fills in the default results directory, unless the user gave `--results` or `--endpoint`.
fn resolve_location(location: &mut RunLocation) {
    if location.endpoint.is_none() {
        location.results.get_or_insert_with(|| find_results_dir(Path::new("")));
    }
}

/// Like [`resolve_location`], for commands in which clap already gives `--results` a default value.
fn resolve_if_default(results: &mut PathBuf) {
    if results == Path::new(DEFAULT_RESULTS_DIR) {
        *results = find_results_dir(Path::new(""));
    }
}

/// Returns `base/results`, unless that directory is missing and `base/run.yaml` configures another one.
fn find_results_dir(base: &Path) -> PathBuf {
    let default_dir = base.join(DEFAULT_RESULTS_DIR);
    if default_dir.exists() {
        return default_dir;
    }
    let configured = configured_results_dir(&base.join(DEFAULT_RUN_FILE));
    let custom_dir = configured
        .filter(|configured| std::path::absolute(&default_dir).ok().as_ref() != Some(configured));
    custom_dir.unwrap_or(default_dir)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standard_input_cannot_be_read_twice() {
        assert!(!can_be_read_twice(Path::new("-")));
        assert!(can_be_read_twice(tempfile::NamedTempFile::new().unwrap().path()));
    }

    #[test]
    fn run_file_sets_the_results_directory_if_the_default_is_missing() {
        let working_dir = tempfile::tempdir().unwrap();
        let default_dir = working_dir.path().join("results");
        assert_eq!(find_results_dir(working_dir.path()), default_dir);
        let text = "apiVersion: multibeam.dev/v1\nkind: Run\nresults: {dir: runs}\nsuite: {binary: x}\n\
                    targets: [{name: t, clusters: [{name: a}]}]\n";
        std::fs::write(working_dir.path().join("run.yaml"), text).unwrap();
        assert_eq!(find_results_dir(working_dir.path()), working_dir.path().join("runs"));
        std::fs::create_dir(&default_dir).unwrap();
        assert_eq!(find_results_dir(working_dir.path()), default_dir);
    }
}

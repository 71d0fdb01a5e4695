//! Dispatches a parsed command line to its command. Each command has one file, in which it reads its arguments, calls
//! other modules, and prints the result. No command uses another.

mod aggregator;
mod attach;
mod bundle;
mod cancel;
mod check;
mod clean;
mod compare;
mod completions;
mod conformance;
mod coordinator;
mod coverage;
mod deploy;
mod doctor;
mod export;
mod ginkgo;
mod grid;
mod history;
mod images;
mod init;
mod install;
mod list;
mod logs;
mod man;
mod merge;
mod pki;
mod plan;
mod report;
mod results;
mod run;
mod runs;
mod sonobuoy_hydrophone;
mod status;
mod stop;
mod verify;
mod web;
mod worker;

use std::path::{Path, PathBuf};

use multibeam_runs::find::notify_if_newest_not_started;
use multibeam_runs::scrub::{scrub_old_secrets, scrub_old_secrets_in_tree};
use multibeam_switching::Tool;

use crate::args::{Cli, Command, HistoryCommand, RunLocation};
use crate::default_results::resolve_results_dir;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::runtime;
use crate::runtime::LogSettings;
use crate::terminal::set_stderr_color;

/// Runs a command line.
///
/// Results written by older versions may contain secrets, so this first scrubs the results that the command will read.
pub(crate) fn dispatch(cli: Cli) -> Result<Exit, CliError> {
    let Cli { mut command, color, log } = cli;
    set_stderr_color(color);
    resolve_results_dir(&mut command)?;
    let reads_subdirectories = matches!(command, Command::Grid(_) | Command::History(_));
    let scrub_path =
        if reads_subdirectories { scrub_old_secrets_in_tree } else { scrub_old_secrets };
    input_paths(&command).into_iter().for_each(|path| scrub_path(path, &stderr_notices()));
    results_dir_of_newest_run(&command)
        .into_iter()
        .for_each(|results| notify_if_newest_not_started(results, &stderr_notices()));
    let is_service = command.is_service();
    let service = match &command {
        Command::Coordinator(_) => "multibeam-coordinator",
        Command::Aggregator(_) => "multibeam-aggregator",
        Command::Worker(_) => "multibeam-worker",
        _ => "multibeam",
    };
    if is_service {
        // Nobody may be reading the log of a service, which has to exit all the same.
        multibeam_files::output::limit_waits();
    }
    // The live view shows a run's progress. Its log is only for debugging.
    let default_level = if is_service { "info" } else { "error" };
    let log = LogSettings { filter: log, default_level, service };
    match command {
        Command::Init(args) => init::run(&args),
        Command::Check(args) => check::run(&args),
        Command::List(args) if args.matrix => list::print_matrix(&args),
        Command::List(args) => list::run(&args, color),
        Command::Plan(args) => plan::run(&args, color),
        Command::Pki(args) => pki::run(&args),
        Command::Install(args) => install::run(&args),
        Command::Completions(args) => completions::run(&args),
        Command::Man(args) => man::run(&args),
        Command::Report(args) => runtime::run(log, report::run(args)),
        Command::Merge(args) => merge::run(args, color),
        Command::Compare(args) => compare::run(&args, color),
        Command::Grid(args) => runtime::run(log, grid::run(&args, color)),
        Command::Export(args) => export::run(&args),
        Command::Verify(args) => verify::run(&args, color),
        Command::Bundle(args) => bundle::run(&args, color),
        Command::Conformance(args) => conformance::run(&args, color),
        Command::Coverage(args) => coverage::run(&args, color),
        Command::Deploy(args) => runtime::run(log, deploy::run(args)),
        Command::Doctor(args) => runtime::run(log, doctor::run(args, color)),
        Command::Clean(args) => runtime::run(log, clean::run(args, color)),
        Command::Run(args) => runtime::run(log, run::run(*args, color)),
        Command::Ginkgo(args) => runtime::run(log, ginkgo::run(args)),
        Command::Status(args) => runtime::run(log, status::run(args, color)),
        Command::Logs(args) => runtime::run(log, logs::run(args)),
        Command::Results(args) => runtime::run(log, results::run(args, color)),
        Command::Attach(args) => runtime::run(log, attach::run(args, color)),
        Command::Web(args) => runtime::run(log, web::run(args)),
        Command::Stop(args) => runtime::run(log, stop::run(args)),
        Command::Cancel(args) => runtime::run(log, cancel::run(args)),
        Command::History(args) => runtime::run(log, history::run(args, color)),
        Command::Images(args) => runtime::run(log, images::run(args)),
        Command::Runs(args) => runtime::run(log, runs::run(args)),
        Command::Sonobuoy(args) => {
            runtime::run(log, sonobuoy_hydrophone::run(Tool::Sonobuoy, args))
        }
        Command::Hydrophone(args) => {
            runtime::run(log, sonobuoy_hydrophone::run(Tool::Hydrophone, args))
        }
        Command::Coordinator(args) => runtime::run(log, coordinator::run(args)),
        Command::Aggregator(args) => runtime::run(log, aggregator::run(*args)),
        Command::Worker(args) => runtime::run(log, worker::run(args)),
    }
}

/// The local results directory, if the user named no run and the command will therefore use the newest run there.
fn results_dir_of_newest_run(command: &Command) -> Option<&Path> {
    fn local_results_dir(location: &RunLocation) -> Option<&Path> {
        location.endpoint.is_none().then(|| location.results_dir())
    }
    match command {
        Command::Status(args) if args.run.is_none() => local_results_dir(&args.location),
        Command::Logs(args) if args.run.is_none() => local_results_dir(&args.location),
        Command::Results(args) if args.run.is_none() => local_results_dir(&args.location),
        Command::Attach(args) if args.run.is_none() => local_results_dir(&args.location),
        Command::Report(args) if args.runs.is_empty() && !args.github => Some(&args.results),
        Command::Compare(args) if args.runs.is_empty() => Some(&args.results),
        Command::Export(args) if args.run.is_none() => Some(&args.results),
        Command::Bundle(args) if args.runs.is_empty() => Some(&args.results),
        _ => None,
    }
}

/// The paths from which a command reads runs, which are scrubbed of secrets first. `multibeam run` is omitted, because
/// the runner scrubs its own results directory.
fn input_paths(command: &Command) -> Vec<&Path> {
    fn local_results_dir(location: &RunLocation) -> Vec<&Path> {
        location.endpoint.is_none().then(|| location.results_dir()).into_iter().collect()
    }
    fn run_paths<'a>(
        results: &'a Path,
        runs: impl IntoIterator<Item = &'a String>,
    ) -> Vec<&'a Path> {
        runs.into_iter().map(Path::new).chain([results]).collect()
    }
    fn paths(paths: &[PathBuf]) -> Vec<&Path> {
        paths.iter().map(PathBuf::as_path).collect()
    }
    match command {
        Command::Status(args) => local_results_dir(&args.location),
        Command::Logs(args) => local_results_dir(&args.location),
        Command::Results(args) => local_results_dir(&args.location),
        Command::Runs(args) => local_results_dir(&args.location),
        Command::Web(args) => local_results_dir(&args.location),
        Command::Report(args) => run_paths(&args.results, &args.runs),
        Command::Compare(args) => run_paths(&args.results, args.runs.iter().chain(&args.earlier)),
        Command::Export(args) => run_paths(&args.results, &args.run),
        Command::Bundle(args) => run_paths(&args.results, &args.runs),
        Command::Grid(args) if args.paths.is_empty() => local_results_dir(&args.location),
        Command::Grid(args) => paths(&args.paths),
        Command::Verify(args) => paths(&args.paths),
        Command::History(args) => match &args.command {
            HistoryCommand::Import(args) => paths(&args.paths),
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

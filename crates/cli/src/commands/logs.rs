//! `multibeam logs`: prints the output of a run's specs.

use std::io::{self, IsTerminal as _, Write};

use multibeam_files::BlockingWriter;
use multibeam_model::SpecState;
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::aggregator::v1::{FollowRequest, FollowResponse};
use multibeam_rt::endpoints::Endpoints;
use multibeam_runs::access::{RunAccess, still_starting_error};
use multibeam_runs::download::Download;
use multibeam_runs::fetch::fetch_summary;
use multibeam_runs::find::has_results_without_ledger;
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::log::{INDENT, SpecLogFilter, parse_header_state, rebuild_log_from_files};
use multibeam_runs::running_log::RunningSpecs;
use multibeam_runs::stored::OfflineLedger;
use multibeam_text::ci::CiEscapingWriter;

use crate::args::LogsArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{OutputError, count, print_note, sanitize_line, without_colours};

/// Prints the log of a run up to now, or follows it.
pub(super) async fn run(args: LogsArgs) -> Result<Exit, CliError> {
    let location = (&args.location).into();
    if has_results_without_ledger(&location, args.run.as_deref()) {
        return print_log_from_files(args.run.as_deref(), &args);
    }
    let args = &args;
    let notices = &stderr_notices();
    // This closure only opens the log and does not print it, because it is retried if the run changes phase meanwhile.
    let open_source = |access| async move {
        Ok::<_, CliError>(match access {
            RunAccess::Service(client) | RunAccess::Running(_, client) => {
                // Fetch the running specs first, so that a spec that finishes in between appears in the log.
                let running = running_lines(&client, args).await;
                let log = open_log(&client.results, &client.run, args, args.follow).await?;
                LogSource::Coordinator(Box::new(LogStream { running, ..log }))
            }
            RunAccess::Starting(run) => return Err(still_starting_error(&run).into()),
            RunAccess::Finishing(run, _) => LogSource::Files(run.name()),
            RunAccess::Idle(run) => {
                LogSource::Ledger(Box::new(OfflineLedger::wait_and_open(&run, notices).await?))
            }
        })
    };
    let access = RunAccess::find(&location, args.run.as_deref(), notices).await?;
    match access.clone().retry_on_phase_change(notices, open_source).await? {
        LogSource::Coordinator(log) => {
            access.with_suspension_notice(notices, print_log(*log, args)).await
        }
        LogSource::Files(run) => print_log_from_files(args.run.as_deref().or(Some(&run)), args),
        LogSource::Ledger(ledger) => {
            let result = match open_log(&ledger.results, &ledger.record.run.0, args, false).await {
                Ok(log) => print_log(log, args).await,
                Err(error) => Err(error),
            };
            ledger.close().await;
            result
        }
    }
}

/// Where a log comes from.
enum LogSource {
    Coordinator(Box<LogStream>),
    /// The files of the run with this id.
    Files(String),
    /// The ledger (the on-disk record of results) of a run that has no live process.
    Ledger(Box<OfflineLedger>),
}

fn print_log_from_files(run: Option<&str>, args: &LogsArgs) -> Result<Exit, CliError> {
    let filter = SpecLogFilter { target: args.target.as_deref(), spec: args.spec.as_deref() };
    let mut out = CiEscapingWriter::new(BlockingWriter(io::stdout().lock()));
    let mut has_output = false;
    let mut write_result = Ok(());
    let on_terminal = io::stdout().is_terminal();
    rebuild_log_from_files(
        args.location.results_dir(),
        run,
        filter,
        &stderr_notices(),
        &mut |target, lines| {
            if write_result.is_ok()
                && lines
                    .first()
                    .is_some_and(|header| !args.failed || starts_failed_spec(header, target))
            {
                has_output = true;
                write_result =
                    lines.into_iter().try_for_each(|line| print_line(&mut out, line, on_terminal));
            }
        },
    )?;
    write_result?;
    Ok(note_if_empty(args, has_output))
}

/// A run's log as a stream of lines, with the names of the run's targets.
struct LogStream {
    lines: Download<FollowResponse>,
    targets: Vec<String>,
    /// The lines about the specs that are still running.
    running: Vec<String>,
    /// Whether the log is a snapshot of an unfinished run. Always false with `--follow`.
    is_in_progress: bool,
}

/// The output so far of the running specs that `--spec` selects. If `--follow` is given without `--spec`, only prints a
/// hint.
async fn running_lines(client: &RunClient, args: &LogsArgs) -> Vec<String> {
    if args.failed || args.spec.is_none() && !args.follow {
        return Vec::new();
    }
    let filter = SpecLogFilter { target: args.target.as_deref(), spec: args.spec.as_deref() };
    // Errors are ignored here, because opening the log reports them.
    let Ok(running) = RunningSpecs::find(client, filter).await else { return Vec::new() };
    if args.spec.is_some() {
        return running.fetch_log_lines(client).await;
    }
    if running.count() > 0 {
        print_note(format_args!(
            "{} running. Each is printed when it finishes; `multibeam logs --spec TEXT` shows one now",
            count(running.count(), "spec")
        ));
    }
    Vec::new()
}

async fn open_log(
    results: &ResultsClient<Endpoints>,
    run: &str,
    args: &LogsArgs,
    follow: bool,
) -> Result<LogStream, CliError> {
    let summary = fetch_summary(results, run).await?;
    let is_in_progress = !follow && summary.verdict.is_none();
    let targets: Vec<String> = summary.targets.into_iter().map(|target| target.name).collect();
    let target = match &args.target {
        None => None,
        Some(name) => match (0u32..).zip(&targets).find(|(_, available)| *available == name) {
            Some((index, _)) => Some(index),
            None => {
                let available = targets.join(", ");
                return Err(CliError::input(format!(
                    "no target {name}, expected one of {available}"
                )));
            }
        },
    };
    let request =
        FollowRequest { run: run.to_owned(), target, spec: args.spec.clone(), until_now: !follow };
    let lines = Download::of_log(results, request).await?;
    Ok(LogStream { lines, targets, running: Vec::new(), is_in_progress })
}

async fn print_log(mut log: LogStream, args: &LogsArgs) -> Result<Exit, CliError> {
    let mut out = CiEscapingWriter::new(BlockingWriter(io::stdout().lock()));
    let on_terminal = io::stdout().is_terminal();
    let mut has_output = !log.running.is_empty();
    let mut is_selected = true;
    // With `--follow`, print the running specs before the log, because the log does not end until the run does.
    // Otherwise they are printed after it.
    for line in log.running.extract_if(.., |_| args.follow) {
        print_line(&mut out, line, on_terminal)?;
    }
    while let Some(response) = log.lines.message().await? {
        for line in response.lines {
            if args.failed && !line.starts_with(INDENT) {
                is_selected = log.targets.iter().any(|target| starts_failed_spec(&line, target));
            }
            if is_selected {
                has_output = true;
                print_line(&mut out, line, on_terminal)?;
            }
        }
    }
    log.running.into_iter().try_for_each(|line| print_line(&mut out, line, on_terminal))?;
    let exit = note_if_empty(args, has_output);
    if !has_output && log.is_in_progress && args.spec.is_some() {
        print_note("the specs of an Ordered container are logged when all of them have finished");
    }
    Ok(exit)
}

fn print_line(out: &mut impl Write, line: String, on_terminal: bool) -> Result<(), OutputError> {
    // A terminal would interpret escape sequences in a spec's output.
    let line = if on_terminal { sanitize_line(&without_colours(&line)) } else { line };
    writeln!(out, "{line}").map_err(OutputError)
}

/// If nothing was printed, explains why.
fn note_if_empty(args: &LogsArgs, has_output: bool) -> Exit {
    if has_output {
        return Exit::SUCCESS;
    }
    let verb = if args.failed { "failed" } else { "run" };
    match &args.spec {
        Some(spec) => print_note(format_args!("no spec with {spec:?} in its name has {verb}")),
        None if args.failed => print_note("no spec has failed"),
        None => {}
    }
    Exit::SUCCESS
}

/// Whether this is the first line of a failed spec of a target.
fn starts_failed_spec(line: &str, target: &str) -> bool {
    parse_header_state(line, target).is_some_and(SpecState::is_failure)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_of_a_spec_says_whether_it_failed() {
        assert!(starts_failed_spec(
            "[v1.36 / [a]] failed [sig-a] x [0.100 seconds]",
            "v1.36 / [a]"
        ));
        assert!(starts_failed_spec("[t] timedout x [3.000 seconds]", "t"));
        for other in ["[t] passed failed x", "[u] failed x", "[t] failedly", "[t]"] {
            assert!(!starts_failed_spec(other, "t"), "{other}");
        }
    }
}

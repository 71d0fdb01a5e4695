//! `multibeam logs`

use std::io::{self, IsTerminal as _, Write};

use multibeam_files::Waiting;
use multibeam_model::SpecState;
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::aggregator::v1::{FollowRequest, FollowResponse};
use multibeam_rt::endpoints::Endpoints;
use multibeam_runner::runs::access::{RunAccess, still_starting};
use multibeam_runner::runs::fetch::summary;
use multibeam_runner::runs::find::has_only_files;
use multibeam_runner::runs::log::{Filter, INDENT, from_files, state_of};
use multibeam_runner::runs::running_log::RunningSpecs;
use multibeam_runner::runs::stored::Stored;
use multibeam_runner::services::served::Served;
use multibeam_text::ci::AsText;
use tonic::Streaming;

use crate::args::LogsArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::{OutputError, clean, count, note, without_colours};

/// Prints the log of a run up to now, or follows it.
pub(super) async fn run(args: LogsArgs) -> Result<Exit, CliError> {
    let location = (&args.location).into();
    if has_only_files(&location, args.run.as_deref()) {
        return print_files(args.run.as_deref(), &args);
    }
    let (args, notices) = (&args, &notices());
    // Nothing is printed here, because this may be repeated.
    let source = |access| async move {
        Ok::<_, CliError>(match access {
            RunAccess::Service(served) | RunAccess::Running(_, served) => {
                // First, so that a spec which ends meanwhile is in the log.
                let running = running_lines(&served, args).await;
                let log = open(&served.results, &served.run, args, args.follow).await?;
                Source::Coordinator(Box::new(Log { running, ..log }))
            }
            RunAccess::Starting(run) => return Err(still_starting(&run).into()),
            RunAccess::Finishing(run, _) => Source::Files(run.name()),
            RunAccess::Idle(run) => {
                Source::Ledger(Box::new(Stored::wait_and_open(&run, notices).await?))
            }
        })
    };
    let access = RunAccess::find(&location, args.run.as_deref(), notices).await?;
    match access.clone().visit(notices, source).await? {
        Source::Coordinator(log) => access.noting_suspension(notices, print(*log, args)).await,
        Source::Files(run) => print_files(args.run.as_deref().or(Some(&run)), args),
        Source::Ledger(stored) => {
            let printed = match open(&stored.results, &stored.record.run.0, args, false).await {
                Ok(log) => print(log, args).await,
                Err(error) => Err(error),
            };
            stored.close().await;
            printed
        }
    }
}

/// Where a log comes from.
enum Source {
    Coordinator(Box<Log>),
    /// The files of the run with this id.
    Files(String),
    Ledger(Box<Stored>),
}

fn print_files(run: Option<&str>, args: &LogsArgs) -> Result<Exit, CliError> {
    let filter = Filter { target: args.target.as_deref(), spec: args.spec.as_deref() };
    let (mut out, mut printed, mut written) =
        (AsText::new(Waiting(io::stdout().lock())), false, Ok(()));
    let on_terminal = io::stdout().is_terminal();
    from_files(args.location.results(), run, filter, &notices(), &mut |target, lines| {
        if written.is_ok()
            && lines.first().is_some_and(|head| !args.failed || has_failed(head, target))
        {
            printed = true;
            written =
                lines.into_iter().try_for_each(|line| print_line(&mut out, line, on_terminal));
        }
    })?;
    written?;
    Ok(finish(args, printed))
}

/// The lines of a log as they come, and the names of the run's targets.
struct Log {
    lines: Streaming<FollowResponse>,
    targets: Vec<String>,
    /// The lines about the specs that are still running.
    running: Vec<String>,
    /// Whether more specs may get a result.
    is_in_progress: bool,
}

/// Shows the running specs that `--spec` names. Those who follow all specs get a note on how to see one.
async fn running_lines(served: &Served, args: &LogsArgs) -> Vec<String> {
    if args.failed || args.spec.is_none() && !args.follow {
        return Vec::new();
    }
    let filter = Filter { target: args.target.as_deref(), spec: args.spec.as_deref() };
    // The log itself says what is wrong with the run.
    let Ok(running) = RunningSpecs::find(served, filter).await else { return Vec::new() };
    if args.spec.is_some() {
        return running.lines(served).await;
    }
    if running.count() > 0 {
        note(format_args!(
            "{} running. Each is printed when it finishes; `multibeam logs --spec TEXT` shows one now",
            count(running.count(), "spec")
        ));
    }
    Vec::new()
}

async fn open(
    results: &ResultsClient<Endpoints>,
    run: &str,
    args: &LogsArgs,
    follow: bool,
) -> Result<Log, CliError> {
    let summary = summary(results, run).await?;
    let is_in_progress = !follow && summary.verdict.is_none();
    let targets: Vec<String> = summary.targets.into_iter().map(|target| target.name).collect();
    let target = match &args.target {
        None => None,
        Some(name) => match (0u32..).zip(&targets).find(|(_, known)| *known == name) {
            Some((index, _)) => Some(index),
            None => {
                let known = targets.join(", ");
                return Err(CliError::input(format!("no target {name}, expected one of {known}")));
            }
        },
    };
    let request =
        FollowRequest { run: run.to_owned(), target, spec: args.spec.clone(), until_now: !follow };
    let lines = results.clone().follow(request).await?.into_inner();
    Ok(Log { lines, targets, running: Vec::new(), is_in_progress })
}

async fn print(mut log: Log, args: &LogsArgs) -> Result<Exit, CliError> {
    let mut out = AsText::new(Waiting(io::stdout().lock()));
    let on_terminal = io::stdout().is_terminal();
    let (mut printed, mut wanted) = (!log.running.is_empty(), true);
    // A log that is followed has no end after which they could come.
    for line in log.running.extract_if(.., |_| args.follow) {
        print_line(&mut out, line, on_terminal)?;
    }
    while let Some(part) = log.lines.message().await? {
        for line in part.lines {
            if args.failed && !line.starts_with(INDENT) {
                wanted = log.targets.iter().any(|target| has_failed(&line, target));
            }
            if wanted {
                printed = true;
                print_line(&mut out, line, on_terminal)?;
            }
        }
    }
    log.running.into_iter().try_for_each(|line| print_line(&mut out, line, on_terminal))?;
    let exit = finish(args, printed);
    if !printed && log.is_in_progress && args.spec.is_some() {
        note("the specs of an Ordered container are logged when all of them have finished");
    }
    Ok(exit)
}

fn print_line(out: &mut impl Write, line: String, on_terminal: bool) -> Result<(), OutputError> {
    // A terminal would obey what a spec has printed.
    let line = if on_terminal { clean(&without_colours(&line)) } else { line };
    writeln!(out, "{line}").map_err(OutputError)
}

/// Says why nothing was printed.
fn finish(args: &LogsArgs, printed: bool) -> Exit {
    let done = if args.failed { "failed" } else { "run" };
    match &args.spec {
        _ if printed => {}
        Some(spec) => note(format_args!("no spec with {spec:?} in its name has {done}")),
        None if args.failed => note("no spec has failed"),
        None => {}
    }
    Exit::SUCCESS
}

/// Whether this is the first line of a failed spec of a target.
fn has_failed(line: &str, target: &str) -> bool {
    state_of(line, target).is_some_and(SpecState::is_failure)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_of_a_spec_says_whether_it_failed() {
        assert!(has_failed("[v1.36 / [a]] failed [sig-a] x [0.100 seconds]", "v1.36 / [a]"));
        assert!(has_failed("[t] timedout x [3.000 seconds]", "t"));
        for other in ["[t] passed failed x", "[u] failed x", "[t] failedly", "[t]"] {
            assert!(!has_failed(other, "t"), "{other}");
        }
    }
}

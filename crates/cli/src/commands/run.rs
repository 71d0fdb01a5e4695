//! `multibeam run`: starts or resumes a run.

use multibeam_run_dir::{Phase, observe_phase};
use multibeam_runner::suites::selection::nothing_to_run_error;
use multibeam_runner::{Control, DetachedRun, InCluster, ProbeMode, Run};
use multibeam_runs::find::mark_not_started;
use multibeam_runs::paste::RunAt;
use multibeam_text::with_hint;
use multibeam_web::{WebDataSource, WebServer, serve_during};

use crate::args::{ColorChoice, RunArgs};
use crate::default_results::{can_be_read_twice, with_run_file_hint};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::running::follow::{Signals, follow_own_run, stop_on_signal};
use crate::running::last_json_line::LastJsonLine;
use crate::running::{background, final_summary};
use crate::terminal::{print_line, print_note};
use crate::view::DisplayOptions;

/// Starts a new run from a run file or from the failures of an earlier run, or resumes one.
pub(super) async fn run(args: RunArgs, color: ColorChoice) -> Result<Exit, CliError> {
    if args.detach && args.web.is_some() {
        return Err(CliError::input("--detach exits immediately, so it cannot serve the web UI")
            .hint("leave out --web, and show the run with `multibeam web`"));
    }
    if args.resume.is_none() && args.selection.args.iter().any(|arg| arg == "--resume") {
        print_note(with_hint(
            "--resume after `--` is an argument of the suite",
            "to resume a run, put it before `--`",
        ));
    }
    if let Some(address) = args.web {
        WebServer::require_loopback(address)?;
    }
    let display = DisplayOptions { json: args.json, plain: args.plain, color };
    // With signal handlers installed, Ctrl-C would not interrupt a blocking read from a terminal or a pipe. If an input
    // is such a stream, install the handlers only after reading that input.
    let inputs = [&args.file, &args.notes, &args.shards.durations];
    let can_handle_signals = inputs
        .into_iter()
        .flatten()
        .chain(&args.selection.spec_list)
        .chain(&args.selection.skip_list)
        .all(|path| can_be_read_twice(path));
    let run = build_run(&args)?;
    let control = Control::default();
    let mut signals = if can_handle_signals { Some(Signals::new()?) } else { None };
    let run = stop_on_signal(&mut signals, &control, run.resolve_for_start(&control)).await?;
    let mut signals = Some(signals.map_or_else(Signals::new, Ok)?);
    if args.detach {
        let detached = stop_on_signal(&mut signals, &control, run.detach()).await?;
        return hand_over_detached_run(detached, &args, display).await;
    }
    let location = run.location().clone();
    let follow_run = async {
        let mut last_json_line = LastJsonLine::default();
        let outcome = follow_own_run(run.start(), signals, display, &mut last_json_line).await?;
        final_summary::print_outcome(
            &outcome,
            RunAt::from_location(&location),
            display,
            last_json_line,
        )
    };
    let Some(address) = args.web else { return follow_run.await };
    let source = WebDataSource::at(location.clone(), stderr_notices()).await?;
    serve_during(address, source, None, follow_run).await
}

/// Translates the flags into the runner's `Run` builder. `at` sets the run's location: its results directory and
/// coordinator.
fn build_run(args: &RunArgs) -> Result<Run, CliError> {
    let selects_nothing = args.selection.is_empty() && args.plugins.plugin.is_empty();
    let run = match (&args.rerun_failed, &args.file) {
        (Some(run), file) => {
            let rerun = Run::from_failures(run.clone(), file.clone(), (&args.selection).into());
            args.selection.configure(rerun, file.is_some())
        }
        (None, None) if selects_nothing && args.resume.is_none() => {
            return Err(with_run_file_hint(nothing_to_run_error().into(), "run", true));
        }
        (None, file) => args.selection.build_run(file.as_ref()),
    };
    let pods = &args.pods;
    let in_cluster = InCluster { namespace: pods.namespace.clone(), image: pods.pod_image.clone() };
    let run = run
        .confirm_failures(args.confirm_failures)
        .confirm_specs(args.confirm_specs)
        .confirm_timeout(args.confirm_timeout)
        .repeat(args.repeat)
        .notes(args.notes.clone())
        .skip_idle_waits(args.skip_idle_waits)
        .at((&args.location).into())
        .probe(
            args.no_probe
                .then_some(ProbeMode::Off)
                .or(args.require_ready.then_some(ProbeMode::Require)),
        )
        .shard((&args.shards).into())
        .in_cluster(pods.in_cluster.then_some(in_cluster))
        .report_dir(args.reports.to_report_dir())
        .plugins((&args.plugins).into())
        .snapshot(args.snapshot.then(|| (&args.journals).into()))
        .detached(args.detach)
        .notices(stderr_notices());
    Ok(match &args.resume {
        Some(id) => run.into_resume(id.clone(), args.force),
        None => run,
    })
}

/// Hands a run over to a coordinator service or a background process.
async fn hand_over_detached_run(
    run: DetachedRun,
    args: &RunArgs,
    display: DisplayOptions,
) -> Result<Exit, CliError> {
    match run {
        DetachedRun::Submitted(run) => {
            print_line(format_args!("{run}"))?;
            Ok(Exit::SUCCESS)
        }
        DetachedRun::Saved(directory) => {
            let result = background::continue_run(&directory, args.force, display).await;
            let has_failed = matches!(result, Err(CliError::Printed(_)));
            if args.resume.is_none() && (has_failed || observe_phase(&directory) == Phase::Prepared)
            {
                // Nothing has run, so there is nothing to resume.
                mark_not_started(&directory);
            }
            result
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, Parser as _};

    use super::*;
    use crate::args::{Cli, Command};

    /// Flags that affect only this invocation: its output, the run's location, and whether it waits.
    const INVOCATION_FLAGS: &str =
        "json plain web help detach save resume force results endpoint ca cert key plaintext";

    /// Flags that select specs, clusters, and plugins. These are stored as the run itself.
    const SELECTION_FLAG_NAMES: &str = "file target rerun-failed plugin plugin-env plugin-timeout";

    #[test]
    fn each_flag_is_stored_or_concerns_only_the_terminal() {
        let stored_settings = |line: String| {
            let words = format!("multibeam run --suite s {line}");
            let cli = Cli::try_parse_from(words.split_whitespace()).ok()?;
            let Command::Run(args) = cli.command else { return None };
            let selection = multibeam_runner::Selection::from(&args.selection);
            Some((build_run(&args).unwrap().stored_options().unwrap(), format!("{selection:?}")))
        };
        let exempt_flags: Vec<&str> = INVOCATION_FLAGS
            .split(' ')
            .chain(SELECTION_FLAG_NAMES.split(' '))
            .chain(["suite"])
            .collect();
        let command = Cli::command();
        let flags = command
            .find_subcommand("run")
            .unwrap()
            .get_arguments()
            .filter_map(|flag| flag.get_long());
        for flag in flags.filter(|flag| !exempt_flags.contains(flag)) {
            let is_stored =
                ["", "--report-dir r --snapshot --in-cluster"].iter().any(|prerequisite_flags| {
                    let mut values = ["", "=2", "=2s", "=1/2", "=a=b", "=quick"].iter();
                    let with_flag = values.find_map(|value| {
                        stored_settings(format!("{prerequisite_flags} --{flag}{value}"))
                    });
                    with_flag.is_some()
                        && with_flag != stored_settings((*prerequisite_flags).to_owned())
                });
            assert!(is_stored, "--{flag} is dropped");
        }
    }
}

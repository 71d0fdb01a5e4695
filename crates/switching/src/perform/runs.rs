//! Implements Sonobuoy's `run`, `wait`, `logs`, and `retrieve`, and Hydrophone's runs.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, BufRead as _, BufReader, Write};
use std::path::Path;
use std::process::Stdio;

use multibeam_kubernetes::kubeconfig::resolve_context;
use multibeam_reader::{Outcome, RunResults, TestRole};
use multibeam_run_format::layout::{E2E_LOG, JUNIT, RunDirectory};
use multibeam_run_format::plugins::LOGS;
use multibeam_runner::dry_runs_dir;
use multibeam_runs::conclusion::read_conclusion;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_support::files::{read_text, write_creating_dirs, write_error, write_file};
use multibeam_support::notice::Notices;
use multibeam_text::{sanitize_line, sanitize_lines};

use super::archive::unpack;
use super::child_process;
use super::child_process::{echo_command, print_escaped};
use super::current_run::{
    CurrentRun, CurrentRunLink, NO_SYSTEMD_LOGS_MARKER, cluster_access, cluster_error, connect,
    ensure_archive,
};
use super::prepare::{download_plugins, fetch_suite_or_use_pods};
use crate::native::NativeCommand;
use crate::request::{CurrentRunScope, Tool, WaitOptions};

/// Starts a run in the background, and makes it the current run: the one that later commands for this cluster refer to.
pub(super) async fn start(
    scope: &CurrentRunScope,
    mut command: NativeCommand,
    wait_options: Option<WaitOptions>,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let run_link = &CurrentRunLink::at_address(scope, notices)?;
    // Forget the previous run first. If the new run fails to start, a script must not retrieve the old results instead.
    if run_link.linked_run().is_none_or(|run| !run.is_in_progress()) {
        run_link.forget()?;
    }
    let (_, cluster, version) = connect(scope).await.map_err(|error| cluster_error(&error))?;
    run_link.forget_if_other_cluster(&cluster)?;
    if run_link.linked_run().is_some() {
        return Err(Error::input("a run for this cluster and namespace is in progress")
            .hint(in_progress_hint(run_link)));
    }
    if let Some(directory) = wait_options.as_ref().and_then(|wait| wait.output_dir.as_ref()) {
        fs::create_dir_all(directory).map_err(|error| write_error(directory, error))?;
    }
    // These tools run whatever is selected on kubectl's current context, which `multibeam run` does only by name.
    if scope.kubeconfig.is_none() && scope.context.is_none() {
        let current =
            resolve_context(&cluster_access(scope)).map_err(|error| cluster_error(&error))?;
        command.add_flag("context", [current.context]);
    }
    let downloads = download_plugins(&mut command, notices).await?;
    fetch_suite_or_use_pods(&mut command, &version.suite_release().unwrap_or_default(), notices)
        .await;
    // A dry run uses a separate results directory. Its `--detach` is part of the echoed command; for a real run,
    // `--detach` and `--results` are added after the echo.
    let is_dry_run = command.is_dry_run();
    let results = if is_dry_run { dry_runs_dir(notices) } else { run_link.results_dir.clone() };
    command.words.extend(is_dry_run.then(|| "--detach".to_owned()));
    echo_command(&command, notices);
    if !is_dry_run {
        command.words.push("--detach".to_owned());
        command.add_flag("results", [results.to_string_lossy()]);
    }
    let Some(run) = child_process::run_command(&command, Stdio::piped()).await? else {
        return Ok(false);
    };
    drop(downloads);
    let directory = RunDirectory::new(&results, run.trim());
    if !command.words.iter().any(|word| word.starts_with("--journal-pod")) {
        write_file(&directory.internal_dir().join(NO_SYSTEMD_LOGS_MARKER), b"")?;
    }
    run_link.link_to(&directory, &cluster)?;
    if is_dry_run {
        list_specs(&directory, out)?;
    }
    match wait_options {
        Some(options) => wait(run_link, &options, notices).await,
        None => Ok(true),
    }
}

/// Prints the specs that a dry run has selected.
fn list_specs(run: &RunDirectory, out: &mut dyn Write) -> Result<bool, Error> {
    let targets = RunResults::in_directory(run.path().to_owned())?.read().targets;
    let specs = targets.iter().flat_map(|target| &target.tests);
    let specs = specs.filter(|test| test.role == TestRole::Test && test.outcome == Outcome::Passed);
    print_escaped(out, &String::from_iter(specs.map(|spec| sanitize_line(&spec.name) + "\n")))
}

fn in_progress_hint(run_link: &CurrentRunLink) -> &'static str {
    match run_link.tool {
        Tool::Sonobuoy => "`sonobuoy wait` waits for it, and `sonobuoy delete` ends it",
        Tool::Hydrophone => {
            "`hydrophone --continue` waits for it, and `hydrophone --cleanup` ends it"
        }
    }
}

/// Waits for the current run to end. For Sonobuoy, returns whether the run is complete. For Hydrophone, which sets
/// `output_dir`, copies the log and the JUnit file there, and returns whether the tests passed.
pub(super) async fn wait(
    run_link: &CurrentRunLink,
    options: &WaitOptions,
    notices: &Notices,
) -> Result<bool, Error> {
    let run = run_link.require_run()?;
    let ended = async {
        if !options.is_silent && run.is_in_progress() {
            child_process::run_command(&run.native_command("attach"), Stdio::inherit()).await?;
        }
        run.wait_until_finished().await;
        run.results()
    };
    let timeout_error = |_| {
        Error::environment("timed out waiting, and the run continues")
            .hint(in_progress_hint(run_link))
    };
    let run_results = tokio::time::timeout(options.limit, ended).await.map_err(timeout_error)??;
    let conclusion = read_conclusion(&run_results)?;
    if !conclusion.is_complete() {
        notices.warn("the run is incomplete");
    }
    let Some(directory) = &options.output_dir else {
        // As in Sonobuoy, failed tests do not fail the command, because scripts fetch the results next.
        return Ok(conclusion.is_complete());
    };
    fs::create_dir_all(directory).map_err(|error| write_error(directory, error))?;
    for target in run_results.summary.targets.iter().filter(|target| target.suite.is_some()) {
        for name in [E2E_LOG, JUNIT] {
            let (from, to) =
                (run_results.directory.join(&target.dir).join(name), directory.join(name));
            fs::copy(from, &to).map_err(|error| write_error(&to, error))?;
        }
    }
    run_link.forget()?;
    Ok(conclusion.has_passed())
}

/// Prints the current run's log. Dry runs and plugin-only runs have no ledger (the record of spec results), so their
/// logs come from result files.
pub(super) async fn logs(
    run_link: &CurrentRunLink,
    follow: bool,
    out: &mut dyn Write,
) -> Result<bool, Error> {
    let run = run_link.require_run()?;
    if !run.directory.ledger().is_dir() {
        if follow {
            run.wait_until_finished().await;
        }
        return print_dry_run_log(&run, out).and_then(|()| print_plugin_logs(&run, out));
    }
    let mut command = run.native_command("logs");
    command.words.extend(follow.then(|| "--follow".to_owned()));
    let has_succeeded = child_process::run_command(&command, Stdio::inherit()).await?.is_some();
    if follow && has_succeeded && !child_process::is_stdout_closed() {
        // Wait for the result files too, because a script's next command fetches them.
        run.wait_until_finished().await;
    }
    Ok(has_succeeded)
}

/// Prints the suite's log from the result files of a dry run. Prints nothing for a run that has only plugins.
fn print_dry_run_log(run: &CurrentRun, out: &mut dyn Write) -> Result<(), Error> {
    let Some(run_results) = RunResults::try_in_directory(run.directory.path()) else {
        return Ok(());
    };
    for target in run_results.summary.targets.iter().filter(|target| target.suite.is_some()) {
        for line in BufReader::new(run_results.open_target_file(target, E2E_LOG)?.0).lines() {
            print_escaped(out, &(sanitize_line(&line.or_fail(ErrorKind::Environment)?) + "\n"))?;
        }
    }
    Ok(())
}

/// Prints the pod logs of finished plugins.
fn print_plugin_logs(run: &CurrentRun, out: &mut dyn Write) -> Result<bool, Error> {
    for (directory, plugin) in run.plugins() {
        for node in plugin.pods.iter().map(|pod| &pod.node) {
            let logs =
                fs::read_dir(directory.join(LOGS).join(node)).into_iter().flatten().flatten();
            for log in BTreeSet::from_iter(logs.map(|entry| entry.path())) {
                let container = log.file_stem().unwrap_or_default().display();
                let text = format!(
                    "plugin={} node={node} container={container}\n{}",
                    plugin.name,
                    read_text(&log)?
                );
                print_escaped(out, &format!("{}\n", sanitize_lines(text.trim_end())))?;
            }
        }
    }
    Ok(true)
}

/// Copies the current run's archive into `directory` and prints its path, or with `extract` unpacks it there.
pub(super) async fn retrieve(
    run_link: &CurrentRunLink,
    directory: &Path,
    filename: Option<String>,
    extract: bool,
    out: &mut dyn Write,
) -> Result<bool, Error> {
    let run = run_link.require_run()?;
    if run.is_in_progress() {
        return Err(Error::input("the results are not ready yet").hint(in_progress_hint(run_link)));
    }
    let (archive, name) = ensure_archive(&run.results()?)?;
    fs::create_dir_all(directory).map_err(|error| write_error(directory, error))?;
    if extract {
        return unpack(&archive, directory).map(|()| true);
    }
    let copy = directory.join(filename.unwrap_or(name));
    write_creating_dirs(&copy, |out| Ok(io::copy(&mut fs::File::open(&archive)?, out).map(drop)?))?;
    print_escaped(out, &format!("{}\n", copy.display()))
}

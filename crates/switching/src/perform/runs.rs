//! Implements Sonobuoy's `run`, `wait`, and `retrieve`, and Hydrophone's runs.

use std::fs;
use std::io::{self, Read as _, Write};
use std::path::Path;
use std::process::Stdio;

use multibeam_kubernetes::kubeconfig::resolve_context;
use multibeam_model::outcome::Verdict;
use multibeam_reader::{Outcome, OwnRun, TestRole};
use multibeam_run_format::export::ExportMetadata;
use multibeam_run_format::export::sonobuoy::ginkgo_closing_lines;
use multibeam_run_format::layout::{E2E_LOG, JUNIT, RunDirectory};
use multibeam_runner::dry_runs_dir;

use multibeam_support::error::Error;
use multibeam_support::files::{write_creating_dirs, write_error, write_file};
use multibeam_support::notice::Notices;
use multibeam_text::sanitize_line;

use super::archive::unpack;
use super::child_process;
use super::child_process::{echo_command, print_escaped};
use super::current_run::{
    CurrentRunLink, NO_SYSTEMD_LOGS_MARKER, cluster_access, cluster_error, connect,
};
use super::logs::print_suite_log;
use super::prepare::fetch_suite_or_use_pods;
use super::status::{ProgressLines, is_cut_off};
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

    fetch_suite_or_use_pods(&mut command, &version.suite_release().unwrap_or_default(), notices)
        .await;
    // A dry run uses a separate results directory. Its `--detach` is part of the echoed command; for a real run,
    // `--detach` and `--results` are added after the echo.
    let is_dry_run = command.is_dry_run();
    let results = if is_dry_run { dry_runs_dir(notices) } else { run_link.results_dir.clone() };
    if is_dry_run {
        command.words.push("--detach".to_owned());
    }
    echo_command(&command, notices);
    if !is_dry_run {
        command.words.push("--detach".to_owned());
        command.add_flag("results", [results.to_string_lossy()]);
    }
    let Some(run) = child_process::run_command(&command, Stdio::piped()).await? else {
        return Ok(false);
    };

    let directory = RunDirectory::new(&results, run.trim());
    if !command.words.iter().any(|word| word.starts_with("--journal-pod")) {
        write_file(&directory.internal_dir().join(NO_SYSTEMD_LOGS_MARKER), b"")?;
    }
    run_link.link_to(&directory, &cluster)?;
    if is_dry_run {
        list_specs(&directory, notices)?;
    }
    match wait_options {
        Some(options) => wait(run_link, &options, out, notices).await,
        None => Ok(true),
    }
}

/// Tells the user which specs a dry run has selected.
fn list_specs(run: &RunDirectory, notices: &Notices) -> Result<(), Error> {
    let targets = OwnRun::in_directory(run.path())?.files.read().targets;
    let specs = targets.iter().flat_map(|target| &target.tests);
    let specs = specs.filter(|test| test.role == TestRole::Test && test.outcome == Outcome::Passed);
    specs.for_each(|spec| notices.info(sanitize_line(&spec.name)));
    Ok(())
}

fn in_progress_hint(run_link: &CurrentRunLink) -> &'static str {
    match run_link.tool {
        Tool::Sonobuoy => "`sonobuoy wait` waits for it, and `sonobuoy delete` ends it",
        Tool::Hydrophone => {
            "`hydrophone --continue` waits for it, and `hydrophone --cleanup` ends it"
        }
    }
}

/// Waits for the current run to end. For Sonobuoy, returns whether its results can be retrieved. For Hydrophone, which
/// sets `output_dir`, copies the log and the JUnit file there, and returns whether the tests passed.
pub(super) async fn wait(
    run_link: &CurrentRunLink,
    options: &WaitOptions,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let run = run_link.require_run()?;
    let ended = async {
        if !options.is_silent && run.is_in_progress() {
            child_process::run_command(&run.native_command("attach"), io::stderr().into()).await?;
        }
        run.wait_until_finished().await;
        run.results()
    };
    let mut progress = ProgressLines::default();
    let shows_progress = !options.is_silent && options.output_dir.is_none();
    let run_results = tokio::select! {
        error = progress.print_while_running(&run, out), if shows_progress => return Err(error),
        ended = tokio::time::timeout(options.limit, ended) => ended.map_err(|_| {
            Error::environment("timed out waiting, and the run continues").hint(in_progress_hint(run_link))
        })??,
    };
    let conclusion = &run_results.conclusion;
    if !conclusion.is_complete() {
        notices.warn("the run is incomplete");
    }
    let Some(directory) = &options.output_dir else {
        if shows_progress {
            progress.print_end(run_link, &run_results, out)?;
        }
        // As in Sonobuoy, the command does not fail for what the archive says, because scripts fetch that next.
        let is_cut_off = is_cut_off(&run_results);
        let mut targets = run_results.record.targets.iter();
        return Ok(conclusion.is_complete()
            || !is_cut_off && targets.any(|target| target.verdict != Some(Verdict::Passed)));
    };
    for target in run_results.files.summary.targets.iter().filter(|target| target.suite.is_some()) {
        let closing_lines =
            ginkgo_closing_lines(&ExportMetadata::of_any(&run_results.files.summary, target));
        for (name, end) in [(E2E_LOG, closing_lines.as_bytes()), (JUNIT, b"")] {
            let mut content = run_results.files.open_target_file(target, name)?.0.chain(end);
            write_creating_dirs(&directory.join(name), |file| {
                Ok(io::copy(&mut content, file).map(drop)?)
            })?;
        }
    }
    print_suite_log(&run_results, false, out)?;
    run_link.forget()?;
    Ok(conclusion.has_passed())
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
    let (archive, name) = run_link.ensure_archive(&run.results()?)?;
    fs::create_dir_all(directory).map_err(|error| write_error(directory, error))?;
    if extract {
        return unpack(&archive, directory).map(|()| true);
    }
    let copy = directory.join(filename.unwrap_or(name));
    write_creating_dirs(&copy, |out| Ok(io::copy(&mut fs::File::open(&archive)?, out).map(drop)?))?;
    print_escaped(out, &format!("{}\n", copy.display()))
}

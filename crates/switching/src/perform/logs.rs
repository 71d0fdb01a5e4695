//! `sonobuoy logs`, and the suite's log on the standard output of `hydrophone`.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead as _, BufReader, Write};
use std::process::Stdio;

use multibeam_reader::RunResults;
use multibeam_run_format::export::ExportMetadata;
use multibeam_run_format::export::sonobuoy::{
    E2E_PLUGIN, E2E_POD, END_OF_RUN_MESSAGE, ginkgo_closing_lines,
};
use multibeam_run_format::layout::E2E_LOG;
use multibeam_run_format::plugins::LOGS;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_support::files::read_text;
use multibeam_support::notice::Notices;
use multibeam_text::sanitize_lines;

use super::child_process::{is_stdout_closed, print_escaped, run_command};
use super::current_run::{CurrentRun, CurrentRunLink};

/// The name under which `--plugin` selects the log of Sonobuoy's aggregator.
const AGGREGATOR: &str = "sonobuoy";

/// Prints the logs of the current run: while it is in progress, the output of the specs that have ended, and
/// afterwards the logs in its files.
pub(super) async fn show(
    run_link: &CurrentRunLink,
    follow: bool,
    plugin: Option<&str>,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    // As in Sonobuoy, having no logs is no failure: scripts collect them even if the run did not start.
    let Ok(run) = run_link.require_run().inspect_err(|error| notices.warn(error)) else {
        return Ok(true);
    };
    let is_wanted = |name: &str| plugin.is_none_or(|plugin| plugin == name);
    let header = |pod: &str, container: &str| {
        format!("namespace={:?} pod={pod:?} container={container:?}\n", run_link.namespace)
    };
    let suite_header = header(E2E_POD, E2E_PLUGIN);
    // Dry runs and runs of plugins alone have no ledger.
    let is_live =
        is_wanted(E2E_PLUGIN) && run.directory.ledger().is_dir() && run.results().is_err();
    if is_live {
        print_escaped(out, &suite_header)?;
        let mut command = run.native_command("logs");
        command.words.extend(follow.then(|| "--follow".to_owned()));
        if run_command(&command, Stdio::inherit()).await?.is_none() {
            return Ok(false);
        }
    }
    if follow && !is_stdout_closed() {
        // Wait for the result files too, because a script's next command fetches them.
        run.wait_until_finished().await;
    }
    let results = run.results().ok();
    if let Some(results) =
        results.as_ref().filter(|results| is_wanted(E2E_PLUGIN) && has_suite(results))
    {
        if !is_live {
            print_escaped(out, &suite_header)?;
        }
        print_suite_log(results, is_live, out)?;
    }
    print_plugin_logs(&run, is_wanted, header, out)?;
    if results.is_some() && !run.is_in_progress() && is_wanted(AGGREGATOR) {
        let header = header(AGGREGATOR, "kube-sonobuoy");
        print_escaped(out, &format!("{header}level=info msg={END_OF_RUN_MESSAGE:?}\n"))?;
    }
    Ok(true)
}

fn has_suite(results: &RunResults) -> bool {
    results.summary.targets.iter().any(|target| target.suite.is_some())
}

/// Prints `e2e.log` as the conformance image would. With `only_counts`, the output of specs has been printed before.
pub(super) fn print_suite_log(
    results: &RunResults,
    only_counts: bool,
    out: &mut dyn Write,
) -> Result<(), Error> {
    for target in results.summary.targets.iter().filter(|target| target.suite.is_some()) {
        for line in BufReader::new(results.open_target_file(target, E2E_LOG)?.0).split(b'\n') {
            let line = String::from_utf8_lossy(&line.or_fail(ErrorKind::Environment)?).into_owned();
            let has_counts = ["Will run ", "Ran ", "SUCCESS!", "FAIL!"]
                .iter()
                .any(|start| line.starts_with(start));
            if has_counts || !only_counts {
                print_escaped(out, &format!("{}\n", sanitize_lines(&line)))?;
            }
        }
        print_escaped(
            out,
            &ginkgo_closing_lines(&ExportMetadata::of_any(&results.summary, target)),
        )?;
    }
    Ok(())
}

/// Prints the pod logs of finished plugins.
fn print_plugin_logs(
    run: &CurrentRun,
    is_wanted: impl Fn(&str) -> bool,
    header: impl Fn(&str, &str) -> String,
    out: &mut dyn Write,
) -> Result<(), Error> {
    for (directory, plugin) in
        run.plugins().into_iter().filter(|(_, plugin)| is_wanted(&plugin.name))
    {
        for node in plugin.pods.iter().map(|pod| &pod.node) {
            let logs =
                fs::read_dir(directory.join(LOGS).join(node)).into_iter().flatten().flatten();
            for log in BTreeSet::from_iter(logs.map(|entry| entry.path())) {
                let header = header(
                    &plugin.sonobuoy_pod_name(node),
                    &log.file_stem().unwrap_or_default().to_string_lossy(),
                );
                print_escaped(
                    out,
                    &format!("{header}{}\n", sanitize_lines(read_text(&log)?.trim_end())),
                )?;
            }
        }
    }
    Ok(())
}

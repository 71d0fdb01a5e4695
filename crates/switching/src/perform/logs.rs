//! `sonobuoy logs`, and the suite's log on the standard output of `hydrophone`.

use std::io::{BufRead as _, BufReader, Write};
use std::process::Stdio;
use std::time::Duration;

use jiff::Timestamp;
use multibeam_reader::OwnRun;
use multibeam_run_format::export::ExportMetadata;
use multibeam_run_format::export::sonobuoy::{
    E2E_PLUGIN, E2E_POD, END_OF_RUN_MESSAGE, ginkgo_closing_lines,
};
use multibeam_run_format::layout::E2E_LOG;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use tokio::time::timeout;

use super::child_process::{is_stdout_closed, print_escaped, print_log, run_command};
use super::current_run::{CurrentRunLink, archive_name};
use super::plugin_logs::PodLogPrinter;

/// The name under which `--plugin` selects the log of Sonobuoy's aggregator.
const AGGREGATOR: &str = "sonobuoy";

/// Where Sonobuoy's aggregator keeps the archive in its pod.
const AGGREGATOR_RESULTS_DIR: &str = "/tmp/sonobuoy";

/// How often `--follow` looks for new lines of plugins.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);

/// Prints the logs of the current run: while it is in progress, the output of the specs that have ended, and
/// afterwards the suite's log file. Those of plugins are printed as far as the run has saved them.
pub(super) async fn show(
    run_link: &CurrentRunLink,
    follow: bool,
    plugin: Option<&str>,
    out: &mut dyn Write,
) -> Result<bool, Error> {
    // As in Sonobuoy, having no logs is no failure: scripts collect them even if the run did not start.
    let Ok(run) = run_link.require_run().inspect_err(|error| run_link.notices.warn(error)) else {
        return Ok(true);
    };
    let is_wanted = |name: &str| plugin.is_none_or(|plugin| plugin == name);
    let mut printer = PodLogPrinter::new(&run_link.namespace);
    // Dry runs and runs of plugins alone have no ledger.
    let is_live =
        is_wanted(E2E_PLUGIN) && run.directory.ledger().is_dir() && run.results().is_err();
    if is_live {
        printer.announce(E2E_POD, E2E_PLUGIN, out)?;
        let mut command = run.native_command("logs");
        if follow {
            command.words.push("--follow".to_owned());
        }
        if run_command(&command, Stdio::inherit()).await?.is_none() {
            return Ok(false);
        }
    }
    // Wait for the result files too, because a script's next command fetches them.
    while follow && !is_stdout_closed() && run.is_in_progress() {
        printer.print_new_lines(&run, is_wanted, out)?;
        let _ = timeout(FOLLOW_INTERVAL, run.wait_until_finished()).await;
    }
    // Ask in this order, so that a run that ends in between is not taken for one without results.
    let has_ended = !run.is_in_progress();
    let results = run.results();
    if let Ok(results) = &results
        && is_wanted(E2E_PLUGIN)
        && has_suite(results)
    {
        printer.announce(E2E_POD, E2E_PLUGIN, out)?;
        print_suite_log(results, is_live, out)?;
    }
    printer.print_new_lines(&run, is_wanted, out)?;
    if has_ended && is_wanted(AGGREGATOR) {
        printer.announce(AGGREGATOR, "kube-sonobuoy", out)?;
        print_escaped(out, &aggregator_last_lines(&results)?)?;
    }
    Ok(true)
}

/// The end of the log of Sonobuoy's aggregator, which scripts wait for. As in Sonobuoy, the results are available even
/// if tests have failed or timed out, and the last line comes even if there are none.
fn aggregator_last_lines(results: &Result<OwnRun, Error>) -> Result<String, Error> {
    let ended = results.as_ref().ok().and_then(|results| results.files.summary.ended);
    let time = ended.and_then(|ended| Timestamp::from_second(ended.to_unix().0).ok());
    let time = time.unwrap_or_else(Timestamp::now);
    let line =
        |level: &str, message: &str| format!("time=\"{time:.0}\" level={level} msg={message:?}\n");
    let outcome = match results {
        Ok(results) => {
            let name = archive_name(results)?;
            // A suite that has not started has no log of its own to give the reason.
            let unstarted =
                results.files.summary.targets.iter().filter(|target| target.suite.is_none());
            let reasons = unstarted.filter_map(|target| target.cause.as_ref());
            let errors: String = reasons.map(|reason| line("error", &reason.to_string())).collect();
            errors + &line("info", &format!("Results available at {AGGREGATOR_RESULTS_DIR}/{name}"))
        }
        Err(error) => line("error", &error.to_string()),
    };
    Ok(outcome + &line("info", END_OF_RUN_MESSAGE))
}

fn has_suite(results: &OwnRun) -> bool {
    results.files.summary.targets.iter().any(|target| target.suite.is_some())
}

/// Prints `e2e.log` as the conformance image would. With `only_counts`, the output of specs has been printed before.
pub(super) fn print_suite_log(
    results: &OwnRun,
    only_counts: bool,
    out: &mut dyn Write,
) -> Result<(), Error> {
    for target in results.files.summary.targets.iter().filter(|target| target.suite.is_some()) {
        for line in BufReader::new(results.files.open_target_file(target, E2E_LOG)?.0).split(b'\n')
        {
            let line = String::from_utf8_lossy(&line.or_fail(ErrorKind::Environment)?).into_owned();
            let has_counts = ["Will run ", "Ran ", "SUCCESS!", "FAIL!"]
                .iter()
                .any(|start| line.starts_with(start));
            if has_counts || !only_counts {
                print_log(out, &line)?;
            }
        }
        print_escaped(
            out,
            &ginkgo_closing_lines(&ExportMetadata::of_any(&results.files.summary, target)),
        )?;
    }
    Ok(())
}

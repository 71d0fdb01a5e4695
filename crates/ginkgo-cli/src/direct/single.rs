//! Runs a Go test binary in a single process, for `multibeam ginkgo`. The process produces its own console output and
//! Ginkgo report files.

use std::io;
use std::path::Path;
use std::process::ExitStatus;
use std::time::{Duration, Instant, SystemTime};

use multibeam_ginkgo::render::MemorySource;
use multibeam_ginkgo::report::{FailedProcess, GoTime, SuiteHeader, SyntheticOutcome};
use multibeam_ginkgo::spec::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_support::clock;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_worker::shorten_crash_output;
use tokio::net::unix::pipe;

use super::filter::OutputFilter;
use super::output::{LATE_OUTPUT_TIMEOUT, OutputForwarder};
use super::suite_cache::SuiteCache;
use crate::children::ChildProcesses;
use crate::context::GinkgoCliContext;
use crate::suite::{SuiteExit, SuiteInvocation};

/// Runs a binary that gets no HTML report: a dry run, or a package without specs.
pub(crate) async fn run_without_html_report(
    suite: &SuiteInvocation<'_>,
    context: &mut GinkgoCliContext<'_>,
) -> Result<SuiteExit, Error> {
    let (status, output) = run_process(suite, &OutputFilter::new(suite), context).await?;
    Ok(SuiteExit::from_process(status, output.has_no_tests()))
}

/// Runs a suite, and generates the HTML report from its report file. Without that file, the HTML report has one entry
/// for the whole suite.
pub(crate) async fn run(
    suite: &SuiteInvocation<'_>,
    context: &mut GinkgoCliContext<'_>,
) -> Result<SuiteExit, Error> {
    let filter = OutputFilter::new(suite);
    let cache = SuiteCache::new(suite, &filter, &context.notices);
    let report = suite.report_paths().into_iter().next();
    let modified_before = report.as_ref().and_then(|(_, path)| modification_time(path));
    let started_at = Instant::now();
    let (status, output) = run_process(suite, &filter, context).await?;
    let mut outcome = SuiteExit::from_process(status, output.has_no_tests());
    let elapsed = started_at.elapsed();

    let report =
        report.filter(|(_, path)| path.is_file() && modification_time(path) != modified_before);
    let verdict = report.and_then(|(_, path)| cache.write_html_from_file(&path).ok()?);
    // The exit status is not enough, because a spec may call `os.Exit(0)`.
    if outcome.has_passed
        && output.started_without_success_message()
        && verdict != Some(Verdict::Passed)
    {
        context.print_line(format_args!(
            "\nThe suite has not succeeded, although its process ended with {status}"
        ));
        outcome = SuiteExit::default();
    }
    if verdict.is_some_and(|verdict| outcome.has_passed || verdict != Verdict::Passed) {
        cache.announce_html_report(context);
    } else {
        cache.write_and_announce_html(
            &single_entry_report(outcome.has_passed, status, &output.tail(), elapsed),
            context,
        );
    }
    Ok(outcome)
}

fn modification_time(path: &Path) -> Option<SystemTime> {
    path.metadata().and_then(|file| file.modified()).ok()
}

/// A report with one entry for the whole process, for a run whose own report is missing or does not show its failure.
pub(super) fn single_entry_report(
    has_passed: bool,
    status: ExitStatus,
    output: &str,
    elapsed: Duration,
) -> MemorySource {
    let end_time = GoTime::from_unix_nanos(clock::now().0);
    let start_time = end_time.plus(-i64::try_from(elapsed.as_nanos()).unwrap_or_default());
    let output = shorten_crash_output(&multibeam_text::without_colours(output));
    let (state, message) = if has_passed {
        (SpecState::Passed, String::new())
    } else {
        (SpecState::Failed, FailedProcess::message(&format!("it ended with {status}"), &output))
    };
    let entry =
        SyntheticOutcome { state, message, start_time, end_time, parallel_process: 1, output };
    let entry = entry.report(br#"{"LeafNodeType":"It","LeafNodeText":"the suite as a whole"}"#);
    let suite =
        SuiteHeader { suite_succeeded: has_passed, start_time, end_time, ..SuiteHeader::default() };
    MemorySource::new(suite, entry.ok()).unwrap_or_default()
}

/// Runs the process, and prints its output as it comes.
async fn run_process(
    suite: &SuiteInvocation<'_>,
    filter: &OutputFilter,
    context: &mut GinkgoCliContext<'_>,
) -> Result<(ExitStatus, OutputForwarder), Error> {
    let mut command = suite.command(1, suite.coverage_argument("").into_iter().collect());
    let pipe = io::pipe().and_then(|(reader, writer)| {
        command.stdout(writer.try_clone()?).stderr(writer);
        pipe::Receiver::from_owned_fd(reader.into())
    });
    let mut pipe = pipe.or_fail(ErrorKind::Environment)?;
    let mut children = ChildProcesses::start([command], context.interrupts.clone())?;
    let mut output = OutputForwarder::new(filter.clone());
    let (_, status) = tokio::select! {
        exit = children.next_exit() => exit?,
        () = output.forward_until_closed(&mut pipe, context) => children.next_exit().await?,
    };
    let _ =
        tokio::time::timeout(LATE_OUTPUT_TIMEOUT, output.forward_until_closed(&mut pipe, context))
            .await;
    output.finish(pipe, context);
    filter.redact_reports(suite)?;
    Ok((status, output))
}

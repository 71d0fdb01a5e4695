//! Runs a test binary in one process. The process prints its console and writes its reports itself.

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::{Duration, Instant, SystemTime};

use multibeam_ginkgo::render::{MemorySource, Palette};
use multibeam_ginkgo::report::{FailedProcess, GoTime, Substitute, SuiteHeader};
use multibeam_ginkgo::spec::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::{Error, ErrorKind, clock};
use multibeam_worker::internal::shorten;
use tokio::net::unix::pipe;

use super::filter::Filter;
use super::memory::Memory;
use super::output::Output;
use crate::binary::has_functions;
use crate::children::Children;
use crate::reports::Format;
use crate::suite::{Ended, Suite};
use crate::surroundings::{Surroundings, palette};

/// The file in the cache with the time that a report takes, if the suite is too fast to write one only for the page.
const REPORT_COST: &str = "report-cost.json";

/// The report for the page may take a tenth of the suite's time, and this much more.
const FREE_REPORT_TIME: Duration = Duration::from_millis(20);

/// Runs a binary that gets no page: a dry run, or a package without specs.
pub(crate) async fn run_without_page(
    suite: &Suite<'_>,
    around: &mut Surroundings<'_>,
) -> Result<Ended, Error> {
    let (status, output) = run_process(suite, None, around).await?;
    Ok(Ended::from_process(status, output.has_no_tests()))
}

/// Runs a suite, and makes its page from its report. If the command asks for no report, the suite writes one only for
/// the page. That is left out after a run that passed, and whose specs were so fast that the report slowed it down.
pub(crate) async fn run(suite: &Suite<'_>, around: &mut Surroundings<'_>) -> Result<Ended, Error> {
    let memory = Memory::new(suite, &around.notices);
    let (asked, known_cost) = (suite.reports().into_iter().next(), memory.load(REPORT_COST));
    let own = match (&asked, known_cost) {
        (None, None) => report_for_page(suite),
        _ => None,
    };
    let report = asked.or(own.clone());
    let earlier = report.as_ref().and_then(|(_, path)| modified(path));
    let began = Instant::now();
    let (status, output) = run_process(suite, own.as_ref(), around).await?;
    let (mut ended, took) = (Ended::from_process(status, output.has_no_tests()), began.elapsed());

    let report = report.filter(|(_, path)| path.is_file() && modified(path) != earlier);
    let verdict = report.and_then(|(_, path)| memory.page_from_file(&path).ok()?);
    // The exit status is not enough, because a spec may call `os.Exit(0)`.
    if ended.has_passed && output.lacks_success() && verdict != Some(Verdict::Passed) {
        around.say(format_args!(
            "\nThe suite has not succeeded, although its process ended with {status}"
        ));
        ended = Ended::default();
    }
    if verdict.is_some_and(|verdict| ended.has_passed || verdict != Verdict::Passed) {
        memory.announce_page(around);
    } else {
        memory.page_from(&whole_suite(ended.has_passed, status, &output.tail(), took), around);
    }
    let cost = own.map(|(format, path)| report_cost(format, &path)).or(known_cost);
    let cost = cost.filter(|cost| ended.has_passed && *cost > took / 10 + FREE_REPORT_TIME);
    if cost != known_cost {
        memory.save(REPORT_COST, &cost);
    }
    Ok(ended)
}

/// Chooses the report file for the page. Ginkgo fails a suite that cannot write it. JSON gives the better page, but a report
/// entry may have no JSON. A suite that can change its user or its root may not reach any file, and gets `None`.
fn report_for_page(suite: &Suite<'_>) -> Option<(Format, PathBuf)> {
    let functions = [
        "internal.NewReportEntry",
        ".Setuid\0",
        ".Seteuid\0",
        ".Setresuid\0",
        ".Chroot\0",
        ".PivotRoot\0",
    ];
    let [has_entries, obstacles @ ..] = has_functions(suite.binary, functions);
    let format = if has_entries { Format::Junit } else { Format::Json };
    let path = suite.scratch.join("report").with_extension(format.extension());
    (!obstacles.contains(&true)).then_some((format, path))
}

/// About how long Ginkgo takes to write a report of this size, and the page to read it.
fn report_cost(format: Format, path: &Path) -> Duration {
    let nanos_per_byte = if format == Format::Json { 35 } else { 200 };
    Duration::from_nanos(path.metadata().map_or(0, |file| file.len()) * nanos_per_byte)
}

fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().and_then(|file| file.modified()).ok()
}

/// A report with one entry for all of a process, for a run whose own report is missing or does not show its failure.
pub(super) fn whole_suite(
    has_passed: bool,
    status: ExitStatus,
    output: &str,
    took: Duration,
) -> MemorySource {
    let end_time = GoTime::from_unix_nanos(clock::now().0);
    let start_time = end_time.plus(-i64::try_from(took.as_nanos()).unwrap_or_default());
    let output = shorten(output);
    let (state, message) = if has_passed {
        (SpecState::Passed, String::new())
    } else {
        (SpecState::Failed, FailedProcess::message(&format!("it ended with {status}"), &output))
    };
    let entry = Substitute { state, message, start_time, end_time, parallel_process: 1, output };
    let entry = entry.report(br#"{"LeafNodeType":"It","LeafNodeText":"the suite as a whole"}"#);
    let suite =
        SuiteHeader { suite_succeeded: has_passed, start_time, end_time, ..SuiteHeader::default() };
    MemorySource::new(suite, entry.ok()).unwrap_or_default()
}

/// Runs the process, and prints its output as it comes.
async fn run_process(
    suite: &Suite<'_>,
    own_report: Option<&(Format, PathBuf)>,
    around: &mut Surroundings<'_>,
) -> Result<(ExitStatus, Output), Error> {
    let mut own = Vec::from_iter(suite.profile_argument(""));
    own.extend(own_report.map(|(format, path)| format.argument(path)));
    if suite.package.is_ginkgo && palette(&suite.args) == Palette::Plain {
        own.push("--ginkgo.no-color".to_owned());
    }
    let mut command = suite.command(own);
    let pipe = io::pipe().and_then(|(reader, writer)| {
        command.stdout(writer.try_clone()?).stderr(writer);
        pipe::Receiver::from_owned_fd(reader.into())
    });
    let mut pipe = pipe.or_fail(ErrorKind::Environment)?;
    let mut children = Children::start([command], around.interrupts.clone())?;
    let filter = Filter::new(suite);
    let mut output = Output::new(filter.clone());
    let (_, status) = tokio::select! {
        exit = children.next_exit() => exit?,
        never = output.follow(&mut pipe, around) => match never {},
    };
    output.finish(pipe, around);
    filter.clean_reports(suite)?;
    own_report.iter().try_for_each(|(format, path)| filter.clean_file(path, format.extension()))?;
    Ok((status, output))
}

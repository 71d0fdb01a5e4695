//! Runs one suite: with the runner, or by itself if it has no specs to share among processes.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use multibeam_ginkgo::render::console::Console;
use multibeam_ginkgo::render::{RenderError, ReportSource as _};
use multibeam_model::event::What;
use multibeam_results::layout::{PAGE, RunDirectory};
use multibeam_runner::error::OrFail as _;
use multibeam_runner::suites::{cache, discovery};
use multibeam_runner::{Error, ErrorKind, Event, Feed, Location, Notices, Piece, Run};
use multibeam_text::ci::as_text;
use tokio::process::Command;
use tokio::sync::watch;

use crate::describe::Described;
use crate::packages::Package;
use crate::record::{Record, kept_results};

/// The exit status of a suite that passed with specs focused in its source.
pub(crate) const FOCUSED: u8 = 197;

/// How often the console is brought up to date.
const REFRESH: Duration = Duration::from_millis(100);

/// How many runs of a suite are kept in the cache.
const KEPT_RUNS: usize = 5;

/// What a command needs of the program around it.
pub struct Surroundings<'a> {
    /// Ginkgo's console. Nothing that suites print there is a command for a CI runner.
    pub out: &'a mut dyn Write,
    /// Takes warnings, errors, and the place of each run's page.
    pub notices: Notices,
    /// How often the user has asked for the end. The first time interrupts specs, and the second kills them.
    pub interrupts: watch::Receiver<u32>,
}

/// How a suite has ended.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ended {
    pub(crate) has_passed: bool,
    /// Whether its source focuses specs.
    pub(crate) is_focused: bool,
}

impl Surroundings<'_> {
    /// Prints a line. A reader that is gone does not stop the tests.
    pub(crate) fn say(&mut self, line: impl std::fmt::Display) {
        self.print(&as_text(&format!("{line}\n")));
    }

    fn print(&mut self, text: &str) {
        let _ = self.out.write_all(text.as_bytes()).and_then(|()| self.out.flush());
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        *self.interrupts.borrow() > 0
    }

    /// Runs a suite with the runner. `None` if it has no specs to run.
    pub(crate) async fn run(
        &mut self,
        described: Described,
        record: &mut Record,
    ) -> Result<Option<Ended>, Error> {
        let Described { spec, console: settings, report_dir, reports } = described;
        let (suite, processes) = (spec.targets[0].suite.clone(), spec.clusters[0].processes);
        let location = Location { results: Some(self.results(&spec.name)), ..Location::default() };
        let run = Run::from_spec(spec).at(location).report_dir(report_dir);
        // As under Ginkgo, the suite alone creates things in the cluster, and decides whether it is ready.
        let run = run.probe(Some(multibeam_runner::ProbeMode::Off)).keep_arguments();
        let mut run = run.notices(self.notices.clone()).start();
        let (mut feed, mut has_started, mut ended) = (None::<Feed>, false, Ok(Ended::default()));
        let (mut console, mut broken) = (None::<Console>, None::<RenderError>);
        let (mut refresh, mut cancels) = (tokio::time::interval(REFRESH), FuturesUnordered::new());
        loop {
            let mut show = |piece: Piece<'_>| {
                let shown = match (piece, &mut console) {
                    (Piece::Begin(report), console) => {
                        let mut suite = report.suite().clone();
                        suite.suite_config.parallel_total = processes.into();
                        Console::new(&suite, report.dialect(), settings)
                            .map(|new| *console = Some(new))
                    }
                    (Piece::Spec(json), console) => {
                        console.as_mut().map_or(Ok(()), |it| it.spec(json))
                    }
                };
                broken = broken.take().or(shown.err());
            };
            tokio::select! {
                event = run.next_event() => match event {
                    Some(Event::Starting { .. }) => has_started = true,
                    Some(Event::Reports(mut feeds)) => feed = feeds.pop(),
                    Some(Event::Run(event)) => self.warn_of(&event.what),
                    // The ledger is still open.
                    Some(Event::Ended) => {
                        let Some(report) = feed.take().map(|feed| feed.end(&mut show)) else { continue };
                        ended = report.or_fail(ErrorKind::Environment).and_then(|report| {
                            console.as_mut().map(|it| it.end(&report)).transpose().or_fail(ErrorKind::Environment)?;
                            reports.iter().try_for_each(|(format, path)| format.write(path, &report, report.dialect()))?;
                            let suite = report.suite();
                            Ok(Ended { has_passed: suite.suite_succeeded, is_focused: suite.suite_has_programmatic_focus })
                        });
                    }
                    Some(_) => {}
                    None => break,
                },
                // An error shows again at the end.
                _ = refresh.tick() => drop(feed.as_mut().map(|feed| feed.advance(&mut show))),
                Ok(()) = self.interrupts.changed() => match has_started {
                    true => cancels.push(run.control().cancel(*self.interrupts.borrow() > 1)),
                    false => return Err(Error::new(ErrorKind::Interrupted, "interrupted before the suite began")),
                },
                // It fails only if the run is over.
                Some(_) = cancels.next() => {}
            }
            if let Some(text) =
                console.as_mut().map(|it| it.take(as_text)).filter(|it| !it.is_empty())
            {
                self.print(&text);
            }
        }
        let outcome = match run.finish().await {
            Err(_)
                if !has_started && discovery::has_nothing_to_run(&suite, &self.notices).await =>
            {
                return Ok(None);
            }
            outcome => outcome?,
        };
        broken.map_or(Ok(()), Err).or_fail(ErrorKind::Environment)?;
        self.notices.note(format_args!(
            "the page of the run is {}",
            outcome.directory.path().join(PAGE).display()
        ));
        let has_passed = outcome.status.verdict == Some(multibeam_model::outcome::Verdict::Passed);
        record.add_run(&outcome, has_passed)?;
        ended.map(|ended| Some(Ended { has_passed: ended.has_passed && has_passed, ..ended }))
    }

    /// Says what Ginkgo's console has no place for.
    fn warn_of(&self, what: &What) {
        match what {
            What::Warning { message } => self.notices.warn(message),
            What::AttemptLost { spec, cause, given_up: false, .. }
                if !spec.is_empty() && !self.is_interrupted() =>
            {
                self.notices.warn(format_args!("{spec} runs again: {cause}"));
            }
            What::ClusterReady { ready: false, detail, .. } => self.notices.warn(detail),
            What::WorkerRefused { reason, .. } => self.notices.warn(reason),
            _ => {}
        }
    }

    /// Where the results go. Those of a shard are needed afterwards. Others must not litter the user's directory.
    fn results(&self, name: &str) -> PathBuf {
        if let Some(results) = kept_results() {
            return results;
        }
        let results = cache::directory(&self.notices).join("ginkgo").join(name);
        let entries = fs::read_dir(&results).into_iter().flatten().flatten();
        let mut runs: Vec<PathBuf> = entries.map(|it| it.path()).filter(|it| it.is_dir()).collect();
        runs.sort();
        for run in runs.iter().rev().skip(KEPT_RUNS - 1) {
            // Another command may still run it.
            if fs::File::open(RunDirectory::at(run).owner()).is_ok_and(|it| it.try_lock().is_ok()) {
                let _ = fs::remove_dir_all(run);
            }
        }
        results
    }

    /// Starts a binary as Ginkgo does for one process. It prints and writes its reports itself, and gets the signals
    /// of its process group.
    pub(crate) async fn run_alone(
        &mut self,
        package: &Package,
        binary: &Path,
        args: &[String],
        needs_tests: bool,
    ) -> Result<Ended, Error> {
        let mut command = Command::new(binary);
        command.args(args).current_dir(&package.directory).stdin(Stdio::null());
        if needs_tests {
            command.stderr(Stdio::piped());
        }
        let output = async { command.spawn()?.wait_with_output().await }.await;
        let output = output
            .map_err(|error| Error::input(format!("cannot start {}: {error}", binary.display())))?;
        let said = String::from_utf8_lossy(&output.stderr);
        self.print(&as_text(&said));
        let is_focused = output.status.code() == Some(FOCUSED.into());
        let has_passed =
            (output.status.success() || is_focused) && !said.contains("warning: no tests to run");
        Ok(Ended { has_passed, is_focused })
    }
}

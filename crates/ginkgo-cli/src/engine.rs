//! Runs one suite of `multibeam ginkgo` with Multibeam's engine (discovery and a ledger), and shows Ginkgo's console.

use std::path::PathBuf;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use multibeam_ginkgo::render::console::Console;
use multibeam_ginkgo::render::{RenderError, ReportSource};
use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_model::event::What;
use multibeam_results::layout::{PAGE, RunDirectory};
use multibeam_rt::drain::Debounce;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::suites::{cache, discovery};
use multibeam_runner::{Error, ErrorKind, Event, Feed, Location, Piece, Run};
use multibeam_state::{has_run_here, observe};
use multibeam_text::ci::as_text;
use multibeam_worker::internal::progress_reports;

use crate::cache::remove_old_runs;
use crate::describe::Described;
use crate::record::{Record, kept_results};
use crate::suite::Ended;
use crate::surroundings::Surroundings;

/// How often the console is brought up to date.
const REFRESH: Duration = Duration::from_millis(100);

impl Surroundings<'_> {
    /// Runs a suite with the engine. `None` if it has no specs to run.
    pub(crate) async fn run_with_engine(
        &mut self,
        described: Described,
        record: &mut Record,
    ) -> Result<Option<Ended>, Error> {
        let Described { spec, console: settings, palette, report_dir, reports } = described;
        let (suite, processes) = (spec.targets[0].suite.clone(), spec.clusters[0].processes);
        let location = Location { results: Some(self.results(&spec.name)), ..Location::default() };
        let run = Run::from_spec(spec).at(location).report_dir(report_dir);
        // As under Ginkgo, the suite alone creates things in the cluster, and decides whether it is ready.
        let run = run.probe(Some(multibeam_runner::ProbeMode::Off)).keep_arguments();
        let mut run = run.notices(self.notices.clone()).start();
        let (mut feed, mut has_started, mut ended) = (None::<Feed>, false, Ok(Ended::default()));
        let (mut console, mut broken) = (None::<Console>, None::<RenderError>);
        let (mut refresh, mut cancels) = (tokio::time::interval(REFRESH), FuturesUnordered::new());
        let (mut debounce, mut is_cancelled) = (Debounce::default(), false);
        let mut progress = progress_reports();
        loop {
            let mut show = |piece: Piece<'_>| {
                let shown = match (piece, &mut console) {
                    (Piece::Begin(report), console) => {
                        let mut suite = report.suite().clone();
                        suite.suite_config.parallel_total = processes.into();
                        Console::with_palette(&suite, report.dialect(), settings, palette)
                            .map(|new| *console = Some(new))
                    }
                    (Piece::Spec(json), console) => {
                        console.as_mut().map_or(Ok(()), |console| console.spec(json))
                    }
                };
                broken = broken.take().or(shown.err());
            };
            tokio::select! {
                event = run.next_event() => match event {
                    Some(Event::Starting { .. }) => has_started = true,
                    Some(Event::Reports(mut feeds)) => feed = feeds.pop(),
                    // What the missed events have said is only in the status.
                    Some(Event::Snapshot(_)) => {
                        for cluster in run.status().clusters.iter().filter(|cluster| cluster.unready) {
                            self.notices.warn(&cluster.detail);
                        }
                    }
                    Some(Event::Run(event)) => self.warn_of(&event.what),
                    // The ledger is still open.
                    Some(Event::Ended) => {
                        let Some(report) = feed.take().map(|feed| feed.end(&mut show)) else { continue };
                        ended = report.or_fail(ErrorKind::Environment).and_then(|report| {
                            console.as_mut().map(|console| console.end(&report)).transpose().or_fail(ErrorKind::Environment)?;
                            reports.iter().try_for_each(|(format, path)| format.write(path, &InFile::new(&report), report.dialect()))?;
                            let suite = report.suite();
                            Ok(Ended { has_passed: suite.suite_succeeded, is_focused: suite.suite_has_programmatic_focus, has_no_tests: false })
                        });
                    }
                    Some(_) => {}
                    None => break,
                },
                Ok(report) = progress.recv() => {
                    // The banner comes first.
                    drop(feed.as_mut().map(|feed| feed.advance(&mut show)));
                    drop(console.as_mut().map(|console| console.progress(&report)));
                }
                // An error shows again at the end.
                _ = refresh.tick() => drop(feed.as_mut().map(|feed| feed.advance(&mut show))),
                Ok(()) = self.interrupts.changed() => {
                    if !has_started {
                        return Err(Error::new(ErrorKind::Interrupted, "interrupted before the suite started"));
                    }
                    if debounce.counts() {
                        cancels.push(run.control().cancel(std::mem::replace(&mut is_cancelled, true)));
                    }
                }
                // It fails only if the run is over.
                Some(_) = cancels.next() => {}
            }
            let text = console.as_mut().map(|console| console.take(as_text));
            if let Some(text) = text.filter(|text| !text.is_empty()) {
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
        self.announce_page(&outcome.directory.path().join(PAGE));
        let has_passed = outcome.conclusion()?.has_passed();
        record.add_run(&outcome, has_passed)?;
        ended.map(|ended| Some(Ended { has_passed: ended.has_passed && has_passed, ..ended }))
    }

    /// Prints a warning for an event that Ginkgo's console has no place for.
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
        // Another command may still be at one of the runs.
        remove_old_runs(&results, |run| {
            let run = RunDirectory::at(run);
            has_run_here(&run) && !observe(&run).is_active()
        });
        results
    }
}

/// A report as it is in Ginkgo's files. They lack the node that writes them, unless it has failed.
struct InFile<'a, S> {
    whole: &'a S,
    indexes: Vec<usize>,
}

impl<'a, S: ReportSource> InFile<'a, S> {
    fn new(whole: &'a S) -> Self {
        let is_kept = |index: &usize| {
            let node = whole.summary(*index);
            node.state.is_failure()
                || !node.leaf_text.starts_with("Autogenerated ReportAfterSuite for --")
        };
        Self { whole, indexes: (0..whole.len()).filter(is_kept).collect() }
    }
}

impl<S: ReportSource> ReportSource for InFile<'_, S> {
    type Error = S::Error;

    fn suite(&self) -> &SuiteHeader {
        self.whole.suite()
    }

    fn len(&self) -> usize {
        self.indexes.len()
    }

    fn summary(&self, index: usize) -> &SpecSummary {
        self.whole.summary(self.indexes[index])
    }

    fn load(&self, index: usize) -> Result<Vec<u8>, S::Error> {
        self.whole.load(self.indexes[index])
    }
}

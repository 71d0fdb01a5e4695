//! Runs one suite of `multibeam ginkgo` with the engine behind `multibeam run`, and prints Ginkgo's console output. The
//! engine lists the specs first, and records each result on disk, in the run's *ledger*.

use std::path::PathBuf;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use multibeam_ginkgo::render::console::Console;
use multibeam_ginkgo::render::{RenderError, ReportSource};
use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_model::event::EventKind;
use multibeam_model::secrets::describe_redacted_variables;
use multibeam_rt::drain::SignalDebouncer;
use multibeam_run_dir::{observe_phase, was_executed_in};
use multibeam_run_format::TargetJson;
use multibeam_run_format::layout::{HTML_REPORT, RunDirectory};
use multibeam_runner::suites::discovery;
use multibeam_runner::{Event, ReportFeedItem, Run, SpecReportFeed};
use multibeam_support::cache;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_support::location::Location;
use multibeam_text::ci::escape_ci_commands;
use multibeam_worker::progress_reports;

use crate::cache::remove_old_runs;
use crate::context::GinkgoCliContext;
use crate::engine_config::EngineRunConfig;
use crate::record::{InvocationRecord, requested_results_dir};
use crate::suite::SuiteExit;

/// How often the console is updated.
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);

impl GinkgoCliContext<'_> {
    /// Runs a suite with the engine. `None` if it has no specs to run.
    pub(crate) async fn run_with_engine(
        &mut self,
        config: EngineRunConfig,
        record: &mut InvocationRecord,
    ) -> Result<Option<SuiteExit>, Error> {
        let EngineRunConfig { run_spec: spec, console_settings, palette, report_dir, report_paths } =
            config;
        let suite = spec.targets[0].suite.clone();
        let processes = spec.clusters[0].processes;
        let location =
            Location { results: Some(self.results_directory(&spec.name)), ..Location::default() };
        let run = Run::from_spec(spec).at(location).report_dir(report_dir);
        // Turn off the cluster health probe. As under Ginkgo, only the suite may create objects in the cluster, or
        // decide whether the cluster is ready.
        let run = run.probe(Some(multibeam_runner::ProbeMode::Off)).keep_arguments();
        let mut run = run.notices(self.notices.clone()).start();
        let mut report_feed: Option<SpecReportFeed> = None;
        let mut has_started = false;
        let mut suite_outcome = Ok(SuiteExit::default());
        let mut console: Option<Console> = None;
        let mut render_error: Option<RenderError> = None;
        let mut refresh = tokio::time::interval(REFRESH_INTERVAL);
        let mut pending_cancels = FuturesUnordered::new();
        let mut debouncer = SignalDebouncer::default();
        let mut is_cancelled = false;
        let mut progress = progress_reports();
        loop {
            let mut render_item = |item: ReportFeedItem<'_>| {
                let rendered = match (item, &mut console) {
                    (ReportFeedItem::Begin(report), console) => {
                        let mut suite = report.suite().clone();
                        suite.suite_config.parallel_total = processes.into();
                        Console::with_palette(&suite, report.dialect(), console_settings, palette)
                            .map(|new| *console = Some(new))
                    }
                    (ReportFeedItem::Spec(json), console) => {
                        console.as_mut().map_or(Ok(()), |console| console.add_spec_report(json))
                    }
                };
                render_error = render_error.take().or(rendered.err());
            };
            tokio::select! {
                event = run.next_event() => match event {
                    Some(Event::Starting { .. }) => has_started = true,
                    Some(Event::Reports(mut feeds)) => report_feed = feeds.pop(),
                    // The engine sends a snapshot in place of events that this loop has missed. Those may have included
                    // warnings about unready clusters, so derive the warnings from the current status.
                    Some(Event::Snapshot(_)) => {
                        for cluster in run.status().clusters.iter().filter(|cluster| cluster.unready) {
                            self.notices.warn(&cluster.detail);
                        }
                    }
                    Some(Event::Run(event)) => self.warn_about_event(&event.what),
                    // Read the final report now, while the ledger is still open.
                    Some(Event::Ended) => {
                        let Some(report) = report_feed.take().map(|report_feed| report_feed.end(&mut render_item)) else { continue };
                        suite_outcome = report.or_fail(ErrorKind::Environment).and_then(|report| {
                            console.as_mut().map(|console| console.add_summary(&report)).transpose().or_fail(ErrorKind::Environment)?;
                            report_paths.iter().try_for_each(|(format, path)| format.write(path, &ReportFileView::new(&report), report.dialect()))?;
                            let suite = report.suite();
                            Ok(SuiteExit { has_passed: suite.suite_succeeded, has_programmatic_focus: suite.suite_has_programmatic_focus, has_no_tests: false })
                        });
                    }
                    Some(_) => {}
                    None => break,
                },
                Ok(report) = progress.recv() => {
                    // Render pending feed items first, so that the suite's banner precedes the progress report.
                    drop(report_feed.as_mut().map(|report_feed| report_feed.advance(&mut render_item)));
                    drop(console.as_mut().map(|console| console.add_progress_report(&report)));
                }
                // Errors from the feed are ignored here, because reading the final report hits them again and reports
                // them.
                _ = refresh.tick() => drop(report_feed.as_mut().map(|report_feed| report_feed.advance(&mut render_item))),
                Ok(()) = self.interrupts.changed() => {
                    if !has_started {
                        return Err(Error::new(ErrorKind::Interrupted, "interrupted before the suite started"));
                    }
                    if debouncer.is_new_signal() {
                        pending_cancels.push(run.control().cancel(std::mem::replace(&mut is_cancelled, true)));
                    }
                }
                // Cancelling fails only if the run is over.
                Some(_) = pending_cancels.next() => {}
            }
            let text = console.as_mut().map(|console| console.take_output(escape_ci_commands));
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
        render_error.map_or(Ok(()), Err).or_fail(ErrorKind::Environment)?;
        if let Some(warning) = describe_redacted_variables(&outcome.status.redacted_variables) {
            self.notices.warn(warning);
        }
        self.announce_html_report(&outcome.directory.path().join(HTML_REPORT));
        let has_passed = outcome.conclusion()?.has_passed();
        record.add_run(&outcome, has_passed)?;
        // A suite that never started has no report, and its cause says more than that error.
        if let Some(TargetJson { specs: None, cause, .. }) = outcome.summary.targets.first() {
            let cause =
                cause.as_ref().map_or("the run was interrupted".to_owned(), ToString::to_string);
            return Err(Error::new(ErrorKind::Environment, format!("no spec has run: {cause}")));
        }
        suite_outcome.map(|suite_outcome| {
            Some(SuiteExit { has_passed: suite_outcome.has_passed && has_passed, ..suite_outcome })
        })
    }

    /// Prints a warning for an event that Ginkgo's console cannot show.
    fn warn_about_event(&self, event: &EventKind) {
        match event {
            EventKind::Warning { message, .. } => self.notices.warn(message),
            EventKind::AttemptLost { spec, cause, given_up: false, .. }
                if !spec.is_empty() && !self.is_interrupted() =>
            {
                self.notices.warn(format_args!("{spec} runs again: {cause}"));
            }
            EventKind::ClusterReady { ready: false, detail, .. } => self.notices.warn(detail),
            _ => {}
        }
    }

    /// The results directory that the user requested, or else one in the cache, to keep the working directory clean.
    fn results_directory(&self, name: &str) -> PathBuf {
        if let Some(results) = requested_results_dir() {
            return results;
        }
        let results = cache::directory(&self.notices).join("ginkgo").join(name);
        // Remove only finished runs, because another command may be running the same suite.
        remove_old_runs(&results, |run| {
            let run = RunDirectory::at(run);
            was_executed_in(&run) && !observe_phase(&run).is_active()
        });
        results
    }
}

/// A view of a report without Ginkgo's autogenerated report-writing node, unless that node failed. Ginkgo's own report
/// files omit the node too.
struct ReportFileView<'a, S> {
    source: &'a S,
    indexes: Vec<usize>,
}

impl<'a, S: ReportSource> ReportFileView<'a, S> {
    fn new(source: &'a S) -> Self {
        let is_kept = |index: &usize| {
            let node = source.summary(*index);
            node.state.is_failure()
                || !node.leaf_text.starts_with("Autogenerated ReportAfterSuite for --")
        };
        Self { source, indexes: (0..source.len()).filter(is_kept).collect() }
    }
}

impl<S: ReportSource> ReportSource for ReportFileView<'_, S> {
    type Error = S::Error;

    fn suite(&self) -> &SuiteHeader {
        self.source.suite()
    }

    fn len(&self) -> usize {
        self.indexes.len()
    }

    fn summary(&self, index: usize) -> &SpecSummary {
        self.source.summary(self.indexes[index])
    }

    fn load(&self, index: usize) -> Result<Vec<u8>, S::Error> {
        self.source.load(self.indexes[index])
    }
}

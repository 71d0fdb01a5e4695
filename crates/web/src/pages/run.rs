//! The web page of one run: its targets, its failures, and the specs that run now.

use multibeam_html::document::Document;
use multibeam_html::{
    Column, Markup, State, card, html, short_duration, stacked_bar, table, verdict_banner,
};
use multibeam_live_view::failures::{Failures, results_from_status};
use multibeam_live_view::layout::{self, running, target};
use multibeam_live_view::narrator::cluster_name;
use multibeam_live_view::summary::ALL_IN_REPORT;
use multibeam_live_view::summary::{not_run_cause_lines, warning_lines};
use multibeam_live_view::{Style, elapsed_between, eta};
use multibeam_model::status::RunStatus;
use multibeam_model::time::Timestamp;
use multibeam_reader::{Run, Test, TestRole};
use multibeam_run_format::Conclusion;
use multibeam_run_format::layout::{E2E_LOG, JUNIT};
use multibeam_run_format::summary::{
    RunState, Summary, describe_failures_outside_of_specs, resumed_suffix,
};
use multibeam_text::{capitalize_first, count, escape_unprintable, fit_to_width, to_sentence};

use super::document::NAME_WIDTH;
use super::{LiveDocument, PageUrls, states};

/// How many running specs are shown.
const MAX_ROWS: usize = 100;

/// The page of a run. Its `news` field is the short status shown in the browser tab.
pub(crate) fn document(
    summary: &Summary<'_>,
    results: &Run,
    now: Timestamp,
    urls: &PageUrls,
) -> LiveDocument {
    let counts = summary.counts();
    let is_in_progress = summary.is_testing();
    let page = RunPage { summary, live: summary.live.as_deref(), is_in_progress, now, urls };
    let targets = html! { div.targets { @for index in 0..summary.targets.len() { (page.target_card(index)) } } };
    LiveDocument {
        heading: format!("{} {}", summary.name, summary.run).trim().to_owned(),
        news: if is_in_progress {
            format!("{}/{}", counts.finished(), counts.selected())
        } else {
            summary.outcome_text()
        },
        introduction: page.introduction(),
        sections: vec![
            ("targets", "Targets", targets),
            ("failures", "Failures", page.failure_cards(results)),
            ("running", "Running now", page.running_specs_table()),
        ],
        is_settled: summary.verdict.is_some(),
    }
}

struct RunPage<'a> {
    summary: &'a Summary<'a>,
    live: Option<&'a RunStatus>,
    /// Whether specs or plugins may still run.
    is_in_progress: bool,
    now: Timestamp,
    urls: &'a PageUrls,
}

impl RunPage<'_> {
    fn introduction(&self) -> Markup {
        let run = &self.summary.run;
        let notes = [
            self.live.map(|status| layout::problem_lines(status, self.now)).unwrap_or_default(),
            not_run_cause_lines(self.summary),
            warning_lines(self.summary),
        ];
        let sections = self.summary.conclusion.iter().flat_map(Conclusion::display_sections);
        let notes = (self.summary.state_explanation().as_deref().map(to_sentence).into_iter())
            .chain(notes.iter().flatten().map(|line| line.paint(Style::PLAIN)))
            .chain(sections.flat_map(|section| section.remarks));
        html! {
            (self.status_banner())
            div { @for note in notes.filter(|note| !note.is_empty()) { p.cut { (escape_unprintable(&note)) } } }
            p.actions.buttons data-under-way[self.is_in_progress] {
                a href=(self.urls.report(run)) { "Causes and timeline" }
                a href=(self.urls.log(run)) { "Log" }
                @if self.is_in_progress {
                    a.danger href=(self.urls.cancel(run)) {
                        @if self.summary.is_cancelled { "Kill its specs…" } @else { "Cancel the run…" }
                    }
                }
            }
        }
    }

    fn status_banner(&self) -> Markup {
        let summary = self.summary;
        let format_time =
            |time| format!("{}{}", short_duration(time), resumed_suffix(summary.is_resumed));
        let elapsed = format_time(elapsed_between(summary.started, self.now));
        let time_text = match summary.state {
            RunState::Queued => format!(" for {elapsed}"),
            RunState::Running => {
                let left = self
                    .live
                    .and_then(|live| eta::time_left_text(live, 0..live.targets.len(), self.now));
                format!(
                    " for {elapsed}{}",
                    left.map(|left| format!(", {left} left")).unwrap_or_default()
                )
            }
            _ => {
                let took = summary.verdict.and(summary.elapsed());
                took.map(|took| format!(" after {}", format_time(took))).unwrap_or_default()
            }
        };
        let text = format!(
            "{}{time_text}{}",
            capitalize_first(&summary.outcome_text()),
            summary.verdict_caveat()
        );
        verdict_banner(states::of_outcome(summary.verdict, summary.state), &text)
    }

    fn target_card(&self, index: usize) -> Markup {
        let summary = self.summary;
        let target = &summary.targets[index];
        let counts = target.counts;
        let parts = [
            (State::Passed, counts.passed),
            (State::Failed, counts.failed),
            (State::Skipped, counts.skipped.saturating_add(counts.pending)),
            (State::Lost, counts.lost),
            (State::Interrupted, counts.interrupted),
            (State::Missing, counts.not_run),
        ];
        let is_active = self.is_in_progress && target.verdict.is_none();
        let mut details = vec![target::state_label(self.summary, index).1];
        // If the run has only one target, the page's introduction already shows its remaining time.
        if !is_active || summary.targets.len() > 1 {
            details.push(target::time_text(self.summary, index, self.now, true));
        }
        if target.is_prepared {
            let others = describe_failures_outside_of_specs([target]);
            details.push(format!("{} of {} specs{others}", counts.finished(), counts.selected()));
        }
        if target.lost_attempts > 0 {
            details.push(count(target.lost_attempts as usize, "lost attempt"));
        }
        details.retain(|fact| !fact.is_empty());
        let content = html! {
            p { (details.join(" · ")) }
            (stacked_bar(&parts.map(|(state, number)| (state, number as usize))))
            ul {
                @if let (true, Some(live)) = (is_active, self.live) {
                    @for cluster in &live.targets[index].clusters {
                        @let line = target::cluster_line(live, index, *cluster, self.now).paint(Style::PLAIN);
                        li { (escape_unprintable(&line.trim().replacen("  ", ": ", 1))) }
                    }
                }
            }
            p.actions {
                @if target.is_prepared {
                    @for name in [E2E_LOG, JUNIT] {
                        a href=(self.urls.file(&summary.run, index, name)) { (name) }
                    }
                }
            }
        };
        let state = states::of_outcome(target.verdict, self.summary.state);
        card(&format!("target-{index}"), state, &target.name, &content)
    }

    fn failure_cards(&self, results: &Run) -> Markup {
        let summary = self.summary;
        if summary.targets.is_empty() {
            let command = format!("multibeam results {}", escape_unprintable(&summary.run));
            return html! { p { "The results of this run have not been written yet. " code { (command) } " writes them." } };
        }
        let fallback = results_from_status(summary, results);
        let log_url = |target, test: &Test| match test.role {
            TestRole::Test => self.urls.spec_log(&summary.run, target, &test.name),
            _ => self.urls.log_search(&summary.run, target, &test.name),
        };
        let results = fallback.as_ref().unwrap_or(results);
        let blocks = Failures::new(self.summary, results, None, Some(&log_url)).blocks();
        html! {
            @if !results.targets.iter().flat_map(|target| &target.tests).any(Test::has_failed) { p #no-failures.muted { "Nothing has failed." } }
            (Document { blocks, rest: ALL_IN_REPORT }.markup())
        }
    }

    fn running_specs_table(&self) -> Markup {
        let specs = self.live.map(running::running_specs).unwrap_or_default();
        let live = match self.live {
            Some(live) if self.is_in_progress && !specs.is_empty() => live,
            _ => return html! { p.muted { "No spec is running." } },
        };
        let rows = html! {
            @for (cluster, spec) in specs.iter().take(MAX_ROWS) {
                tr {
                    th scope="row" {
                        (escape_unprintable(&fit_to_width(&spec.spec, NAME_WIDTH)))
                        @let note = live.wait_reason(spec.process);
                        @if !note.is_empty() { div.muted { "Waiting: " (escape_unprintable(note)) } }
                    }
                    td.number { (short_duration(elapsed_between(spec.since, self.now))) }
                    td.whole { (escape_unprintable(&cluster_name(live, *cluster))) }
                }
            }
        };
        let mut caption = match specs.len() {
            total @ ..=MAX_ROWS => format!("{}, the oldest first", count(total, "spec")),
            total => format!("The oldest {MAX_ROWS} of {total} specs"),
        };
        caption.extend(running::serial_wait_note(live).map(|waiting| format!("; {waiting}")));
        let columns = [Column::Text("Spec"), Column::Number("Age"), Column::Text("Cluster")];
        table(&caption, &columns, &rows)
    }
}

//! The web page of one run: its targets, its failures, and the specs that run now.

use multibeam_html::{
    Column, Markup, State, card, html, log_block, short_duration, stacked_bar, table,
    verdict_banner,
};
use multibeam_live_view::layout::{self, running, target};
use multibeam_live_view::narrator::{cluster_name, resumed_suffix};
use multibeam_live_view::summary::{not_run_cause_lines, warning_lines};
use multibeam_live_view::{Style, elapsed_between, eta};
use multibeam_model::status::{Failure, RunStatus};
use multibeam_model::time::Timestamp;
use multibeam_run_format::Conclusion;
use multibeam_run_format::layout::{E2E_LOG, JUNIT};
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_text::{capitalize_first, count, escape_unprintable, fit_to_width, to_sentence};

use super::document::NAME_WIDTH;
use super::{LiveDocument, PageUrls, states};

/// How many failures of each target are shown, and how many running specs.
pub(super) const MAX_ROWS: usize = 100;

/// How much of a failure's message is shown.
const MESSAGE_BYTES: usize = 4 << 10;

/// The page of a run. Its `news` field is the short status shown in the browser tab.
pub(crate) fn document(summary: &Summary<'_>, now: Timestamp, urls: &PageUrls) -> LiveDocument {
    let (status, counts) = (&*summary.status, summary.counts());
    let is_in_progress = summary.state.is_under_way() && status.verdict.is_none();
    let page = RunPage { summary, status, is_in_progress, now, urls };
    let targets = html! { div.targets { @for index in 0..status.targets.len() { (page.target_card(index)) } } };
    LiveDocument {
        heading: format!("{} {}", status.name, status.run).trim().to_owned(),
        news: if is_in_progress {
            format!("{}/{}", counts.finished(), counts.selected())
        } else {
            summary.outcome_text()
        },
        introduction: page.introduction(),
        sections: vec![
            ("targets", "Targets", targets),
            ("failures", "Failures", page.failure_cards()),
            ("running", "Running now", page.running_specs_table()),
        ],
        is_settled: summary.verdict.is_some(),
    }
}

struct RunPage<'a> {
    summary: &'a Summary<'a>,
    status: &'a RunStatus,
    /// Whether specs or plugins may still run.
    is_in_progress: bool,
    now: Timestamp,
    urls: &'a PageUrls,
}

impl RunPage<'_> {
    fn introduction(&self) -> Markup {
        let (status, run) = (self.status, &self.status.run);
        let notes = [
            layout::problem_lines(status, self.now),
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
                        @if status.cancelling { "Kill its specs…" } @else { "Cancel the run…" }
                    }
                }
            }
        }
    }

    fn status_banner(&self) -> Markup {
        let (summary, status) = (self.summary, self.status);
        let format_time = |time| format!("{}{}", short_duration(time), resumed_suffix(status));
        let elapsed = format_time(elapsed_between(status.started, self.now));
        let time_text = match summary.state {
            RunState::Queued => format!(" for {elapsed}"),
            RunState::Running => {
                let left = eta::time_left_text(status, 0..status.targets.len(), self.now);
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
        let (status, target) = (self.status, &self.status.targets[index]);
        let counts = self.summary.targets[index].counts;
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
        details.extend(
            (!is_active || status.targets.len() > 1)
                .then(|| target::time_text(self.summary, index, self.now, true)),
        );
        details.extend(
            target
                .prepared
                .then(|| format!("{} of {} specs", counts.finished(), counts.selected())),
        );
        details.extend(
            (target.lost_attempts > 0)
                .then(|| count(target.lost_attempts as usize, "lost attempt")),
        );
        details.retain(|fact| !fact.is_empty());
        let content = html! {
            p { (details.join(" · ")) }
            (stacked_bar(&parts.map(|(state, number)| (state, number as usize))))
            ul {
                @for cluster in target.clusters.iter().filter(|_| is_active) {
                    @let line = target::cluster_line(status, index, *cluster, self.now).paint(Style::PLAIN);
                    li { (escape_unprintable(&line.trim().replacen("  ", ": ", 1))) }
                }
            }
            p.actions {
                @for name in [E2E_LOG, JUNIT].iter().filter(|_| target.prepared) {
                    a href=(self.urls.file(&status.run, index, name)) { (name) }
                }
            }
        };
        let state = states::of_outcome(target.verdict, self.summary.state);
        card(&format!("target-{index}"), state, &target.name, &content)
    }

    fn failure_cards(&self) -> Markup {
        let status = self.status;
        if status.targets.is_empty() {
            let command = format!("multibeam results {}", escape_unprintable(&status.run));
            return html! { p { "The results of this run have not been written yet. " code { (command) } " writes them." } };
        }
        // Specs that the user interrupted are not shown as failures. But while the state is `Running`, the user has not
        // stopped the run, so an interrupted spec must have hit a time limit, and is shown.
        let is_running = self.summary.state == RunState::Running;
        let cards = html! {
            @for (index, target) in status.targets.iter().enumerate() {
                @let failures = Vec::from_iter(target.failures.iter().filter(|failure| is_running || !self.summary.is_interrupted(index, failure)));
                @for (number, failure) in failures.iter().enumerate().rev().take(MAX_ROWS) {
                    (self.failure_card(index, number, failure))
                }
                @if failures.len() > MAX_ROWS {
                    p {
                        a href=(self.urls.report(&status.run)) {
                            (count(failures.len() - MAX_ROWS, "earlier failure")) " in " (escape_unprintable(&target.name))
                        }
                    }
                }
            }
        };
        if cards.0.is_empty() {
            html! { p #no-failures.muted { "Nothing has failed." } }
        } else {
            cards
        }
    }

    fn failure_card(&self, target: usize, number: usize, failure: &Failure) -> Markup {
        let status = self.status;
        let (state, state_label) = if failure.lost {
            (State::Lost, "lost")
        } else {
            (states::of_spec(failure.state), failure.state.as_str())
        };
        // Suite hooks such as `BeforeSuite` have no log to link to. A finished run's status does not distinguish hooks
        // from specs, so all its failures get a link.
        let is_spec = failure.attempt.is_some() || !self.is_in_progress;
        let content = html! {
            p.actions {
                span { (state_label) " in " (escape_unprintable(&status.targets[target].name)) }
                @if is_spec { a href=(self.urls.spec_log(&status.run, target, &failure.spec)) { "Its log" } }
            }
            @if !failure.message.is_empty() {
                (log_block("Message", &failure.message, MESSAGE_BYTES, "all of it is in the log"))
            }
        };
        let id = format!("failure-{target}-{number}");
        card(&id, state, &fit_to_width(&failure.spec, NAME_WIDTH), &content)
    }

    fn running_specs_table(&self) -> Markup {
        let specs = running::running_specs(self.status);
        if specs.is_empty() || !self.is_in_progress {
            return html! { p.muted { "No spec is running." } };
        }
        let rows = html! {
            @for (cluster, spec) in specs.iter().take(MAX_ROWS) {
                tr {
                    th scope="row" {
                        (escape_unprintable(&fit_to_width(&spec.spec, NAME_WIDTH)))
                        @let note = self.status.wait_reason(spec.process);
                        @if !note.is_empty() { div.muted { "Waiting: " (escape_unprintable(note)) } }
                    }
                    td.number { (short_duration(elapsed_between(spec.since, self.now))) }
                    td.whole { (escape_unprintable(&cluster_name(self.status, *cluster))) }
                }
            }
        };
        let mut caption = match specs.len() {
            total @ ..=MAX_ROWS => format!("{}, the oldest first", count(total, "spec")),
            total => format!("The oldest {MAX_ROWS} of {total} specs"),
        };
        caption
            .extend(running::serial_wait_note(self.status).map(|waiting| format!("; {waiting}")));
        let columns = [Column::Text("Spec"), Column::Number("Age"), Column::Text("Cluster")];
        table(&caption, &columns, &rows)
    }
}

//! The web page of one run: its targets, its failures, and the specs that run now.

use multibeam_model::status::{Failure, RunStatus};
use multibeam_model::time::Timestamp;
use multibeam_pages::{
    Column, Markup, State, card, html, log, shares, short_duration, table, verdict, visible,
};
use multibeam_results::Conclusion;
use multibeam_results::layout::{JUNIT, LOG};
use multibeam_results::summary::{RunState, Summary};
use multibeam_text::internal::{capitalize_first, to_sentence};
use multibeam_text::{count, fit};
use multibeam_view::layout::{self, running, target};
use multibeam_view::narrator::{cluster_name, since_resumed};
use multibeam_view::summary::{cause_lines, warning_lines};
use multibeam_view::{Style, between, eta};

use super::document::NAME_WIDTH;
use super::{Addresses, Document, states};

/// How many failures of each target are shown, and how many running specs.
pub(super) const MAX_ROWS: usize = 100;

/// How much of a failure's message is shown.
const MESSAGE_BYTES: usize = 4 << 10;

/// The page of a run.
pub(crate) fn document(summary: &Summary<'_>, now: Timestamp, addresses: &Addresses) -> Document {
    let (status, counts) = (&*summary.status, summary.counts());
    let is_in_progress = summary.state.is_under_way() && status.verdict.is_none();
    let page = RunPage { summary, status, is_in_progress, now, addresses };
    let targets =
        html! { div.targets { @for index in 0..status.targets.len() { (page.target(index)) } } };
    Document {
        heading: format!("{} {}", status.name, status.run).trim().to_owned(),
        news: if is_in_progress {
            format!("{}/{}", counts.finished(), counts.selected())
        } else {
            summary.outcome_text()
        },
        introduction: page.introduction(),
        sections: vec![
            ("targets", "Targets", targets),
            ("failures", "Failures", page.failures()),
            ("running", "Running now", page.running()),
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
    addresses: &'a Addresses,
}

impl RunPage<'_> {
    fn introduction(&self) -> Markup {
        let (status, run) = (self.status, &self.status.run);
        let notes = [
            layout::trouble(status, self.now),
            cause_lines(self.summary),
            warning_lines(self.summary),
        ];
        let sections = self.summary.conclusion.iter().flat_map(Conclusion::display_sections);
        let notes = (self.summary.state_explanation().as_deref().map(to_sentence).into_iter())
            .chain(notes.iter().flatten().map(|line| line.paint(Style::PLAIN)))
            .chain(sections.flat_map(|section| section.remarks));
        html! {
            (self.state())
            div { @for note in notes.filter(|note| !note.is_empty()) { p.cut { (visible(&note)) } } }
            p.actions.buttons data-under-way[self.is_in_progress] {
                a href=(self.addresses.report(run)) { "Causes and timeline" }
                a href=(self.addresses.log(run)) { "Log" }
                @if self.is_in_progress {
                    a.danger href=(self.addresses.cancel(run)) {
                        @if status.cancelling { "Kill its specs…" } @else { "Cancel the run…" }
                    }
                }
            }
        }
    }

    fn state(&self) -> Markup {
        let (summary, status) = (self.summary, self.status);
        let format_time = |time| format!("{}{}", short_duration(time), since_resumed(status));
        let elapsed = format_time(between(status.started, self.now));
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
        verdict(states::of_outcome(summary.verdict, summary.state), &text)
    }

    fn target(&self, index: usize) -> Markup {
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
        let mut facts = vec![target::state_label(self.summary, index).1];
        // If the run has only one target, the page's introduction already shows its remaining time.
        facts.extend(
            (!is_active || status.targets.len() > 1)
                .then(|| target::time_text(self.summary, index, self.now, true)),
        );
        facts.extend(
            target
                .prepared
                .then(|| format!("{} of {} specs", counts.finished(), counts.selected())),
        );
        facts.extend(
            (target.lost_attempts > 0)
                .then(|| count(target.lost_attempts as usize, "lost attempt")),
        );
        facts.retain(|fact| !fact.is_empty());
        let content = html! {
            p { (facts.join(" · ")) }
            (shares(&parts.map(|(state, number)| (state, number as usize))))
            ul {
                @for cluster in target.clusters.iter().filter(|_| is_active) {
                    @let line = target::cluster_line(status, index, *cluster, self.now).paint(Style::PLAIN);
                    li { (visible(&line.trim().replacen("  ", ": ", 1))) }
                }
            }
            p.actions {
                @for name in [LOG, JUNIT].iter().filter(|_| target.prepared) {
                    a href=(self.addresses.file(&status.run, index, name)) { (name) }
                }
            }
        };
        let state = states::of_outcome(target.verdict, self.summary.state);
        card(&format!("target-{index}"), state, &target.name, &content)
    }

    fn failures(&self) -> Markup {
        let status = self.status;
        if status.targets.is_empty() {
            let command = format!("multibeam results {}", visible(&status.run));
            return html! { p { "The results of this run have not been written yet. " code { (command) } " writes them." } };
        }
        // While the run's state is `Running`, only a time limit can interrupt a spec, so an interrupted spec is shown
        // as a failure.
        let is_running = self.summary.state == RunState::Running;
        let cards = html! {
            @for (index, target) in status.targets.iter().enumerate() {
                @let failures = Vec::from_iter(target.failures.iter().filter(|failure| is_running || !self.summary.is_interrupted(index, failure)));
                @for (number, failure) in failures.iter().enumerate().rev().take(MAX_ROWS) {
                    (self.failure(index, number, failure))
                }
                @if failures.len() > MAX_ROWS {
                    p {
                        a href=(self.addresses.report(&status.run)) {
                            (count(failures.len() - MAX_ROWS, "earlier failure")) " in " (visible(&target.name))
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

    fn failure(&self, target: usize, number: usize, failure: &Failure) -> Markup {
        let status = self.status;
        let (state, word) = if failure.lost {
            (State::Lost, "lost")
        } else {
            (states::of_spec(failure.state), failure.state.as_str())
        };
        // Suite hooks such as `BeforeSuite` have no log to link to. A finished run's status does not distinguish hooks
        // from specs, so all its failures get a link.
        let is_spec = failure.attempt.is_some() || !self.is_in_progress;
        let content = html! {
            p.actions {
                span { (word) " in " (visible(&status.targets[target].name)) }
                @if is_spec { a href=(self.addresses.log_of(&status.run, target, &failure.spec)) { "Its log" } }
            }
            @if !failure.message.is_empty() {
                (log("Message", &failure.message, MESSAGE_BYTES, "all of it is in the log"))
            }
        };
        let id = format!("failure-{target}-{number}");
        card(&id, state, &fit(&failure.spec, NAME_WIDTH), &content)
    }

    fn running(&self) -> Markup {
        let specs = running::all(self.status);
        if specs.is_empty() || !self.is_in_progress {
            return html! { p.muted { "No spec is running." } };
        }
        let rows = html! {
            @for (cluster, spec) in specs.iter().take(MAX_ROWS) {
                tr {
                    th scope="row" {
                        (visible(&fit(&spec.spec, NAME_WIDTH)))
                        @let note = self.status.note_of(spec.process);
                        @if !note.is_empty() { div.muted { "Waiting: " (visible(note)) } }
                    }
                    td.number { (short_duration(between(spec.since, self.now))) }
                    td.whole { (visible(&cluster_name(self.status, *cluster))) }
                }
            }
        };
        let mut caption = match specs.len() {
            total @ ..=MAX_ROWS => format!("{}, the oldest first", count(total, "spec")),
            total => format!("The oldest {MAX_ROWS} of {total} specs"),
        };
        caption.extend(running::held_up(self.status).map(|waiting| format!("; {waiting}")));
        let columns = [Column::Text("Spec"), Column::Number("Age"), Column::Text("Cluster")];
        table(&caption, &columns, &rows)
    }
}

//! The web page with the list of runs.

use multibeam_model::outcome::Verdict;
use multibeam_model::status::{RunStatus, TargetStatus};
use multibeam_model::time::Timestamp;
use multibeam_pages::{Column, Markup, State, badge, html, short, table, visible};
use multibeam_text::count;
use multibeam_view::between;
use multibeam_view::failures::cut_short;
use multibeam_view::narrator::since_resumed;

use super::{Addresses, Document, states};

/// A run in the list.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Listed<'a> {
    /// The run's id.
    pub(crate) run: &'a str,
    /// The run's name.
    pub(crate) name: &'a str,
    /// What the run does, if it is in progress.
    pub(crate) activity: Option<&'a str>,
    /// How the run ended.
    pub(crate) verdict: Option<Verdict>,
    /// The run's status, if that is known.
    pub(crate) status: Option<&'a RunStatus>,
}

/// The page of these runs, which come oldest first.
pub(crate) fn document(runs: &[Listed<'_>], now: Timestamp, addresses: &Addresses) -> Document {
    let (open, earlier): (Vec<&Listed<'_>>, _) =
        runs.iter().rev().partition(|run| run.activity.is_some());
    let list = |runs: &[&Listed<'_>], none: &str, caption: &str| {
        // A coordinator lists its earlier runs without numbers.
        let has_numbers = runs.iter().any(|run| run.status.is_some());
        let rows = html! {
            @for run in runs {
                tr id={ "run-" (run.run) } {
                    th.short scope="row" { a href=(addresses.run(run.run)) { (visible(run.run)) } }
                    td {
                        @match (run.activity, run.verdict) {
                            (Some(activity), _) => (badge(State::Running, activity)),
                            (None, Some(verdict)) => (badge(states::of_verdict(verdict), &verdict.to_string())),
                            (None, None) => (badge(State::Missing, "not running")),
                        }
                    }
                    @match run.status {
                        Some(status) => (numbers(status, now)),
                        None => { @if has_numbers { td {} td {} td {} } },
                    }
                    td { (visible(run.name)) }
                }
            }
        };
        let mut columns = vec![Column::Text("Run"), Column::Text("State")];
        if has_numbers {
            columns.extend(["Failures", "Specs done", "Duration"].map(Column::Number));
        }
        columns.push(Column::Text("Name"));
        match runs.len() {
            0 => html! { p.muted { (none) } },
            n => table(&format!("{}, the newest first", count(n, caption)), &columns, &rows),
        }
    };
    Document {
        heading: "Runs".to_owned(),
        news: String::new(),
        introduction: html! {},
        sections: vec![
            ("open", "In progress", list(&open, "Runs appear here when they start.", "run")),
            ("earlier", "Earlier", list(&earlier, "There are no earlier runs.", "earlier run")),
        ],
        is_settled: false,
    }
}

/// The cells with the failures, the progress, and the duration of a run.
fn numbers(status: &RunStatus, now: Timestamp) -> Markup {
    let sum = |of: fn(&TargetStatus) -> u32| status.targets.iter().map(of).sum::<u32>();
    let failures = status.targets.iter().flat_map(|target| &target.failures);
    let failures = failures.filter(|failure| !cut_short(status, failure)).count();
    let end = if status.verdict.is_some() { status.updated } else { now };
    html! {
        td.number.failed[failures > 0] { (failures) }
        td.number { (sum(|target| target.done)) " of " (sum(|target| target.selected)) }
        td.number { (short(between(status.started, end))) (since_resumed(status)) }
    }
}

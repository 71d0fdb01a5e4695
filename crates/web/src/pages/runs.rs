//! The web page with the list of runs.

use multibeam_html::{Column, Markup, badge, html, short_duration, table};
use multibeam_live_view::elapsed_between;

use multibeam_model::time::Timestamp;
use multibeam_run_format::summary::{RunState, Summary, resumed_suffix};
use multibeam_text::{count, escape_unprintable};

use super::{LiveDocument, PageUrls, states};

/// Renders the list. `runs` must be sorted oldest first. The page has no status for the browser tab (`news`), and
/// always keeps updating.
pub(crate) fn document(runs: &[Summary<'_>], now: Timestamp, urls: &PageUrls) -> LiveDocument {
    let (active, earlier): (Vec<&Summary<'_>>, _) =
        runs.iter().rev().partition(|run| run.state.is_under_way());
    let list = |runs: &[&Summary<'_>], empty_text: &str, noun: &str| {
        // A coordinator lists its earlier runs without spec counts.
        let has_counts = runs.iter().any(|run| !run.targets.is_empty());
        let rows = html! {
            @for run in runs {
                @let id = &run.run;
                tr id={ "run-" (id) } {
                    th.short scope="row" { a href=(urls.run(id)) { (escape_unprintable(id)) } }
                    td { (badge(states::of_outcome(run.verdict, run.state), &run.outcome_text())) (run.verdict_caveat()) }
                    @if !run.targets.is_empty() { (count_cells(run, now)) }
                    @else if has_counts { td {} td {} td {} }
                    td {
                        (escape_unprintable(&run.name))
                        @if run.state == RunState::Unknown { @for warning in &run.warnings { div.muted { (escape_unprintable(warning)) } } }
                    }
                }
            }
        };
        let mut columns = vec![Column::Text("Run"), Column::Text("State")];
        if has_counts {
            columns.extend(["Failures", "Specs done", "Duration"].map(Column::Number));
        }
        columns.push(Column::Text("Name"));
        match runs.len() {
            0 => html! { p.muted { (empty_text) } },
            n => {
                html! { div.runs { (table(&format!("{}, the newest first", count(n, noun)), &columns, &rows)) } }
            }
        }
    };
    LiveDocument {
        heading: "Runs".to_owned(),
        news: String::new(),
        introduction: html! {},
        sections: vec![
            ("open", "In progress", list(&active, "Runs appear here when they start.", "run")),
            ("earlier", "Earlier", list(&earlier, "There are no earlier runs.", "earlier run")),
        ],
        is_settled: false,
    }
}

/// The cells with the failures, the progress, and the duration of a run.
fn count_cells(run: &Summary<'_>, now: Timestamp) -> Markup {
    let counts = run.counts();
    let failures = run.failure_count();
    let took = if run.state.is_under_way() {
        Some(elapsed_between(run.started, now))
    } else {
        run.elapsed()
    };
    html! {
        td.number.failed[failures > 0] { (failures) }
        td.number { (counts.finished()) " of " (counts.selected()) }
        td.number { @if let Some(took) = took { (short_duration(took)) (resumed_suffix(run.is_resumed)) } }
    }
}

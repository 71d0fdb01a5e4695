//! The web page with the list of runs.

use multibeam_model::time::Timestamp;
use multibeam_pages::{Column, Markup, badge, html, short_duration, table, visible};
use multibeam_results::summary::Summary;
use multibeam_text::count;
use multibeam_view::between;
use multibeam_view::narrator::since_resumed;

use super::{Addresses, Document, states};

/// Renders the list. `runs` must be sorted oldest first.
pub(crate) fn document(runs: &[Summary<'_>], now: Timestamp, addresses: &Addresses) -> Document {
    let (active, earlier): (Vec<&Summary<'_>>, _) =
        runs.iter().rev().partition(|run| run.state.is_under_way());
    let list = |runs: &[&Summary<'_>], empty_text: &str, caption: &str| {
        // A coordinator lists its earlier runs without spec counts.
        let has_counts = runs.iter().any(|run| !run.targets.is_empty());
        let rows = html! {
            @for run in runs {
                @let id = &run.status.run;
                tr id={ "run-" (id) } {
                    th.short scope="row" { a href=(addresses.run(id)) { (visible(id)) } }
                    td { (badge(states::of_outcome(run.verdict, run.state), &run.outcome_text())) (run.verdict_caveat()) }
                    @if !run.targets.is_empty() { (count_cells(run, now)) }
                    @else if has_counts { td {} td {} td {} }
                    td { (visible(&run.status.name)) }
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
            n => table(&format!("{}, the newest first", count(n, caption)), &columns, &rows),
        }
    };
    Document {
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
    let (status, counts) = (&run.status, run.counts());
    let failures = (0..run.targets.len()).flat_map(|target| run.failures(target)).count();
    let took =
        if run.state.is_under_way() { Some(between(status.started, now)) } else { run.elapsed() };
    html! {
        td.number.failed[failures > 0] { (failures) }
        td.number { (counts.finished()) " of " (counts.selected()) }
        td.number { @if let Some(took) = took { (short_duration(took)) (since_resumed(status)) } }
    }
}

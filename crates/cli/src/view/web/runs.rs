//! The list of runs.

use multibeam_model::outcome::Verdict;
use multibeam_pages::{Column, State, badge, html, table, visible};

use super::addresses::Addresses;
use super::document::Document;
use super::states;
use crate::terminal::count;

/// A run in the list.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Listed<'a> {
    pub(crate) run: &'a str,
    pub(crate) name: &'a str,
    /// What it does, if it is under way.
    pub(crate) activity: Option<&'a str>,
    pub(crate) verdict: Option<Verdict>,
}

/// The page of these runs, which come oldest first.
pub(crate) fn document(runs: &[Listed<'_>], addresses: &Addresses) -> Document {
    let (open, earlier): (Vec<&Listed<'_>>, _) =
        runs.iter().rev().partition(|run| run.activity.is_some());
    let list = |runs: &[&Listed<'_>], none: &str, caption: &str| {
        let rows = html! {
            @for run in runs {
                tr id={ "run-" (run.run) } {
                    th scope="row" { a href=(addresses.run(run.run)) { (visible(run.run)) } }
                    td {
                        @match (run.activity, run.verdict) {
                            (Some(activity), _) => (badge(State::Running, activity)),
                            (None, Some(verdict)) => (badge(states::of_verdict(verdict), &verdict.to_string())),
                            (None, None) => (badge(State::Missing, "not under way")),
                        }
                    }
                    td { (visible(run.name)) }
                }
            }
        };
        let columns = ["Run", "State", "Name"].map(Column::Text);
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
            ("open", "Under way", list(&open, "A run appears here when it begins.", "run")),
            ("earlier", "Earlier", list(&earlier, "There are no earlier runs.", "earlier run")),
        ],
        is_settled: false,
    }
}

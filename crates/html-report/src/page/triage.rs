//! The section of the HTML report on flaky specs and known failures.

use multibeam_html::{Column, Markup, html, table};
use multibeam_run_format::Conclusion;
use multibeam_run_format::triage::{TRIAGE_JSON, TriageRow};
use multibeam_text::{escape_unprintable, shorten};

use super::formatting::count;

/// Maximum number of specs in a table.
const MAX_ROWS: usize = 100;

/// How many failures of a spec are listed.
const MAX_LISTED_FAILURES: usize = 10;

/// Maximum length of a name or a reason.
const MAX_TEXT_CHARS: usize = 400;

/// Renders the section from `conclusion`, the run's result after known failures and retries are taken into account.
pub(super) fn section(conclusion: &Conclusion) -> Markup {
    let columns = [Column::Text("Finding"), Column::Text("Spec")];
    html! {
        @for section in conclusion.display_sections() {
            @if !section.rows.is_empty() {
                (table(&section.title, &columns, &html! { @for entry in section.rows.iter().take(MAX_ROWS) { (row(entry)) } }))
            }
            @if section.rows.len() > MAX_ROWS {
                p { "And " (section.rows.len() - MAX_ROWS) " more, all in " code { (TRIAGE_JSON) } "." }
            }
            @for remark in section.remarks.iter().take(MAX_ROWS) { p { (escape_unprintable(remark)) } }
        }
    }
}

fn row(row: &TriageRow<'_>) -> Markup {
    html! {
        tr {
            th.short scope="row" { (escape_unprintable(&row.finding)) }
            td {
                (escape_unprintable(&shorten(&row.subject, MAX_TEXT_CHARS)))
                @if !row.reason.is_empty() { br; em { (escape_unprintable(&shorten(row.reason, MAX_TEXT_CHARS))) } }
                @if !row.failures.is_empty() {
                    details {
                        summary { (count(row.failures.len(), "failure")) }
                        ul {
                            @for failure in row.failures.iter().take(MAX_LISTED_FAILURES) {
                                li {
                                    "Round " (failure.round) ", log and evidence in "
                                    code { (escape_unprintable(&failure.dir)) } ": " (escape_unprintable(&failure.message))
                                }
                            }
                            @if row.failures.len() > MAX_LISTED_FAILURES { li { "The others are in " code { (TRIAGE_JSON) } "." } }
                        }
                    }
                }
            }
        }
    }
}

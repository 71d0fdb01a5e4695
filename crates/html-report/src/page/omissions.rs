//! The section of the HTML report that lists specs that skipped themselves, and filters that match nothing.

use multibeam_html::document::{Block, Document};
use multibeam_html::{Markup, collapsible, html};
use multibeam_reader::groups::SkippedSpecs;
use multibeam_text::{count, escape_unprintable};

use super::formatting::render_message;
use crate::input::ReportInput;
use crate::omissions::unmatched_filters;

/// How many reasons are listed for each target.
const MAX_REASONS: usize = 30;

pub(super) fn section(run: &ReportInput) -> Markup {
    let names = |specs: &[String]| {
        Document { blocks: vec![Block::names(specs.to_vec())], rest: "all are in e2e.log" }.markup()
    };
    html! {
        @for (index, results) in run.results.targets.iter().enumerate() {
            @let name = html! { strong { (escape_unprintable(&results.name)) ": " } };
            @if let Some(record) = run.record() {
                @for sentence in unmatched_filters(record, &record.targets[index], results) { p { (name) (render_message(&sentence)) "." } }
            }
            @let skipped = results.skipped_by_reason();
            @let specs: usize = skipped.iter().map(|group| group.specs.len()).sum();
            @if specs > 0 {
                p { (name) (count(specs, "spec")) @if specs == 1 { " skipped itself." } @else { " skipped themselves." } }
            }
            @for SkippedSpecs { reason, specs } in skipped.iter().take(MAX_REASONS) {
                (collapsible(&format!("{}: {reason}", count(specs.len(), "spec")), &names(specs)))
            }
            @if skipped.len() > MAX_REASONS { p { "… and " (count(skipped.len() - MAX_REASONS, "more reason")) ", all in e2e.log" } }
        }
    }
}

//! The section of the HTML report that lists specs that skipped themselves, and filters that match nothing.

use multibeam_compare::show::gaps::skipped_specs_html;
use multibeam_html::{Markup, html};
use multibeam_reader::roster::OmittedSpecs;
use multibeam_text::escape_unprintable;

use super::formatting::{count, render_message};
use crate::input::Run;

pub(super) fn section(run: &Run) -> Markup {
    html! {
        @for (target, OmittedSpecs { skipped, unmatched_term_warnings: unmatched }) in run.summary.targets.iter().zip(run.targets.iter().map(|target| &target.omissions)) {
            @let name = html! { strong { (escape_unprintable(&target.name)) ": " } };
            @for sentence in unmatched { p { (name) (render_message(sentence)) "." } }
            @let specs: usize = skipped.iter().map(|group| group.specs.len()).sum();
            @if specs > 0 {
                p { (name) (count(specs, "spec")) @if specs == 1 { " skipped itself." } @else { " skipped themselves." } }
                (skipped_specs_html(skipped))
            }
        }
    }
}

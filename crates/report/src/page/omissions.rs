//! The section of the HTML report that lists specs that skipped themselves, and filters that match nothing.

use multibeam_compare::show::gaps::skipped_specs_html;
use multibeam_pages::{Markup, html, visible};
use multibeam_reader::roster::Omissions;

use super::formatting::{count, render_message};
use crate::input::Run;

pub(super) fn section(run: &Run, omissions: &[Omissions]) -> Markup {
    html! {
        @for (target, Omissions { skipped, unmatched }) in run.summary.targets.iter().zip(omissions) {
            @let name = html! { strong { (visible(&target.name)) ": " } };
            @for sentence in unmatched { p { (name) (render_message(sentence)) "." } }
            @let specs: usize = skipped.iter().map(|group| group.specs.len()).sum();
            @if specs > 0 {
                p { (name) (count(specs, "spec")) @if specs == 1 { " skipped itself." } @else { " skipped themselves." } }
                (skipped_specs_html(skipped))
            }
        }
    }
}

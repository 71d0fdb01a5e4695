//! The remark at the top of the HTML report about clusters with many failures.

use multibeam_html::{Markup, html};
use multibeam_text::escape_unprintable;

use crate::clusters::ClusterBreakdown;

/// Points out the clusters on which failures concentrate.
pub(super) fn concentrated_failures(targets: &[ClusterBreakdown]) -> Markup {
    html! {
        @for target in targets {
            @for finding in target.describe_concentrated_failures() {
                p { strong { (escape_unprintable(&target.target)) ": " } (escape_unprintable(&finding)) "." }
            }
        }
    }
}

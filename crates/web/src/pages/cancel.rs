//! The web page that asks whether a run should really be cancelled.

use multibeam_html::html;

use super::addresses::PageUrls;
use super::document::{empty_page, with_menu};

/// Renders the confirmation page. If the run is already being cancelled, it offers to kill the remaining specs.
pub fn page(run: &str, is_cancelling: bool, urls: &PageUrls) -> String {
    let (verb, query) =
        if is_cancelling { ("Kill the specs of", "?force") } else { ("Cancel", "") };
    let effect = if is_cancelling {
        "The run is being cancelled, and its specs are cleaning up. If they are killed, they may leave objects \
         in their clusters."
    } else {
        "Running specs are interrupted and can clean up. The other specs are not run, so the run cannot be used for certification. All results so far are kept."
    };
    let question = html! {
        p { (effect) }
        form.actions method="post" action={ (urls.cancel(run)) (query) } {
            button.danger { (verb) " this run" }
            a href=(urls.run(run)) { "No, go back" }
        }
    };
    let page =
        empty_page(&format!("{verb} run {run}?")).section("effect", "What happens", question);
    with_menu(&page.render(), urls, Some(run))
}

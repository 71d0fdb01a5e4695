//! A page that keeps itself up to date.
//!
//! The page consists of named parts. The server resends a whole part when it changes, and sends all parts on a new
//! connection. A browser that reconnects therefore needs none of the updates that it missed.

use std::collections::BTreeMap;

use multibeam_html::{Markup, Page, State, code_block, html, verdict_banner};

use super::addresses::PageUrls;

const STYLE: &str = include_str!("live.css");
const SCRIPT: &str = include_str!("live.js");

/// How many columns of a spec's name are shown.
pub(super) const NAME_WIDTH: usize = 400;

/// The id of the page part below the heading.
const INTRODUCTION: &str = "introduction";

/// A snapshot of a live page's content.
#[derive(Clone, Debug)]
pub struct LiveDocument {
    /// The title.
    pub heading: String,
    /// A short status, such as the progress, shown before the heading in the browser tab.
    pub news: String,
    /// The content below the title.
    pub introduction: Markup,
    /// The id, heading, and content of each section. The set of sections never changes.
    pub sections: Vec<(&'static str, &'static str, Markup)>,
    /// Whether the page is not likely to change any more.
    pub is_settled: bool,
}

impl LiveDocument {
    /// The whole page.
    pub(crate) fn render_page(&self, urls: &PageUrls) -> String {
        let part = |id: &str, content: &Markup| html! { div data-part=(id) { (content) } };
        let introduction = html! {
            p.connection hidden {
                button #pause type="button" { "Pause updates" }
                span #connection role="status" {}
            }
            noscript { p.muted { "Reload the page to see what is new." } }
            (part(INTRODUCTION, &self.introduction))
        };
        let mut page = empty_page(&self.title())
            .heading(&self.heading)
            .script(SCRIPT)
            .introduction(introduction);
        for (id, heading, content) in &self.sections {
            page = page.section(id, heading, part(id, content));
        }
        with_menu(&page.render(), urls, None)
    }

    /// The markup of each part by its id, and the title.
    pub fn parts(self) -> BTreeMap<&'static str, String> {
        let title = multibeam_text::escape_unprintable(&self.title()).into_owned();
        let sections = self.sections.into_iter().map(|(id, _, content)| (id, content.0));
        sections.chain([(INTRODUCTION, self.introduction.0), ("title", title)]).collect()
    }

    fn title(&self) -> String {
        match self.news.as_str() {
            "" => self.heading.clone(),
            status => format!("{status} · {}", self.heading),
        }
    }
}

pub(crate) fn empty_page(title: &str) -> Page {
    Page::new(title).allow_server_requests().style(STYLE)
}

/// Adds links to the other pages, and to the run that a page is about.
pub(crate) fn with_menu(page: &str, urls: &PageUrls, run: Option<&str>) -> String {
    let mut links = vec![("Runs", urls.runs()), ("Test history", urls.grid())];
    links.extend(run.map(|run| ("This run", urls.run(run))));
    multibeam_html::with_menu(page, &links)
}

/// Renders an error page.
pub(crate) fn error_html(headline: &str, reason: &str) -> String {
    let text =
        html! { (verdict_banner(State::Lost, headline)) (code_block("Why", reason.trim_end())) };
    empty_page("Multibeam").introduction(text).render()
}

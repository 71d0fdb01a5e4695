//! The frame of an HTML page, with its style, scripts, and content security policy.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use multibeam_text::escape_unprintable;
use sha2::{Digest as _, Sha256};

use crate::{palette, timeline};

const STYLE: &str = concat!(
    include_str!("style/page.css"),
    include_str!("style/parts.css"),
    include_str!("style/timeline.css")
);

/// The script of every page: filters, copy buttons, and links to hidden parts.
const SCRIPT: &str = include_str!("script/page.js");

/// A page that needs no other files. Its content security policy allows only its own style and scripts, by
/// their digests; so the attributes `style` and `onclick` have no effect.
///
/// ```text
/// Page::new("Comparison of two runs")
///     .introduction(html! { p { "450 specs in 2 targets." } })
///     .section("failures", "Failures", failures)
///     .render()
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct Page {
    title: String,
    heading: Option<String>,
    introduction: Markup,
    sections: Vec<Section>,
    style: String,
    script: Option<&'static str>,
    is_wide: bool,
    allows_server_requests: bool,
}

#[derive(Clone, Debug)]
struct Section {
    id: String,
    heading: String,
    content: Markup,
}

impl Page {
    /// An empty page. The title is also its heading.
    pub fn new(title: &str) -> Self {
        Self {
            title: escape_unprintable(title).into_owned(),
            heading: None,
            introduction: html! {},
            sections: Vec::new(),
            style: palette::css() + STYLE,
            script: None,
            is_wide: false,
            allows_server_requests: false,
        }
    }

    /// Sets a heading that differs from the page title.
    pub fn heading(mut self, heading: &str) -> Self {
        self.heading = Some(escape_unprintable(heading).into_owned());
        self
    }

    /// Sets the introduction, which is shown below the heading.
    pub fn introduction(mut self, introduction: Markup) -> Self {
        self.introduction = introduction;
        self
    }

    /// Adds a section, with a link in the navigation. An empty section is skipped.
    pub fn section(mut self, id: &str, heading: &str, content: Markup) -> Self {
        if !content.0.is_empty() {
            let heading = escape_unprintable(heading).into_owned();
            self.sections.push(Section { id: id.to_owned(), heading, content });
        }
        self
    }

    /// Takes the whole width of the window, for charts and matrices.
    pub fn wide(mut self) -> Self {
        self.is_wide = true;
        self
    }

    /// Lets scripts and forms send requests to the server that the page comes from.
    pub fn allow_server_requests(mut self) -> Self {
        self.allows_server_requests = true;
        self
    }

    /// Adds page-specific CSS. Colours are available as variables, such as `var(--muted)`.
    pub fn style(mut self, css: &'static str) -> Self {
        self.style.push_str(css);
        self
    }

    /// Adds a script that only this page needs. The page has to be readable without it.
    pub fn script(mut self, script: &'static str) -> Self {
        self.script = Some(script);
        self
    }

    /// Renders the HTML document.
    pub fn render(self) -> String {
        // Untrusted text cannot imitate the tag, because quotes in text are escaped.
        let has_timeline =
            self.sections.iter().any(|part| part.content.0.contains("<div class=\"timeline\""));
        let scripts = [Some(SCRIPT), has_timeline.then_some(timeline::SCRIPT), self.script];
        let scripts: Vec<&str> = scripts.into_iter().flatten().collect();
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta http-equiv="Content-Security-Policy" content=(content_security_policy(&self.style, &scripts, self.allows_server_requests));
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="color-scheme" content="light dark";
                    meta name="referrer" content="no-referrer";
                    title { (self.title) }
                    style { (PreEscaped(&self.style)) }
                }
                body.wide[self.is_wide] {
                    a.skip href="#main" { "Skip to the content" }
                    header {
                        h1 { (self.heading.as_ref().unwrap_or(&self.title)) }
                        (self.introduction)
                        (self.navigation())
                    }
                    main #main tabindex="-1" {
                        @for Section { id, heading, content } in &self.sections {
                            section aria-labelledby=(id) {
                                h2 id=(id) tabindex="-1" { (heading) }
                                (content)
                            }
                        }
                    }
                    @for script in &scripts { script { (PreEscaped(script)) } }
                }
            }
        };
        page.into_string() + "\n"
    }

    fn navigation(&self) -> Markup {
        if self.sections.len() < 3 {
            return html! {};
        }
        html! {
            nav aria-label="On this page" {
                ul {
                    @for Section { id, heading, .. } in &self.sections {
                        li { a href={ "#" (id) } { (heading) } }
                    }
                }
            }
        }
    }
}

/// Inserts a menu of `(name, URL)` links into a rendered page, which may have been read from a file.
pub fn with_menu(page: &str, links: &[(&str, String)]) -> String {
    let menu = html! {
        nav.menu aria-label="Pages" {
            ul { @for (name, address) in links { li { a href=(address) { (name) } } } }
        }
    };
    page.replacen("<header>", &format!("<header>{}", menu.0), 1)
}

/// Builds a policy that allows only the given style and scripts and, optionally, requests to the page's own server.
fn content_security_policy(style: &str, scripts: &[&str], allows_server_requests: bool) -> String {
    let requests = if allows_server_requests {
        "connect-src 'self'; form-action 'self'"
    } else {
        "form-action 'none'"
    };
    let scripts = scripts.iter().map(|script| digest(script)).collect::<Vec<_>>().join(" ");
    format!(
        "default-src 'none'; style-src {}; script-src {scripts}; base-uri 'none'; {requests}",
        digest(style)
    )
}

/// The digest of a text, as it is written in a policy.
fn digest(text: &str) -> String {
    format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text.as_bytes())))
}

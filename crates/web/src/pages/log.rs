//! The log page of a run, with the output of the most recently finished specs.

use std::collections::VecDeque;

use multibeam_html::{Markup, State, card, html};
use multibeam_runs::log::{INDENT, parse_header_state};
use multibeam_text::{count, escape_unprintable, fit_to_width, without_colours};

use super::addresses::PageUrls;
use super::document::{LiveDocument, NAME_WIDTH};
use super::states;

/// How many specs are shown.
pub const MAX_SPECS: usize = 20;

/// The output limits per spec: by default, and when the log is filtered by spec name.
const DEFAULT_OUTPUT_BYTES: usize = 8 << 10;
const FILTERED_OUTPUT_BYTES: usize = 128 << 10;

/// Selects a part of a run's log.
#[derive(Clone, Debug, Default)]
pub struct LogPageFilter {
    /// Only this target, by its index.
    pub target: Option<u32>,
    /// Only specs with this in their names.
    pub spec: Option<String>,
}

/// The last specs of a log. Its size is bounded, except that the newest spec's output is kept in full.
#[derive(Debug)]
pub(crate) struct LogTail {
    run: String,
    targets: Vec<String>,
    filter: LogPageFilter,
    /// The total number of specs in the log.
    spec_count: usize,
    /// The first line and the output of the newest spec. More lines may follow.
    newest: Option<(String, String)>,
    /// The rendered cards of the specs before `newest`, the most recent first.
    earlier: VecDeque<Markup>,
}

impl LogTail {
    /// The empty log of a run with these targets.
    pub(crate) fn new(run: &str, targets: Vec<String>, filter: LogPageFilter) -> Self {
        Self {
            run: run.to_owned(),
            targets,
            filter,
            spec_count: 0,
            newest: None,
            earlier: VecDeque::new(),
        }
    }

    /// Adds log lines. An unindented line starts a new spec, and indented lines are its output.
    pub(crate) fn add(&mut self, lines: Vec<String>) {
        for line in lines {
            if let (Some(text), Some((_, output))) = (line.strip_prefix(INDENT), &mut self.newest) {
                output.extend([&without_colours(text), "\n"]);
                continue;
            }
            if let Some(card) = self.newest_card() {
                self.earlier.push_front(card);
                self.earlier.truncate(MAX_SPECS - 1);
            }
            self.spec_count += 1;
            self.newest = Some((line, String::new()));
        }
    }

    /// How many specs the log has.
    pub(crate) fn spec_count(&self) -> usize {
        self.spec_count
    }

    /// Renders the log page. It has no status for the browser tab (`news`), and always keeps updating.
    pub(crate) fn document(&self, urls: &PageUrls) -> LiveDocument {
        let specs = html! {
            p.muted {
                @match self.spec_count {
                    0 => "Nothing yet. Specs appear here when they finish.",
                    total @ 1..=MAX_SPECS => { (count(total, "spec")) ", the newest first." },
                    total => { "The newest " (MAX_SPECS) " of " (total) " specs. Search for the others by name." },
                }
            }
            @for card in self.newest_card().iter().chain(&self.earlier) { (card) }
        };
        LiveDocument {
            heading: format!("Log of run {}", self.run),
            news: String::new(),
            introduction: self.search_form(urls),
            sections: vec![("specs", "Specs", specs)],
            is_settled: false,
        }
    }

    fn search_form(&self, urls: &PageUrls) -> Markup {
        html! {
            form.actions role="search" action=(urls.log(&self.run)) {
                label { "Spec" input name="spec" type="search" size="40" value=[&self.filter.spec]; }
                label {
                    "Target"
                    select name="target" {
                        option value="" { "all" }
                        @for (index, name) in (0_u32..).zip(&self.targets) {
                            option value=(index) selected[self.filter.target == Some(index)] { (escape_unprintable(name)) }
                        }
                    }
                }
                button { "Search" }
                a href=(urls.run(&self.run)) { "Back to the run" }
            }
        }
    }

    fn newest_card(&self) -> Option<Markup> {
        let (header, output) = self.newest.as_ref()?;
        let state = self.targets.iter().find_map(|target| parse_header_state(header, target));
        let max_bytes =
            if self.filter.spec.is_some() { FILTERED_OUTPUT_BYTES } else { DEFAULT_OUTPUT_BYTES };
        let truncation_hint = "`multibeam logs --spec NAME` prints all of it";
        let content = html! { @if !output.is_empty() { (multibeam_html::log_block("Output", output, max_bytes, truncation_hint)) } };
        let state = state.map_or(State::Missing, states::of_spec);
        Some(card(
            &format!("spec-{}", self.spec_count),
            state,
            &fit_to_width(header, NAME_WIDTH),
            &content,
        ))
    }
}

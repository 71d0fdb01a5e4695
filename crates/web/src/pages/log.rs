//! The log page of a run, with the output of the most recently finished specs.

use std::collections::VecDeque;

use multibeam_html::{Markup, State, card, command_block, html, matches_search, search_box};
use multibeam_live_view::narrator::cluster_name;
use multibeam_model::spec_id::{NameSource, SpecList};
use multibeam_run_format::summary::Summary;
use multibeam_runs::log::{INDENT, parse_header_state};
use multibeam_runs::paste::{RunAt, format_command};
use multibeam_text::{count, escape_unprintable, fit_to_width, without_colours};

use super::addresses::PageUrls;
use super::document::{LiveDocument, NAME_WIDTH};
use super::states;

/// How many specs are shown.
pub const MAX_SPECS: usize = 20;

/// The output limits per spec: by default, and when the log is searched.
const DEFAULT_OUTPUT_BYTES: usize = 8 << 10;
const FILTERED_OUTPUT_BYTES: usize = 128 << 10;

/// Selects a part of a run's log.
#[derive(Clone, Debug, Default)]
pub struct LogPageFilter {
    /// Only this target, by its index.
    pub target: Option<u32>,
    /// Only the specs that this name refers to, as for `logs --spec`. Links to a spec's log use it.
    pub spec: Option<String>,
    /// What was typed into the search box.
    pub words: Option<String>,
}

impl LogPageFilter {
    fn is_search(&self) -> bool {
        self.spec.is_some() || self.words.is_some()
    }

    /// Whether a card has the words.
    fn matches(&self, header: &str, output: &str) -> bool {
        self.words
            .as_ref()
            .is_none_or(|words| matches_search(words, &format!("{header}\n{output}")))
    }
}

/// The last specs of a log. Its size is bounded, except that the newest spec's output is kept in full.
#[derive(Debug)]
pub(crate) struct LogTail {
    run: String,
    targets: Vec<String>,
    filter: LogPageFilter,
    /// The total number of specs in the log.
    spec_count: usize,
    /// How many specs before `newest` match the search.
    earlier_count: usize,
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
            earlier_count: 0,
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
                self.earlier.truncate(MAX_SPECS);
                self.earlier_count += 1;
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
    pub(crate) fn document(
        &self,
        summary: &Summary<'_>,
        at: RunAt<'_>,
        urls: &PageUrls,
    ) -> LiveDocument {
        let running = self.running_cards(summary, at);
        let newest = self.newest_card();
        let specs = html! {
            p.muted {
                @match self.earlier_count + usize::from(newest.is_some()) {
                    0 if !running.is_empty() => "The output of a spec appears here when it finishes.",
                    0 if self.filter.is_search() => "no match",
                    0 if summary.state.is_under_way() => "Nothing yet. Specs appear here when they finish.",
                    0 => "No spec has finished.",
                    total @ 1..=MAX_SPECS => { (count(total, "finished spec")) ", the newest first." },
                    total => { "The newest " (MAX_SPECS) " of " (total) " finished specs. Search for the others." },
                }
            }
            @for card in running.iter().chain(newest.iter().chain(&self.earlier).take(MAX_SPECS)) { (card) }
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
                (search_box("find", "Specs with", self.filter.words.as_deref().or(self.filter.spec.as_deref())))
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

    /// The running specs that a search finds. They are not asked for their output, because Ginkgo would add each answer
    /// to the spec's log.
    fn running_cards(&self, summary: &Summary<'_>, at: RunAt<'_>) -> Vec<Markup> {
        let Some(status) = summary.live.as_deref() else { return Vec::new() };
        let filter = &self.filter;
        let sessions = status.sessions.values().filter(|session| {
            filter.is_search()
                && summary.state.is_under_way()
                && filter.target.is_none_or(|target| target == session.target.0)
        });
        let specs =
            sessions.flat_map(|session| session.running.iter().map(move |spec| (session, spec)));
        let cards = specs.filter_map(|(session, spec)| {
            let header = format!("[{}] running {}", status.target_name(session.target), spec.spec);
            let place = format!("on cluster {}", cluster_name(status, session.cluster));
            let is_named = filter.spec.as_ref().is_none_or(|name| {
                !SpecList::from_iter([spec.spec.as_str()])
                    .resolve(name, NameSource::User)
                    .is_empty()
            });
            (is_named && filter.matches(&header, &place)).then(|| {
                let command = format_command(&["logs", &self.run, "--spec", &spec.spec], at);
                let content = html! { p { (escape_unprintable(&place)) } (command_block("For its output so far", &command)) };
                let id = format!("running-{}", spec.process);
                card(&id, State::Running, &fit_to_width(&header, NAME_WIDTH), &content)
            })
        });
        cards.take(MAX_SPECS).collect()
    }

    fn newest_card(&self) -> Option<Markup> {
        let (header, output) =
            self.newest.as_ref().filter(|(header, output)| self.filter.matches(header, output))?;
        let state = self.targets.iter().find_map(|target| parse_header_state(header, target));
        let max_bytes =
            if self.filter.is_search() { FILTERED_OUTPUT_BYTES } else { DEFAULT_OUTPUT_BYTES };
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

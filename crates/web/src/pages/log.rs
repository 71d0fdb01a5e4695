//! The web page with the log of a run: the output of the specs that ended last.

use std::collections::VecDeque;

use multibeam_pages::{Markup, State, card, html, visible};
use multibeam_runner::runs::log::{INDENT, state_of};
use multibeam_text::{count, fit, without_colours};

use super::addresses::Addresses;
use super::document::{Document, NAME_WIDTH};
use super::states;

/// How many specs are shown.
pub const MAX_SPECS: usize = 20;
/// The earlier name of [`MAX_SPECS`].
#[deprecated(note = "use `MAX_SPECS`")]
pub const MOST_SPECS: usize = MAX_SPECS;

/// How much of a spec's output is shown among all others, and if the user has asked for the spec.
const SHORT_BYTES: usize = 8 << 10;
const LONG_BYTES: usize = 128 << 10;

/// Which part of a log is wanted.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    /// Only this target, by its index.
    pub target: Option<u32>,
    /// Only specs with this in their names.
    pub spec: Option<String>,
}

/// The end of a log. It does not grow with the log: only the newest spec's output is kept as a whole.
#[derive(Debug)]
pub struct Tail {
    run: String,
    targets: Vec<String>,
    wanted: Wanted,
    /// How many specs there were.
    specs: usize,
    /// The first line and the output of the newest spec. More lines may follow.
    newest: Option<(String, String)>,
    /// The specs before `newest`, the later ones first.
    earlier: VecDeque<Markup>,
}

impl Tail {
    /// The empty log of a run with these targets.
    pub fn new(run: &str, targets: Vec<String>, wanted: Wanted) -> Self {
        Self {
            run: run.to_owned(),
            targets,
            wanted,
            specs: 0,
            newest: None,
            earlier: VecDeque::new(),
        }
    }

    /// Adds lines, as the ledger sends them.
    pub fn add(&mut self, lines: Vec<String>) {
        for line in lines {
            if let (Some(printed), Some((_, output))) =
                (line.strip_prefix(INDENT), &mut self.newest)
            {
                output.extend([&without_colours(printed), "\n"]);
                continue;
            }
            if let Some(card) = self.newest() {
                self.earlier.push_front(card);
                self.earlier.truncate(MAX_SPECS - 1);
            }
            self.specs += 1;
            self.newest = Some((line, String::new()));
        }
    }

    /// How many specs the log has.
    pub fn specs(&self) -> usize {
        self.specs
    }

    /// The page that shows this end of the log.
    pub fn document(&self, addresses: &Addresses) -> Document {
        let specs = html! {
            p.muted {
                @match self.specs {
                    0 => "Nothing yet. Specs appear here when they finish.",
                    all @ 1..=MAX_SPECS => { (count(all, "spec")) ", the newest first." },
                    all => { "The newest " (MAX_SPECS) " of " (all) " specs. Search for the others by name." },
                }
            }
            @for card in self.newest().iter().chain(&self.earlier) { (card) }
        };
        Document {
            heading: format!("Log of run {}", self.run),
            news: String::new(),
            introduction: self.search(addresses),
            sections: vec![("specs", "Specs", specs)],
            is_settled: false,
        }
    }

    fn search(&self, addresses: &Addresses) -> Markup {
        html! {
            form.actions role="search" action=(addresses.log(&self.run)) {
                label { "Spec" input name="spec" type="search" size="40" value=[&self.wanted.spec]; }
                label {
                    "Target"
                    select name="target" {
                        option value="" { "all" }
                        @for (index, name) in (0_u32..).zip(&self.targets) {
                            option value=(index) selected[self.wanted.target == Some(index)] { (visible(name)) }
                        }
                    }
                }
                button { "Search" }
                a href=(addresses.run(&self.run)) { "Back to the run" }
            }
        }
    }

    fn newest(&self) -> Option<Markup> {
        let (first, output) = self.newest.as_ref()?;
        let state = self.targets.iter().find_map(|target| state_of(first, target));
        let max_bytes = if self.wanted.spec.is_some() { LONG_BYTES } else { SHORT_BYTES };
        let rest = "`multibeam logs --spec NAME` prints all of it";
        let content = html! { @if !output.is_empty() { (multibeam_pages::log("Output", output, max_bytes, rest)) } };
        let state = state.map_or(State::Missing, states::of_spec);
        Some(card(&format!("spec-{}", self.specs), state, &fit(first, NAME_WIDTH), &content))
    }
}

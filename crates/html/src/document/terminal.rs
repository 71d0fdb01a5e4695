//! Renders a document as lines for a terminal or a log.

use multibeam_text::message::{excerpt, headline};
use multibeam_text::{Line, Role, Table, fit_middle, pad, width};

use super::{Block, Card, Document, Item, Phrase, Voice};
use crate::state::State;

/// How many cards are shown in full. Later ones keep only names, and one line of each message.
const MAX_FULL_CARDS: usize = 10;
const MAX_CARDS: usize = 30;
const MAX_ITEMS: usize = 10;
/// This fits a Gomega assertion with a short description before it.
const MESSAGE_LINES: usize = 12;
/// This is generous, because an assertion may print a long value and then the expected one on the same line.
const MAX_COLUMNS: usize = 400;

impl Document {
    /// The lines for a terminal.
    pub fn terminal(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        let mut follows_section = false;
        for block in &self.blocks {
            let own = self.lines(block, "");
            let is_section = matches!(block, Block::Section(..));
            if !own.is_empty() {
                if follows_section && !is_section {
                    lines.push(Line::new());
                }
                follows_section = is_section;
                lines.extend(own);
            }
        }
        lines
    }

    fn lines(&self, block: &Block, indent: &str) -> Vec<Line> {
        let line = |role, text: &str| {
            Line::styled(Role::Plain, indent).with(role, &fit_middle(text, MAX_COLUMNS))
        };
        match block {
            Block::Verdict(state, phrase) => vec![line(role_of(*state), &phrase.text())],
            Block::Paragraph(role, phrase) => vec![line(*role, &phrase.text())],
            Block::Facts(facts) => {
                let facts = facts.iter().filter(|(_, value)| !value.is_empty());
                let fact = |(label, value): &(_, String)| {
                    line(Role::Dim, &format!("{label}: "))
                        .with(Role::Plain, &fit_middle(value, MAX_COLUMNS))
                };
                facts.map(fact).collect()
            }
            Block::Command(label, command) => {
                vec![line(Role::Dim, &format!("{label}: ")).with(Role::Plain, command)]
            }
            Block::Message(message) => {
                let message = excerpt(message, MESSAGE_LINES, MAX_COLUMNS);
                message.lines().map(|text| line(Role::Dim, "| ").with(Role::Dim, text)).collect()
            }
            Block::List(items) => {
                let (items, more) = self.first(items, MAX_ITEMS);
                let labels = items.iter().filter_map(|item| Some(width(&item.label.as_ref()?.1)));
                let label_width = labels.max().unwrap_or(1);
                let item = |Item { label, text, notes, .. }: &Item| {
                    let (role, label) = label
                        .as_ref()
                        .map_or((Role::Plain, "-"), |(state, label)| (role_of(*state), label));
                    let first = line(role, &(pad(label, label_width) + " "))
                        .with(Role::Plain, &fit_middle(text, MAX_COLUMNS));
                    [first]
                        .into_iter()
                        .chain(notes.iter().map(|note| line(Role::Dim, &format!("  {note}"))))
                        .collect::<Vec<_>>()
                };
                items
                    .iter()
                    .flat_map(item)
                    .chain(more.map(|more| line(Role::Plain, &more)))
                    .collect()
            }
            Block::Table(_, titles, rows) => {
                let mut table = Table::new(titles);
                rows.iter().for_each(|row| table.row(row));
                let roles = std::iter::once(Role::Dim).chain(std::iter::repeat(Role::Plain));
                roles
                    .zip(table.lines())
                    .map(|(role, text)| line(role, "").with(role, &text))
                    .collect()
            }
            Block::Cards(cards) => {
                let (cards, more) = self.first(cards, MAX_CARDS);
                let cards = cards
                    .iter()
                    .enumerate()
                    .flat_map(|(index, card)| self.card(card, index, indent));
                cards.chain(more.map(|more| line(Role::Plain, &more))).collect()
            }
            Block::Section(_, heading, blocks) => {
                let mut lines: Vec<_> =
                    blocks.iter().flat_map(|block| self.lines(block, "  ")).collect();
                if !lines.is_empty() {
                    lines.splice(..0, [Line::new(), line(Role::Bold, heading)]);
                }
                lines
            }
            Block::Details(..) | Block::Markup(_) => Vec::new(),
        }
    }

    fn card(&self, card: &Card, index: usize, indent: &str) -> Vec<Line> {
        let mut lines = Vec::new();
        if (1..=MAX_FULL_CARDS).contains(&index) {
            lines.push(Line::new());
        }
        if index == MAX_FULL_CARDS {
            lines.push(Line::styled(
                Role::Dim,
                &format!("{indent}the next ones lack details ({})", self.rest),
            ));
        }
        lines.push(heading(&card.heading, card.state, indent));
        for block in &card.blocks {
            let short = if index < MAX_FULL_CARDS {
                block
            } else {
                match block {
                    Block::Message(message) => &Block::Message(headline(message)),
                    Block::List(items) => &Block::List(
                        items
                            .iter()
                            .map(|item| Item { notes: Vec::new(), ..item.clone() })
                            .collect(),
                    ),
                    _ => continue,
                }
            };
            lines.extend(self.lines(short, &format!("{indent}  ")));
        }
        lines
    }
}

fn heading(phrase: &Phrase, state: State, indent: &str) -> Line {
    phrase.0.iter().fold(Line::styled(Role::Plain, indent), |line, (voice, text)| {
        line.with(
            if *voice == Voice::Own { role_of(state) } else { Role::Bold },
            &fit_middle(text, MAX_COLUMNS),
        )
    })
}

fn role_of(state: State) -> Role {
    match state {
        State::Passed => Role::Good,
        State::Failed | State::Lost => Role::Bad,
        State::Flaky | State::Interrupted => Role::Warn,
        State::Running => Role::Accent,
        State::Skipped | State::Missing => Role::Plain,
    }
}

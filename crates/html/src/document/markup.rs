//! Renders a document as HTML.

use maud::{Markup, html};
use multibeam_text::{Role, capitalize_first, escape_unprintable};

use super::{Block, Document, Item, Phrase, Voice, is_number};
use crate::block::{command_block, log_block};
use crate::card::{card, collapsible, definition_list};
use crate::page::Page;
use crate::state::{badge, verdict_banner};
use crate::table::{Column, table};

const MAX_CARDS: usize = 500;
const MAX_ITEMS: usize = 500;
/// How many entries of a list are shown before the rest is collapsed.
const MAX_OPEN_ITEMS: usize = 10;
const MAX_TEXT_BYTES: usize = 16 << 10;

impl Document {
    /// The document as a part of a page.
    pub fn markup(&self) -> Markup {
        self.blocks_markup(&self.blocks)
    }

    /// Adds the document's sections to a page. Its other blocks become the introduction.
    pub fn into_page(self, mut page: Page) -> Page {
        let mut introduction = Vec::new();
        for block in &self.blocks {
            match block {
                Block::Section(id, heading, blocks) => {
                    page = page.section(id, &capitalize_first(heading), self.blocks_markup(blocks));
                }
                other => introduction.push(self.block_markup(other)),
            }
        }
        page.introduction(html! { @for part in introduction { (part) } })
    }

    fn blocks_markup(&self, blocks: &[Block]) -> Markup {
        html! { @for block in blocks { (self.block_markup(block)) } }
    }

    fn block_markup(&self, block: &Block) -> Markup {
        match block {
            Block::Verdict(state, phrase) => verdict_banner(*state, &(capitalized(phrase) + ".")),
            Block::Paragraph(role, phrase) => {
                html! { p.muted[*role == Role::Dim] { (escape_unprintable(&capitalized(phrase))) } }
            }
            Block::Facts(facts) => {
                let labels: Vec<_> =
                    facts.iter().map(|(label, _)| capitalize_first(label)).collect();
                let values = facts.iter().map(|(_, value)| html! { (escape_unprintable(value)) });
                definition_list(&labels.iter().map(String::as_str).zip(values).collect::<Vec<_>>())
            }
            Block::Command(label, command) => command_block(&capitalize_first(label), command),
            Block::Message(message) if message.trim().is_empty() => html! {},
            Block::Message(message) => log_block("Message", message, MAX_TEXT_BYTES, self.rest),
            Block::Details(caption, text) => log_block(caption, text, MAX_TEXT_BYTES, self.rest),
            Block::List(items) => {
                let (items, more) = self.first(items, MAX_ITEMS);
                let (open, collapsed) = items.split_at(items.len().min(MAX_OPEN_ITEMS));
                html! {
                    @if !open.is_empty() { (list(open, None)) }
                    @if !collapsed.is_empty() { (collapsible(&format!("{} more", collapsed.len()), &list(collapsed, more))) }
                }
            }
            Block::Table(caption, titles, rows) => table_markup(caption, titles, rows),
            Block::Cards(cards) => {
                let (cards, more) = self.first(cards, MAX_CARDS);
                html! {
                    @for entry in cards { (card(&entry.id, entry.state, &capitalized(&entry.heading), &self.blocks_markup(&entry.blocks))) }
                    @if let Some(more) = more { p { (more) } }
                }
            }
            Block::Section(_, heading, blocks) => {
                let content = self.blocks_markup(blocks);
                html! { @if !content.0.is_empty() { p { strong { (capitalize_first(heading)) } } (content) } }
            }
            Block::Markup(markup) => markup.clone(),
        }
    }
}

/// The text of a phrase, in upper case if it starts with our own words.
fn capitalized(phrase: &Phrase) -> String {
    if matches!(phrase.0.first(), Some((Voice::Own, _))) {
        capitalize_first(&phrase.text())
    } else {
        phrase.text()
    }
}

fn list(items: &[Item], more: Option<String>) -> Markup {
    html! {
        ul {
            @for Item { label, text, link, notes } in items {
                li {
                    @if let Some((state, label)) = label { (badge(*state, label)) " " }
                    @match link {
                        Some(link) => a href=(link) { (escape_unprintable(text)) },
                        None => (escape_unprintable(text)),
                    }
                    @for note in notes { div.muted { (escape_unprintable(note)) } }
                }
            }
            @if let Some(more) = more { li { (more) } }
        }
    }
}

fn table_markup(caption: &str, titles: &[String], rows: &[Vec<String>]) -> Markup {
    let has_numbers = |index: usize| index > 0 && rows.iter().all(|row| is_number(&row[index]));
    let has_numbers: Vec<_> = (0..titles.len()).map(has_numbers).collect();
    let columns = titles
        .iter()
        .zip(&has_numbers)
        .map(|(title, numbers)| if *numbers { Column::Number(title) } else { Column::Text(title) });
    let rows = html! {
        @for row in rows {
            tr {
                th.short scope="row" { (escape_unprintable(&row[0])) }
                @for (cell, numbers) in row.iter().zip(&has_numbers).skip(1) { td.number[*numbers] { (escape_unprintable(cell)) } }
            }
        }
    };
    table(caption, &columns.collect::<Vec<_>>(), &rows)
}

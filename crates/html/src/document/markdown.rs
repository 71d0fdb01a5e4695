//! Renders a document as Markdown, for a ticket, a chat message, or a CI job's summary.

use multibeam_text::markdown::{cell, code, code_block};
use multibeam_text::message::{excerpt, without_middle};
use multibeam_text::{capitalize_first, fit_middle, sanitize_line, sanitize_lines};

use super::{Block, Document, Item, Phrase, Voice, is_number};

const MAX_CARDS: usize = 100;
const MAX_ITEMS: usize = 100;
const MESSAGE_LINES: usize = 24;
const MAX_COLUMNS: usize = 2000;
const MAX_DETAILS_BYTES: usize = 8 << 10;
/// GitHub drops a summary of more than 1 MiB. Beyond this size, only verdicts, headings, and commands are added.
const MAX_BYTES: usize = 700 << 10;

impl Document {
    /// The document as Markdown.
    pub fn markdown(&self) -> String {
        let mut out = String::new();
        self.write(&self.blocks, &mut out);
        if out.len() > MAX_BYTES {
            out += &format!("Some details are left out ({}).\n", self.rest);
        }
        out.trim_end().to_owned() + "\n"
    }

    fn write(&self, blocks: &[Block], out: &mut String) {
        for block in blocks {
            let room = MAX_BYTES.saturating_sub(out.len());
            // One line more than fits, so that the size shows that something is left out.
            let fitting = |lines: Vec<String>| {
                let mut size = 0;
                let fits = |line: &String| {
                    let has_room = size <= room;
                    size += line.len() + 1;
                    has_room
                };
                lines.into_iter().take_while(fits).collect::<Vec<_>>().join("\n")
            };
            let text = match block {
                Block::Verdict(_, phrase) => format!("## {}", capitalize_first(&inline(phrase))),
                Block::Section(_, heading, blocks) => {
                    let start = out.len();
                    let heading = format!("### {}\n\n", capitalize_first(heading));
                    *out += &heading;
                    self.write(blocks, out);
                    if out.len() == start + heading.len() {
                        out.truncate(start);
                    }
                    continue;
                }
                Block::Command(label, command) if room > 0 || command.len() < MAX_COLUMNS => {
                    format!(
                        "{}:\n\n{}",
                        capitalize_first(label),
                        code_block("sh", &sanitize_lines(command))
                    )
                }
                _ if room == 0 => continue,
                Block::Paragraph(_, phrase) => capitalize_first(&inline(phrase)),
                Block::Facts(facts) => {
                    let facts = facts.iter().filter(|(_, value)| !value.is_empty());
                    fitting(
                        facts
                            .map(|(label, value)| {
                                format!("- **{}:** {}", capitalize_first(label), quote(value))
                            })
                            .collect(),
                    )
                }
                Block::Message(message) if !message.trim().is_empty() => code_block(
                    "text",
                    &sanitize_lines(&excerpt(message, MESSAGE_LINES, MAX_COLUMNS)),
                ),
                Block::Details(caption, text) => {
                    let block = code_block(
                        "text",
                        &sanitize_lines(&without_middle(text, MAX_DETAILS_BYTES)),
                    );
                    if caption.is_empty() { block } else { format!("{caption}:\n\n{block}") }
                }
                Block::List(items) => {
                    let (items, more) = self.first(items, MAX_ITEMS);
                    fitting(
                        items
                            .iter()
                            .map(bullet)
                            .chain(more.map(|more| format!("- {more}")))
                            .collect(),
                    )
                }
                Block::Table(_, titles, rows) => {
                    let row = |cells: &Vec<String>| {
                        let is_plain = |text: &str| text.is_empty() || is_number(text);
                        let cells = cells.iter().map(|text| {
                            if is_plain(text) { text.clone() } else { cell(&sanitize_line(text)) }
                        });
                        format!("| {} |", cells.collect::<Vec<_>>().join(" | "))
                    };
                    let rule = format!("{}|", "|---".repeat(titles.len()));
                    fitting([row(titles), rule].into_iter().chain(rows.iter().map(row)).collect())
                }
                Block::Cards(cards) => {
                    let (cards, more) = self.first(cards, MAX_CARDS);
                    for card in cards {
                        if out.len() <= MAX_BYTES {
                            *out +=
                                &format!("#### {}\n\n", capitalize_first(&inline(&card.heading)));
                            self.write(&card.blocks, out);
                        }
                    }
                    more.unwrap_or_default()
                }
                Block::Command(..) | Block::Message(_) | Block::Markup(_) => continue,
            };
            if !text.is_empty() {
                *out += &format!("{}\n\n", text.trim_end());
            }
        }
    }
}

fn quote(text: &str) -> String {
    code(&fit_middle(&sanitize_line(text), MAX_COLUMNS))
}

fn inline(phrase: &Phrase) -> String {
    phrase
        .0
        .iter()
        .map(|(voice, text)| if *voice == Voice::Own { text.clone() } else { quote(text) })
        .collect()
}

fn bullet(Item { label, text, notes, .. }: &Item) -> String {
    let label = label.as_ref().map(|(_, label)| format!("**{label}** ")).unwrap_or_default();
    let notes: String = notes.iter().flat_map(|note| ["\n  - ".to_owned(), quote(note)]).collect();
    format!("- {label}{}{notes}", quote(text))
}

//! A small document that is built once, and rendered for a terminal, as Markdown, or as HTML. Each format has its own
//! limits, and says what it leaves out.

mod markdown;
mod markup;
mod terminal;
#[cfg(test)]
mod tests;

use maud::Markup;
use multibeam_text::Role;

use crate::state::State;

/// A document, or a part of a page.
#[derive(Clone, Debug)]
pub struct Document {
    /// Its content.
    pub blocks: Vec<Block>,
    /// Where the reader finds what is left out, such as `--json shows all`.
    pub rest: &'static str,
}

/// A part of a document. All its text is untrusted, except for fixed labels and the own words of a [`Phrase`].
#[derive(Clone, Debug)]
pub enum Block {
    /// The main result.
    Verdict(State, Phrase),
    /// A sentence.
    Paragraph(Role, Phrase),
    /// Values with their labels. Empty values are left out.
    Facts(Vec<(&'static str, String)>),
    /// A command to paste, with its label.
    Command(&'static str, String),
    /// The message of a failure.
    Message(String),
    /// A preformatted text with its caption. It is too long for a terminal.
    Details(String, String),
    /// A list.
    List(Vec<Item>),
    /// A table with its caption, column titles, and rows.
    Table(&'static str, Vec<String>, Vec<Vec<String>>),
    /// Entries with details, such as groups of failures.
    Cards(Vec<Card>),
    /// A section with its anchor and heading. It is left out if it has no content.
    Section(&'static str, String, Vec<Block>),
    /// Something that only a page can show.
    Markup(Markup),
}

/// An entry of a list.
#[derive(Clone, Debug, Default)]
pub struct Item {
    /// A state and its label, before the text.
    pub label: Option<(State, String)>,
    /// The text, such as the name of a spec.
    pub text: String,
    /// Where the text leads on a page.
    pub link: Option<String>,
    /// Remarks below the text.
    pub notes: Vec<String>,
}

/// An entry with details.
#[derive(Clone, Debug)]
pub struct Card {
    /// Its anchor on a page.
    pub id: String,
    /// Its colour.
    pub state: State,
    /// Its heading.
    pub heading: Phrase,
    /// Its content.
    pub blocks: Vec<Block>,
}

/// A line of our own words and of quoted text. Markdown puts quoted text into code spans, where it has no effect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Phrase(Vec<(Voice, String)>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Voice {
    Own,
    Quoted,
}

impl Phrase {
    /// Our own words. They must not include names or messages.
    pub fn words(words: impl Into<String>) -> Self {
        Self::default().and(words)
    }

    /// Text from a suite, a cluster, or a file.
    pub fn quoted(text: impl Into<String>) -> Self {
        Self::default().quote(text)
    }

    /// Appends our own words.
    #[must_use]
    pub fn and(mut self, words: impl Into<String>) -> Self {
        self.0.push((Voice::Own, words.into()));
        self
    }

    /// Appends quoted text.
    #[must_use]
    pub fn quote(mut self, text: impl Into<String>) -> Self {
        self.0.push((Voice::Quoted, text.into()));
        self
    }

    /// All of its text.
    pub fn text(&self) -> String {
        self.0.iter().map(|(_, text)| text.as_str()).collect()
    }
}

impl Block {
    /// A sentence that includes untrusted text.
    pub fn note(role: Role, text: impl Into<String>) -> Self {
        Self::Paragraph(role, Phrase::quoted(text))
    }

    /// A list of names.
    pub fn names(names: impl IntoIterator<Item = String>) -> Self {
        Self::List(names.into_iter().map(|text| Item { text, ..Item::default() }).collect())
    }
}

impl Document {
    /// The first `limit` entries, and a remark if there are more.
    fn first<'a, T>(&self, entries: &'a [T], limit: usize) -> (&'a [T], Option<String>) {
        let (shown, more) = entries.split_at(entries.len().min(limit));
        (shown, (!more.is_empty()).then(|| format!("… and {} more ({})", more.len(), self.rest)))
    }
}

fn is_number(cell: &str) -> bool {
    !cell.is_empty() && cell.bytes().all(|byte| byte.is_ascii_digit())
}

//! Positions in an input file, for diagnostics. Other crates use them too, for example to report that a kubeconfig
//! named in the file cannot be read.

use multibeam_text::is_unsafe;

/// What gave a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// The file.
    File,
    /// A flag, by the number that its [`DiagnosticSink`](crate::DiagnosticSink) gave to the value.
    Flag(usize),
}

/// A position in the file, or in the value of a flag.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pos {
    /// The text that the line and the column refer to.
    pub origin: Origin,
    /// Line, from 1.
    pub line: usize,
    /// Column in characters, from 1.
    pub column: usize,
}

/// A piece of the file, between two positions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// Its first character.
    pub start: Pos,
    /// The character after its last one.
    pub end: Pos,
}

impl Span {
    /// A single character.
    pub fn at(line: usize, column: usize) -> Span {
        Pos { origin: Origin::File, line, column }.span(1)
    }

    /// Whether the value is written in the file, and not given by a flag.
    pub fn is_in_file(self) -> bool {
        self.start.origin == Origin::File
    }

    /// The beginning of a message about the value of `key`. It is empty for a flag, which is named in place of the key.
    pub fn prefix(self, key: &str) -> String {
        if self.is_in_file() { format!("{key}: ") } else { String::new() }
    }
}

impl Pos {
    /// The piece of this line that begins here, and has at least one character.
    pub fn span(self, length: usize) -> Span {
        Span { start: self, end: Pos { column: self.column + length.max(1), ..self } }
    }
}

/// A position in a file, with the text of its line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourcePosition {
    /// Line, from 1.
    pub line: usize,
    /// Column in characters, from 1.
    pub column: usize,
    /// How many characters of the line to mark (at least 1).
    pub length: usize,
    /// The text of the line, with control characters replaced.
    pub source: String,
    /// The flag that gave the value, if it is not from the file.
    pub flag: Option<String>,
}

/// Makes text safe for a terminal. Each control character becomes one visible character: no escape
/// sequence of the file reaches the terminal, and the columns stay the same.
pub fn printable(text: &str) -> String {
    text.chars()
        .map(|c| match c {
            '\t' => '→',
            c if is_unsafe(c) => '\u{fffd}',
            c => c,
        })
        .collect()
}

//! Positions in an input file, for diagnostics. Other crates use them too, for example to report that a kubeconfig
//! named in the file cannot be read.

use multibeam_text::is_unsafe;

/// A position in the file: line and column (in characters), both from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pos {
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
        let start = Pos { line, column };
        Span { start, end: Pos { line, column: column + 1 } }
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

//! Positions in a file, for callers that check what this crate cannot: for example, whether a
//! kubeconfig that the file names can be read.

use multibeam_text::is_unsafe;

/// A position in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// Line, from 1.
    pub line: usize,
    /// Column in characters, from 1.
    pub column: usize,
    /// How many characters of the line to mark (at least 1).
    pub length: usize,
    /// That line of the file, with control characters replaced.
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

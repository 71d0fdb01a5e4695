//! The output primitives of Ginkgo's default reporter: inline text, blocks on their own lines, and delimiters that are
//! never repeated.

use std::fmt::Display;
use std::io::{self, Write};
use std::ops::Range;

use super::go_text::indented;
use super::{ConsoleSettings, Palette};

/// Writes the output of the default reporter, and keeps track of line starts and delimiters.
#[derive(Debug)]
pub(super) struct Printer<W> {
    out: W,
    at_line_start: bool,
    after_delimiter: bool,
    pub(super) settings: ConsoleSettings,
    pub(super) palette: Palette,
    /// The number of bytes written so far.
    bytes_written: usize,
    /// The byte ranges of the output that are GitHub workflow commands.
    github_command_ranges: Vec<Range<usize>>,
}

impl Printer<Vec<u8>> {
    /// Drains the output, and the byte ranges of its GitHub workflow commands.
    pub(super) fn take_output(&mut self) -> (Vec<u8>, Vec<Range<usize>>) {
        self.bytes_written = 0;
        (std::mem::take(&mut self.out), std::mem::take(&mut self.github_command_ranges))
    }
}

impl<W: Write> Printer<W> {
    pub(super) fn new(out: W) -> Self {
        Self {
            out,
            at_line_start: true,
            after_delimiter: false,
            settings: ConsoleSettings::default(),
            palette: Palette::default(),
            bytes_written: 0,
            github_command_ranges: Vec::new(),
        }
    }

    pub(super) fn with_settings(self, settings: ConsoleSettings) -> Self {
        Self { settings, ..self }
    }

    pub(super) fn into_inner(self) -> W {
        self.out
    }

    /// Continues the current line.
    pub(super) fn write_inline(&mut self, indent: usize, text: impl AsRef<[u8]>) -> io::Result<()> {
        let text = indented(indent, text.as_ref());
        let Some(last) = text.last() else {
            return Ok(());
        };
        self.at_line_start = *last == b'\n';
        self.after_delimiter = false;
        self.bytes_written += text.len();
        self.out.write_all(&text)
    }

    /// Writes text on lines of its own. Does nothing for an empty text.
    pub(super) fn write_block(&mut self, indent: usize, text: impl AsRef<[u8]>) -> io::Result<()> {
        let text = text.as_ref();
        if text.is_empty() {
            return Ok(());
        }
        self.end_line()?;
        self.write_inline(indent, text)?;
        self.end_line()
    }

    /// Writes a block in the given styles.
    pub(super) fn styled_block(
        &mut self,
        indent: usize,
        styles: &str,
        text: impl Display,
    ) -> io::Result<()> {
        self.write_block(indent, self.palette.paint(styles, text))
    }

    /// Continues the current line in the given styles, and ends it.
    pub(super) fn styled_line(
        &mut self,
        indent: usize,
        styles: &str,
        text: impl Display,
    ) -> io::Result<()> {
        self.write_inline(indent, self.palette.paint(styles, text) + "\n")
    }

    /// Writes a GitHub workflow command, on exactly one line.
    pub(super) fn write_github_command(&mut self, indent: usize, text: &str) -> io::Result<()> {
        self.end_line()?;
        let start = self.bytes_written;
        self.write_block(indent, text.replace(char::is_control, " "))?;
        self.github_command_ranges.push(start..self.bytes_written);
        Ok(())
    }

    /// Writes a line of dashes, unless there is one directly before.
    pub(super) fn write_delimiter(&mut self, indent: usize) -> io::Result<()> {
        if !self.after_delimiter {
            self.styled_block(indent, "gray", "-".repeat(30))?;
            self.after_delimiter = true;
        }
        Ok(())
    }

    fn end_line(&mut self) -> io::Result<()> {
        if !self.at_line_start {
            self.out.write_all(b"\n")?;
            self.bytes_written += 1;
            self.at_line_start = true;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_stand_alone_and_delimiters_do_not_repeat() {
        let mut printer = Printer::new(Vec::new());
        printer.write_inline(0, "a").unwrap();
        printer.write_block(1, "b\nc").unwrap();
        printer.write_block(0, "").unwrap();
        printer.write_delimiter(0).unwrap();
        printer.write_delimiter(0).unwrap();
        printer.write_block(0, "\n").unwrap();
        printer.write_delimiter(0).unwrap();
        let dashes = "-".repeat(30);
        let expected = format!("a\n  b\n  c\n{dashes}\n\n{dashes}\n");
        assert_eq!(String::from_utf8(printer.into_inner()).unwrap(), expected);
    }
}

//! A pull parser for the XML elements of a JUnit file. Unlike `JunitReader`, it accepts any elements in any nesting,
//! and leaves their meaning to the caller.

use std::io::Read;

use super::xml::{Token, XmlParser};
use super::{Excerpt, JunitError};

/// Reads XML as a stream, within the [`limits`](crate::limits). Only the last tag is kept in memory. Element text is
/// discarded unless the caller asks for it.
pub struct XmlElementReader<R> {
    xml: XmlParser<R>,
    depth: usize,
    has_root: bool,
}

/// A parser event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ElementEvent {
    /// An element starts.
    Start,
    /// The innermost element ends.
    End,
}

impl<R: Read> XmlElementReader<R> {
    /// A reader that starts at the first byte of a file.
    pub fn new(input: R) -> Self {
        Self { xml: XmlParser::new(input), depth: 0, has_root: false }
    }

    /// The next start or end of an element; `None` at the end of the file.
    ///
    /// # Errors
    /// If the file is not well-formed XML.
    pub fn next_event(&mut self) -> Result<Option<ElementEvent>, JunitError> {
        match self.xml.next()? {
            Token::Start => {
                self.depth += 1;
                self.has_root = true;
                Ok(Some(ElementEvent::Start))
            }
            Token::End => {
                self.depth -= 1;
                Ok(Some(ElementEvent::End))
            }
            Token::Eof if self.has_root && self.depth == 0 => Ok(None),
            Token::Eof => Err(self.xml.eof_between_tags(self.depth)),
        }
    }

    /// Reads through the end of the innermost open element.
    ///
    /// # Errors
    /// If the file is not well-formed XML.
    pub fn skip_element(&mut self) -> Result<(), JunitError> {
        let depth = self.depth;
        while self.depth >= depth && self.next_event()?.is_some() {}
        Ok(())
    }

    /// The name of the last start tag, without its namespace prefix.
    pub fn name(&self) -> &str {
        self.xml.tag.name()
    }

    /// The value of an attribute of the last start tag; empty if there is no such attribute.
    pub fn attribute(&self, name: &str) -> &str {
        self.xml.tag.attribute(name)
    }

    /// The line of the last tag, from 1.
    pub fn line(&self) -> u64 {
        self.xml.tag.line
    }

    /// Reads the text of a failure, through the end of its element.
    ///
    /// # Errors
    /// If the file is not well-formed XML.
    pub fn read_failure(&mut self) -> Result<Excerpt, JunitError> {
        self.xml.capture.start_failure();
        self.skip_element().map(|()| self.xml.capture.end())
    }

    /// Reads the output of a case, through the end of its element.
    ///
    /// # Errors
    /// If the file is not well-formed XML.
    pub fn read_output(&mut self) -> Result<Excerpt, JunitError> {
        self.xml.capture.start_output();
        self.skip_element().map(|()| self.xml.capture.end())
    }
}

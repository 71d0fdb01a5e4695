//! Reads JUnit files as streams, in the same way as the CNCF's conformance bot, with a line number for each case.
//!
//! The bot uses Go's `encoding/xml`. This reader rejects exactly the same input: text that is not XML, a root other
//! than `<testsuites>`, and non-numeric counters or times of a suite. Only cases directly below a suite count, and only
//! suites directly below the root.

mod case_text;
mod elements;
mod error;
mod facts;
mod markup;
mod names;
mod source;
mod text;
mod xml;

use std::io::Read;

use multibeam_ginkgo::report::GoTime;

pub use case_text::Excerpt;
pub use elements::{ElementEvent, XmlElementReader};
pub use error::JunitError;
pub use facts::{Junit, JunitCaseCounts, SuiteFacts, conformance_name, is_spec};
use xml::{Tag, Token, XmlParser};

use crate::go;
use crate::limits::MAX_CASES;

/// How a case ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CaseState {
    /// It has no `<failure>`, `<error>`, or `<skipped>`.
    Passed,
    /// It has a `<failure>`.
    Failed,
    /// It has an `<error>` and no `<failure>`.
    Error,
    /// It has a `<skipped>`.
    Skipped,
    /// It has a `<skipped>` that says `pending`.
    Pending,
}

/// A `<testcase>` element.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Case {
    /// The `name`, with its entities replaced.
    pub name: String,
    /// The line of its tag, from 1.
    pub line: u64,
    /// How it ended.
    pub state: CaseState,
}

/// The attributes of a `<testsuites>` or `<testsuite>` tag. Missing or non-numeric counters are `None`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Header {
    /// The line of its tag, from 1.
    pub line: u64,
    /// The suite's start time in Unix seconds: its `timestamp`, read as UTC.
    pub begun: Option<i64>,
    /// The number of cases.
    pub tests: Option<u64>,
    /// The number of cases that did not run: pending or skipped.
    pub disabled: Option<u64>,
    /// The number of skipped cases.
    pub skipped: Option<u64>,
    /// The number of cases with an error.
    pub errors: Option<u64>,
    /// The number of cases with a failure.
    pub failures: Option<u64>,
}

/// An element of a JUnit file. [`JunitReader`] returns the items in document order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum JunitItem {
    /// The root.
    Root(Header),
    /// The start of a suite.
    Suite(Header),
    /// A property of the suite, such as `SkipStrings`.
    Property {
        /// Its name.
        name: String,
        /// Its value.
        value: String,
        /// Line, from 1.
        line: u64,
    },
    /// A case of the suite.
    Case(Case),
}

/// Reads a JUnit file as a stream. The memory that it needs does not depend on the size of the file.
pub(crate) struct JunitReader<R> {
    xml: XmlParser<R>,
    /// The open elements.
    open_elements: Vec<Element>,
    case: Option<Case>,
    case_count: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Element {
    Root,
    Suite,
    Properties,
    Case,
    Other,
}

impl<R: Read> JunitReader<R> {
    /// A reader that starts at the first byte of a file.
    pub(crate) fn new(input: R) -> Self {
        let xml = XmlParser::new(input);
        Self { xml, open_elements: Vec::new(), case: None, case_count: 0 }
    }

    /// The next item; `None` after the last one.
    ///
    /// # Errors
    /// If the file cannot be read, exceeds a limit, or would be rejected by the CNCF's bot.
    pub(crate) fn next_item(&mut self) -> Result<Option<JunitItem>, JunitError> {
        if self.xml.is_at_start() {
            self.reject_utf16()?;
        }
        loop {
            match self.xml.next()? {
                Token::Start => {
                    if let Some(item) = self.handle_start_tag()? {
                        return Ok(Some(item));
                    }
                }
                Token::End => {
                    if self.open_elements.pop() == Some(Element::Case)
                        && let Some(case) = self.case.take()
                    {
                        return self.count_case(case).map(Some);
                    }
                    // Go stops reading at the end of the root, and ignores what follows.
                    if self.open_elements.is_empty() {
                        return Ok(None);
                    }
                }
                Token::Eof => return Err(self.xml.eof_between_tags(self.open_elements.len())),
            }
        }
    }

    fn count_case(&mut self, case: Case) -> Result<JunitItem, JunitError> {
        self.case_count += 1;
        if self.case_count > MAX_CASES {
            let description = format!("more than {MAX_CASES} cases");
            return Err(JunitError::Limit { line: case.line, what: description });
        }
        Ok(JunitItem::Case(case))
    }

    /// Rejects UTF-16 with a specific error, because "not XML" would not explain what is wrong with the file.
    fn reject_utf16(&mut self) -> Result<(), JunitError> {
        let encoding = match self.xml.lookahead()? {
            [0xff, 0xfe, ..] | [b'<', 0, ..] => "UTF-16 (little endian)",
            [0xfe, 0xff, ..] | [0, b'<', ..] => "UTF-16 (big endian)",
            _ => return Ok(()),
        };
        Err(JunitError::Encoding { line: 1, encoding: encoding.to_owned() })
    }

    /// Handles the start tag that was just read.
    fn handle_start_tag(&mut self) -> Result<Option<JunitItem>, JunitError> {
        let tag = &self.xml.tag;
        let line = tag.line;
        let text = |name| tag.attribute(name).to_owned();
        let (element, item) = match (self.open_elements.last(), tag.name()) {
            (None, "testsuites") => (Element::Root, Some(JunitItem::Root(parse_header(tag)))),
            (None, name) => return Err(JunitError::Root { line, name: name.to_owned() }),
            (Some(Element::Root), "testsuite") => {
                validate_numeric_attributes(tag)?;
                (Element::Suite, Some(JunitItem::Suite(parse_header(tag))))
            }
            (Some(Element::Suite), "properties") => (Element::Properties, None),
            (Some(Element::Properties), "property") => {
                let item = JunitItem::Property { name: text("name"), value: text("value"), line };
                (Element::Other, Some(item))
            }
            (Some(Element::Suite), "testcase") => {
                self.case = Some(Case { name: text("name"), line, state: CaseState::Passed });
                (Element::Case, None)
            }
            (Some(Element::Case), name) => {
                if let Some(case) = self.case.as_mut() {
                    case.state = case.state.after_child(name, tag.attribute("message"));
                }
                (Element::Other, None)
            }
            _ => (Element::Other, None),
        };
        self.open_elements.push(element);
        Ok(item)
    }
}

fn parse_header(tag: &Tag) -> Header {
    let number = |name| tag.attribute(name).trim().parse().ok();
    Header {
        line: tag.line,
        begun: GoTime::parse(&format!("{}Z", tag.attribute("timestamp"))).map(|t| t.to_unix().0),
        tests: number("tests"),
        disabled: number("disabled"),
        skipped: number("skipped"),
        errors: number("errors"),
        failures: number("failures"),
    }
}

/// Fails if `tests`, `failures`, or `time` is not a number, as the XML decoder of the CNCF's bot does.
fn validate_numeric_attributes(tag: &Tag) -> Result<(), JunitError> {
    for (key, value) in tag.attributes() {
        let (name, is_number) = match key {
            "tests" => ("tests", go::is_integer(value)),
            "failures" => ("failures", go::is_integer(value)),
            "time" => ("time", go::is_float(value)),
            _ => continue,
        };
        if !is_number {
            return Err(JunitError::Counter { line: tag.line, name, value: value.to_owned() });
        }
    }
    Ok(())
}

impl CaseState {
    /// The state after reading a child element of the case. As in the bot, `<skipped>` has the highest priority, then
    /// `<failure>`, then `<error>`.
    fn after_child(self, element: &str, message: &str) -> Self {
        match (self, element) {
            (Self::Skipped | Self::Pending, _) => self,
            (_, "skipped") if message == "pending" => Self::Pending,
            (_, "skipped") => Self::Skipped,
            (_, "failure") => Self::Failed,
            (Self::Passed, "error") => Self::Error,
            _ => self,
        }
    }

    /// Whether the case ran, but did not pass.
    pub fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::Error)
    }

    /// Whether the case ran.
    pub fn ran(self) -> bool {
        !matches!(self, Self::Skipped | Self::Pending)
    }
}

#[cfg(test)]
mod tests;

//! Parses Ginkgo label filters.
//!
//! The suite parses `labelFilter` with Ginkgo's `types.ParseLabelFilter`, which is authoritative. This module uses the
//! same grammar, so that mistakes are reported with their position before anything starts:
//!
//! ```text
//! filter  = term { ( "&&" | "||" | "," ) term }
//! term    = { "!" } ( "(" filter ")" | "/regexp/" | label | key ": " set-operation )
//! ```
//!
//! Set operations exist since Ginkgo 2.16. Older versions treat the text of a set operation as a plain label.

use multibeam_text::{fit_to_width, sanitize_line};

use super::{SetOperation, Token, normalize};

/// The characters that end a label.
const DELIMITERS: &str = "&|!,()/";

/// Ginkgo matches these names case-insensitively.
const SET_OPERATIONS: [(&str, SetOperation); 5] = [
    ("containsAny", SetOperation::ContainsAny),
    ("containsAll", SetOperation::ContainsAll),
    ("consistsOf", SetOperation::ConsistsOf),
    ("isSubsetOf", SetOperation::IsSubsetOf),
    ("isEmpty", SetOperation::IsEmpty),
];

/// How much of a filter a message quotes.
const MAX_QUOTED_WIDTH: usize = 60;

/// A syntax error in a filter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilterError {
    /// The index of the first invalid character, from 0.
    pub start: usize,
    /// How many characters are wrong.
    pub length: usize,
    /// The error, as a lower-case sentence fragment.
    pub message: String,
    /// How to fix the error.
    pub hint: String,
}

/// Splits a filter into tokens, and checks their order.
pub(super) fn parse(filter: &str) -> Result<Vec<Token>, FilterError> {
    let text = filter.chars().collect();
    FilterParser {
        text,
        position: 0,
        open_groups: Vec::new(),
        last_token: None,
        tokens: Vec::new(),
    }
    .read()
}

struct FilterParser {
    text: Vec<char>,
    position: usize,
    /// The positions of unclosed parentheses.
    open_groups: Vec<usize>,
    /// Where the last token begins, and whether a term must follow it: after an operator, `!`, or `(`.
    last_token: Option<(usize, bool)>,
    tokens: Vec<Token>,
}

impl FilterParser {
    fn read(mut self) -> Result<Vec<Token>, FilterError> {
        loop {
            self.skip_spaces();
            let from = self.position;
            let Some(&first) = self.text.get(from) else { break };
            let expects_term = self.last_token.is_none_or(|(_, needs_term)| needs_term);
            match first {
                '&' | '|' => {
                    if self.text.get(from + 1) != Some(&first) {
                        let hint = format!("write {first}{first}");
                        return Err(self.error(from, 1, format!("a single \"{first}\""), hint));
                    }
                    self.read_operator(from, 2, expects_term)?;
                }
                ',' => self.read_operator(from, 1, expects_term)?,
                ')' => self.close_group(from, expects_term)?,
                _ if !expects_term => {
                    let hint = "write &&, ||, or a comma before it".to_owned();
                    let message = "an operator is missing before this".to_owned();
                    return Err(self.error(from, self.text.len() - from, message, hint));
                }
                '!' | '(' => {
                    if first == '(' {
                        self.open_groups.push(from);
                    }
                    self.tokens.push(if first == '(' { Token::Open } else { Token::Not });
                    self.position += 1;
                    self.last_token = Some((from, true));
                }
                _ => {
                    let token = if first == '/' { self.read_regexp() } else { self.read_label()? };
                    self.tokens.push(token);
                    self.last_token = Some((from, false));
                }
            }
        }
        match (self.last_token, self.open_groups.last()) {
            (Some((from, true)), _) => {
                let hint = "a label, a /regexp/, or a group is missing".to_owned();
                Err(self.error(from, self.position - from, "nothing follows this".to_owned(), hint))
            }
            (_, Some(&from)) => {
                let message = "\"(\" without \")\"".to_owned();
                Err(self.error(from, 1, message, "close the group".to_owned()))
            }
            _ => Ok(self.tokens),
        }
    }

    fn read_operator(
        &mut self,
        from: usize,
        length: usize,
        expects_term: bool,
    ) -> Result<(), FilterError> {
        if expects_term {
            let hint = "a label, a /regexp/, or a group is missing before it".to_owned();
            return Err(self.error(
                from,
                length,
                "an operator with nothing before it".into(),
                hint,
            ));
        }
        self.tokens.push(if self.text[from] == '&' { Token::And } else { Token::Or });
        self.position += length;
        self.last_token = Some((from, true));
        Ok(())
    }

    fn close_group(&mut self, from: usize, expects_term: bool) -> Result<(), FilterError> {
        let Some(group_start) = self.open_groups.pop() else {
            let hint = "remove it, or open the group".to_owned();
            return Err(self.error(from, 1, "\")\" without \"(\"".to_owned(), hint));
        };
        if expects_term {
            let hint = "a label, a /regexp/, or a group is missing before \")\"".to_owned();
            let message = "an incomplete group".to_owned();
            return Err(self.error(group_start, from + 1 - group_start, message, hint));
        }
        self.tokens.push(Token::Close);
        self.position += 1;
        self.last_token = Some((from, false));
        Ok(())
    }

    /// Reads a `/regexp/`. If the closing slash is missing, the expression extends to the end of the filter, as in
    /// Ginkgo.
    fn read_regexp(&mut self) -> Token {
        self.position += 1;
        let from = self.position;
        let text = self.consume_until("/");
        self.position += 1;
        Token::Regexp { start: from, text }
    }

    /// A label or a set operation.
    fn read_label(&mut self) -> Result<Token, FilterError> {
        let from = self.position;
        let mut label = self.consume_until("&|!,()/:").trim().to_owned();
        if self.text.get(self.position) == Some(&':') {
            if self.text.get(self.position + 1) == Some(&' ') {
                if label.is_empty() {
                    let message = "a set operation without a key".to_owned();
                    return Err(self.error(from, 1, message, set_operation_hint()));
                }
                self.position += 1;
                return self.read_set_operation(&label, from);
            }
            let rest = self.consume_until(DELIMITERS);
            if rest.trim() == ":" {
                let message = "a key without a set operation".to_owned();
                return Err(self.error(from, self.position - from, message, set_operation_hint()));
            }
            label.push_str(rest.trim());
        }
        let lower = label.to_lowercase();
        let operation = SET_OPERATIONS.iter().find(|(operation, _)| {
            lower.find(&format!(" {}", operation.to_lowercase())).is_some_and(|index| index > 0)
        });
        match operation {
            None => Ok(Token::Label(normalize(&label))),
            Some((operation, _)) => {
                let message = format!("{operation} without a \":\" after its key");
                Err(self.error(from, self.position - from, message, set_operation_hint()))
            }
        }
    }

    fn read_set_operation(&mut self, key: &str, key_start: usize) -> Result<Token, FilterError> {
        self.skip_spaces();
        let from = self.position;
        let name = self.consume_until(" )");
        let candidate =
            SET_OPERATIONS.iter().find(|(candidate, _)| candidate.eq_ignore_ascii_case(&name));
        let Some(&(operation, kind)) = candidate else {
            let message = format!("{} is not a set operation", quote(&name));
            return Err(self.error(from, name.chars().count(), message, set_operation_hint()));
        };
        self.skip_spaces();
        let from = self.position;
        let argument = if self.text.get(from) == Some(&'{') {
            self.position += 1;
            let inner = self.consume_until("}");
            if self.position >= self.text.len() {
                let message = "\"{\" without \"}\"".to_owned();
                return Err(self.error(from, 1, message, "close the set".to_owned()));
            }
            self.position += 1;
            inner
        } else {
            self.consume_until(DELIMITERS).trim().to_owned()
        };
        let values = argument.split(',').map(normalize).collect();
        let token = Token::Set { key: normalize(key), operation: kind, values };
        if kind == SetOperation::IsEmpty {
            if argument.is_empty() {
                return Ok(token);
            }
            let message = format!("{operation} takes no argument");
            return Err(self.error(from, self.position - from, message, "remove it".to_owned()));
        }
        if argument.is_empty() {
            let message = format!("{operation} needs an argument");
            return Err(self.error(
                key_start,
                self.position - key_start,
                message,
                set_operation_hint(),
            ));
        }
        let is_invalid =
            |value: &str| value.is_empty() || value.contains(|c| DELIMITERS.contains(c));
        match argument.split(',').map(str::trim).find(|value| is_invalid(value)) {
            None => Ok(token),
            Some(value) => {
                let message = format!("{} cannot be a value in a set", quote(value));
                let hint = format!("a value must not be empty or contain any of {DELIMITERS}");
                Err(self.error(from, self.position - from, message, hint))
            }
        }
    }

    fn skip_spaces(&mut self) {
        while self.text.get(self.position) == Some(&' ') {
            self.position += 1;
        }
    }

    /// Reads up to the first of these characters.
    fn consume_until(&mut self, delimiters: &str) -> String {
        let rest = self.text.get(self.position..).unwrap_or_default();
        let text: String = rest.iter().take_while(|c| !delimiters.contains(**c)).collect();
        self.position += text.chars().count();
        text
    }

    fn error(&self, from: usize, length: usize, message: String, hint: String) -> FilterError {
        let length = length.min(self.text.len().saturating_sub(from)).max(1);
        FilterError { start: from, length, message, hint }
    }
}

fn set_operation_hint() -> String {
    format!(
        "such as \"Feature: containsAny {{A, B}}\" or \"Feature: isEmpty\"; the operations are {}",
        SET_OPERATIONS.map(|(name, _)| name).join(", ")
    )
}

fn quote(text: &str) -> String {
    format!("\"{}\"", fit_to_width(&sanitize_line(text), MAX_QUOTED_WIDTH))
}

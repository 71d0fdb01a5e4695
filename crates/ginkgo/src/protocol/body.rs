//! Collects the body of a request in bounded memory. Ginkgo does not notice if a message is refused, so
//! whatever can be made smaller is.

use bytes::Bytes;

use super::MessageError;
use crate::report::cut::{Cutter, TruncationError};

/// The body of a request, while it arrives.
#[derive(Debug)]
pub struct Body {
    path: String,
    limit: usize,
    state: State,
}

#[derive(Debug)]
enum State {
    Buffering(Vec<u8>),
    /// A report that is too large.
    Truncating(Cutter),
    /// Output that is too large. The reports have it as well.
    Dropped,
}

/// A body that has arrived.
#[derive(Debug)]
pub struct ReceivedBody {
    /// At most as many bytes as the limit.
    pub bytes: Bytes,
    /// The limit, if this is a report that was cut because of it.
    pub cut_at: Option<usize>,
}

impl Body {
    /// Begins a body for an endpoint. `content_length` is its length, or 0 if that is unknown.
    ///
    /// # Errors
    /// [`MessageError::TooLarge`] if it is longer than `limit`, and is needed whole.
    pub fn new(path: &str, limit: usize, content_length: usize) -> Result<Self, MessageError> {
        // The last report repeats all others of its process, and only reporting nodes of the suite see it.
        let limit = if path == "/suite-did-end" { limit / 4 } else { limit };
        let buffer = Vec::with_capacity(if content_length <= limit { content_length } else { 0 });
        let mut body = Self { path: path.to_owned(), limit, state: State::Buffering(buffer) };
        if content_length > limit {
            body.state = body.too_large_state()?;
        }
        Ok(body)
    }

    /// Takes the next bytes.
    ///
    /// # Errors
    /// [`MessageError`] if the body is too large and cannot be cut.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), MessageError> {
        match &mut self.state {
            State::Buffering(buffer) if buffer.len() + bytes.len() <= self.limit => {
                buffer.extend_from_slice(bytes);
                Ok(())
            }
            State::Buffering(buffer) => {
                let buffer = std::mem::take(buffer);
                self.state = self.too_large_state()?;
                self.push(&buffer)?;
                self.push(bytes)
            }
            State::Truncating(cutter) => {
                cutter.push(bytes).map_err(|TruncationError| self.too_large_error())
            }
            State::Dropped => Ok(()),
        }
    }

    /// Ends the body.
    #[must_use]
    pub fn finish(self) -> ReceivedBody {
        match self.state {
            State::Buffering(buffer) => ReceivedBody { bytes: buffer.into(), cut_at: None },
            State::Truncating(cutter) => {
                ReceivedBody { bytes: cutter.finish().into(), cut_at: Some(self.limit) }
            }
            State::Dropped => ReceivedBody { bytes: Bytes::new(), cut_at: None },
        }
    }

    fn too_large_state(&self) -> Result<State, MessageError> {
        match self.path.as_str() {
            "/did-run" => Ok(State::Truncating(Cutter::of_spec(self.limit))),
            "/suite-did-end" => Ok(State::Truncating(Cutter::of_suite(self.limit))),
            "/emit-output" | "/progress-report" | "/spec-will-run" => Ok(State::Dropped),
            _ => Err(self.too_large_error()),
        }
    }

    fn too_large_error(&self) -> MessageError {
        MessageError::TooLarge { path: self.path.clone(), limit: self.limit }
    }
}

//! Buffers a suite process's request body in bounded memory. Ginkgo does not notice if a message is rejected, so the
//! message would be lost silently. Instead, oversized reports are truncated, and oversized output is dropped.

use bytes::Bytes;

use super::MessageError;
use crate::report::cut::{ReportTruncator, TruncationError};

/// A request body that is being received.
#[derive(Debug)]
pub struct BodyBuffer {
    path: String,
    limit: usize,
    state: State,
}

#[derive(Debug)]
enum State {
    Buffering(Vec<u8>),
    /// A report that is too large.
    Truncating(ReportTruncator),
    /// The body is output that is too large. It can be dropped, because the spec reports repeat it.
    Dropped,
}

/// A completely received request body.
#[derive(Debug)]
pub struct ReceivedBody {
    /// At most as many bytes as the limit.
    pub bytes: Bytes,
    /// The limit, if the body is a report that was truncated to fit it.
    pub cut_at: Option<usize>,
}

impl BodyBuffer {
    /// Starts a body for an endpoint. `content_length` is 0 if the length is unknown.
    ///
    /// # Errors
    /// [`MessageError::TooLarge`] if the body is longer than `limit` and cannot be truncated.
    pub fn new(path: &str, limit: usize, content_length: usize) -> Result<Self, MessageError> {
        // The final suite report gets a lower limit: it only repeats the process's spec reports, and only the suite's
        // reporting nodes read it.
        let limit = if path == "/suite-did-end" { limit / 4 } else { limit };
        let buffer = Vec::with_capacity(if content_length <= limit { content_length } else { 0 });
        let mut body = Self { path: path.to_owned(), limit, state: State::Buffering(buffer) };
        if content_length > limit {
            body.state = body.too_large_state()?;
        }
        Ok(body)
    }

    /// Appends a chunk.
    ///
    /// # Errors
    /// [`MessageError`] if the body is too large and cannot be truncated.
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
            State::Truncating(truncator) => {
                truncator.push(bytes).map_err(|TruncationError| self.too_large_error())
            }
            State::Dropped => Ok(()),
        }
    }

    /// Returns the collected body.
    pub fn finish(self) -> ReceivedBody {
        match self.state {
            State::Buffering(buffer) => ReceivedBody { bytes: buffer.into(), cut_at: None },
            State::Truncating(truncator) => {
                ReceivedBody { bytes: truncator.finish().into(), cut_at: Some(self.limit) }
            }
            State::Dropped => ReceivedBody { bytes: Bytes::new(), cut_at: None },
        }
    }

    /// The state to switch to once the body exceeds the limit, or an error if the endpoint needs its whole body.
    fn too_large_state(&self) -> Result<State, MessageError> {
        match self.path.as_str() {
            "/did-run" => Ok(State::Truncating(ReportTruncator::of_spec(self.limit))),
            "/suite-did-end" => Ok(State::Truncating(ReportTruncator::of_suite(self.limit))),
            "/emit-output" | "/progress-report" | "/spec-will-run" => Ok(State::Dropped),
            _ => Err(self.too_large_error()),
        }
    }

    fn too_large_error(&self) -> MessageError {
        MessageError::TooLarge { path: self.path.clone(), limit: self.limit }
    }
}

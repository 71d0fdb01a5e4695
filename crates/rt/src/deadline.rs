//! Per-method deadlines for a gRPC server, so that no call keeps it busy forever.
//!
//! This is a custom layer, because the timeouts of tonic, tower, and tower-http are the same for all methods, and none
//! answers with `DEADLINE_EXCEEDED`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use multibeam_text::with_hint;
use tonic::Status;

use crate::layer::{CallFuture, CallResult, wrapping_layer};
use crate::limits;

/// A layer that returns `DEADLINE_EXCEEDED` for calls that are not answered in time, and drops their handler. As after
/// a broken connection, the client cannot know whether the call took effect.
///
/// A streamed response only has to start in time. It may then continue for as long as the connection lives. A
/// streamed request has to be complete in time, so methods with large requests get a deadline of their own,
/// or none.
#[derive(Clone, Debug, Default)]
pub struct Deadlines {
    table: Arc<BTreeMap<&'static str, Option<Duration>>>,
}

wrapping_layer!(Deadlines, WithDeadlines);

impl Deadlines {
    /// `limits::CALL_DEADLINE` for every method.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets another deadline for one method, such as `/package.Service/Method`.
    #[must_use]
    pub fn set(mut self, path: &'static str, deadline: Duration) -> Self {
        Arc::make_mut(&mut self.table).insert(path, Some(deadline));
        self
    }

    /// Removes the deadline of one method, for a stream that lasts as long as its connection. Pings
    /// (`limits::KEEP_ALIVE_INTERVAL`) detect a broken connection.
    #[must_use]
    pub fn without_deadline(mut self, path: &'static str) -> Self {
        Arc::make_mut(&mut self.table).insert(path, None);
        self
    }

    /// Whether a method overrides or disables the default deadline.
    pub fn has_override(&self, path: &str) -> bool {
        self.table.contains_key(path)
    }

    /// Limits the wait for an answer to the deadline of the method at `path`.
    fn wrap<E, F>(&self, path: String, response: F) -> CallFuture<E>
    where
        F: Future<Output = CallResult<E>> + Send + 'static,
    {
        let deadline = self.table.get(path.as_str()).unwrap_or(&Some(limits::CALL_DEADLINE));
        let Some(deadline) = *deadline else { return Box::pin(response) };
        let response = tokio::time::timeout(deadline, response);
        Box::pin(async move {
            response.await.unwrap_or_else(|_| {
                tracing::warn!(path, ?deadline, "ended a call that was not answered in time");
                let status = Status::deadline_exceeded(with_hint(
                    format!("no answer within {} s", deadline.as_secs()),
                    "the service is overloaded or stuck; try again",
                ));
                Ok(status.into_http())
            })
        })
    }
}

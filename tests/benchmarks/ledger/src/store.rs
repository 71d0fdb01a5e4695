//! What is measured: a store that answers when a majority of its members has a value.

use std::future::Future;

use tonic::Status;

/// A client of a replicated store.
pub(crate) trait Store: Clone + Send + Sync + 'static {
    /// The content of one call.
    type Item: Clone + Send + Sync + 'static;

    /// Makes an item durable. Errors that cannot be solved by repeating the call end the measurement.
    fn put(&self, item: Self::Item) -> impl Future<Output = Result<(), Status>> + Send;
}

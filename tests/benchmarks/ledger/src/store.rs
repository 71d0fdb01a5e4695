//! The interface of the benchmarked stores, which acknowledge a value once a majority of members has it.

use std::future::Future;

use tonic::Status;

/// A client of a replicated store.
pub(crate) trait Store: Clone + Send + Sync + 'static {
    /// The content of one call.
    type Item: Clone + Send + Sync + 'static;

    /// Makes an item durable. Errors that cannot be solved by repeating the call end the measurement.
    fn put(&self, item: Self::Item) -> impl Future<Output = Result<(), Status>> + Send;
}

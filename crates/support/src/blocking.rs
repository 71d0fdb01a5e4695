//! Async work for callers that are not async.

use std::io;

/// Runs a future to completion on a new single-threaded runtime.
///
/// # Errors
/// When the runtime cannot be created.
pub fn block_on<T>(future: impl Future<Output = T>) -> io::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    Ok(runtime.block_on(future))
}

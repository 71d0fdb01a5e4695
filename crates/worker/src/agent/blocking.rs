//! Keeps the worker alive while a task waits for the disk.

use tokio::runtime::{Handle, RuntimeFlavor};

/// Runs a future that does blocking file I/O. While it waits for a stalled disk, other threads take over the runtime's
/// other tasks. Otherwise a few such waits would stop the heartbeats, and all suite processes would lose their lease.
pub(super) async fn with_blocking_io<T>(work: impl Future<Output = T>) -> T {
    if Handle::current().runtime_flavor() != RuntimeFlavor::MultiThread {
        return work.await;
    }
    let mut work = std::pin::pin!(work);
    std::future::poll_fn(|context| tokio::task::block_in_place(|| work.as_mut().poll(context)))
        .await
}

//! Keeps the worker alive while a task waits for the disk, or works through a large report.
//!
//! Meanwhile, another thread takes over the runtime's other tasks. Otherwise one such task could stop the heartbeats,
//! and all suite processes would lose their lease.

use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::runtime::{Handle, RuntimeFlavor};

/// Less data than this is processed sooner than another thread takes over.
const LARGE_INPUT_BYTES: usize = 128 << 10;

/// Runs a future that does blocking file I/O.
pub(crate) async fn with_blocking_io<T>(work: impl Future<Output = T>) -> T {
    let mut work = std::pin::pin!(work);
    std::future::poll_fn(|context| block_in_place(|| work.as_mut().poll(context))).await
}

/// Runs a computation whose time grows with its input of this many bytes.
pub(crate) fn compute<T>(input_bytes: usize, work: impl FnOnce() -> T) -> T {
    if input_bytes < LARGE_INPUT_BYTES { work() } else { block_in_place(work) }
}

/// Locks a mutex that another task may hold during [`compute`].
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    let wait = || mutex.lock().unwrap_or_else(PoisonError::into_inner);
    mutex.try_lock().unwrap_or_else(|_| block_in_place(wait))
}

fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

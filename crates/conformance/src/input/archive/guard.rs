//! Counts the bytes before and after decompression, and stops at limits that no real archive reaches.

use std::cell::Cell;
use std::io::{self, Read};
use std::rc::Rc;
use std::sync::Arc;

use crate::limits::{ARCHIVE, HEADERS, RATIO, RATIO_FROM};

/// The limit that was reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum LimitReached {
    #[error("more than {ARCHIVE} bytes after decompression")]
    Size,
    #[error("more than {RATIO} bytes from each compressed byte, as in a decompression bomb")]
    Ratio,
    #[error("an entry has a header of more than {HEADERS} bytes")]
    Header,
}

/// How many compressed bytes were read. Shared by [`Metered`] and [`Guard`].
#[derive(Clone, Default)]
pub(super) struct CompressedBytes(Rc<Cell<u64>>);

/// Counts the compressed bytes.
pub(super) struct Metered<R> {
    inner: R,
    passed: CompressedBytes,
}

// === impl Metered ===

impl<R: Read> Metered<R> {
    pub(super) fn new(inner: R, passed: CompressedBytes) -> Self {
        Self { inner, passed }
    }
}

impl<R: Read> Read for Metered<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(out)?;
        self.passed.0.set(self.passed.0.get() + count as u64);
        Ok(count)
    }
}

/// How many bytes the current header can still have. Shared with the code that reads the archive.
#[derive(Clone, Default)]
pub(super) struct Budget(Rc<Cell<Option<u64>>>);

// === impl Budget ===

impl Budget {
    pub(super) fn begin_header(&self) {
        self.0.set(Some(HEADERS));
    }

    pub(super) fn end_header(&self) {
        self.0.set(None);
    }
}

/// Counts the decompressed bytes, and enforces the limits.
pub(super) struct Guard<R> {
    inner: R,
    went_in: CompressedBytes,
    came_out: u64,
    budget: Budget,
    /// The first error. A decoder reports a wrong checksum only once, maybe to the reader of an entry, who goes on.
    failure: Option<String>,
}

// === impl Guard ===

impl<R: Read> Guard<R> {
    pub(super) fn new(inner: R, went_in: CompressedBytes) -> Self {
        Self { inner, went_in, came_out: 0, budget: Budget::default(), failure: None }
    }

    pub(super) fn budget(&self) -> Budget {
        self.budget.clone()
    }

    fn reached(&self) -> Option<LimitReached> {
        if self.came_out > ARCHIVE {
            return Some(LimitReached::Size);
        }
        let ratio = self.came_out / self.went_in.0.get().max(1);
        if self.came_out > RATIO_FROM && ratio > RATIO {
            return Some(LimitReached::Ratio);
        }
        (self.budget.0.get() == Some(0)).then_some(LimitReached::Header)
    }
}

impl<R: Read> Read for Guard<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if let Some(limit) = self.reached() {
            return Err(io::Error::other(limit));
        } else if let Some(failure) = &self.failure {
            return Err(io::Error::other(failure.clone()));
        }
        let count = self.inner.read(out).inspect_err(|error| {
            self.failure = (error.kind() != io::ErrorKind::Interrupted).then(|| error.to_string());
        })?;
        self.came_out += count as u64;
        if let Some(left) = self.budget.0.get() {
            self.budget.0.set(Some(left.saturating_sub(count as u64)));
        }
        Ok(count)
    }
}

/// The limit that caused an error, even if other errors wrap it.
pub(super) fn limit_of(error: &io::Error) -> Option<LimitReached> {
    let mut cause: &(dyn std::error::Error + 'static) = error.get_ref()?;
    loop {
        if let Some(limit) = cause.downcast_ref::<LimitReached>() {
            return Some(*limit);
        }
        let wrapped = cause.downcast_ref::<io::Error>();
        let shared = || cause.downcast_ref::<Arc<io::Error>>().map(Arc::as_ref);
        cause = match wrapped.or_else(shared) {
            Some(inner) => inner.get_ref()?,
            None => cause.source()?,
        };
    }
}

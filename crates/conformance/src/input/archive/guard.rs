//! Protects against decompression bombs by limiting an archive's decompressed size and compression ratio.

use std::cell::Cell;
use std::io::{self, Read};
use std::sync::Arc;

use multibeam_files::HeaderTooLarge;

use crate::limits::{
    MAX_ARCHIVE_BYTES, MAX_COMPRESSION_RATIO, MAX_ENTRY_HEADER_BYTES, RATIO_EXEMPT_BYTES,
};

/// The limit that was reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum LimitReached {
    #[error("more than {MAX_ARCHIVE_BYTES} bytes after decompression")]
    Size,
    #[error(
        "more than {MAX_COMPRESSION_RATIO} bytes from each compressed byte, as in a decompression bomb"
    )]
    Ratio,
    #[error("an entry has a header of more than {MAX_ENTRY_HEADER_BYTES} bytes")]
    Header,
}

/// Counts the decompressed bytes, and enforces the limits.
pub(super) struct DecompressionGuard<'a, R> {
    inner: R,
    compressed: &'a Cell<u64>,
    decompressed: u64,
    /// The first error, repeated on later reads. A decoder reports a wrong checksum only once, and the parser of an
    /// entry may ignore that error.
    failure: Option<String>,
}

impl<'a, R: Read> DecompressionGuard<'a, R> {
    pub(super) fn new(inner: R, compressed: &'a Cell<u64>) -> Self {
        Self { inner, compressed, decompressed: 0, failure: None }
    }

    fn exceeded_limit(&self) -> Option<LimitReached> {
        if self.decompressed > MAX_ARCHIVE_BYTES {
            return Some(LimitReached::Size);
        }
        let ratio = self.decompressed / self.compressed.get().max(1);
        (self.decompressed > RATIO_EXEMPT_BYTES && ratio > MAX_COMPRESSION_RATIO)
            .then_some(LimitReached::Ratio)
    }
}

impl<R: Read> Read for DecompressionGuard<'_, R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if let Some(limit) = self.exceeded_limit() {
            return Err(io::Error::other(limit));
        } else if let Some(failure) = &self.failure {
            return Err(io::Error::other(failure.clone()));
        }
        let count = self.inner.read(out).inspect_err(|error| {
            self.failure = (error.kind() != io::ErrorKind::Interrupted).then(|| error.to_string());
        })?;
        self.decompressed += count as u64;
        Ok(count)
    }
}

/// The limit that caused an error, even if other errors wrap it.
pub(super) fn find_limit_cause(error: &io::Error) -> Option<LimitReached> {
    let mut cause: &(dyn std::error::Error + 'static) = error.get_ref()?;
    loop {
        if let Some(limit) = cause.downcast_ref::<LimitReached>() {
            return Some(*limit);
        } else if cause.is::<HeaderTooLarge>() {
            return Some(LimitReached::Header);
        }
        let wrapped = cause.downcast_ref::<io::Error>();
        let shared = || cause.downcast_ref::<Arc<io::Error>>().map(Arc::as_ref);
        cause = match wrapped.or_else(shared) {
            Some(inner) => inner.get_ref()?,
            None => cause.source()?,
        };
    }
}

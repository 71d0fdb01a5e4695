//! Decompresses zstd data from other processes, up to a size limit.

use std::cell::Cell;
use std::io;

use multibeam_files::read_at_most;
use zstd::stream::read::Decoder;
use zstd::zstd_safe::DCtx;

/// The largest decompression context that a thread keeps for its next call, in bytes.
const MAX_CACHED_CONTEXT_BYTES: usize = 512 << 10;

thread_local! {
    /// Reused, because creating a context takes longer than decompressing a report.
    static CONTEXT: Cell<Option<DCtx<'static>>> = const { Cell::new(None) };
}

/// The data is larger than allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is larger than {most} bytes when it is unpacked, which is the limit")]
pub struct TooLarge {
    /// The limit, in bytes.
    pub most: usize,
}

/// Decompresses zstd data as a stream: whatever size the data claims, not much more than `max_bytes` is ever in memory.
///
/// # Errors
/// [`TooLarge`] within an error of kind [`io::ErrorKind::InvalidData`], or another error if the data is
/// damaged.
pub fn decompress_bounded(compressed: &[u8], max_bytes: usize) -> io::Result<Vec<u8>> {
    let mut context = CONTEXT.take().unwrap_or_default();
    let bytes = read_at_most(Decoder::with_context(compressed, &mut context), max_bytes as u64)?
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, TooLarge { most: max_bytes }))?;
    // Cache the context only on success: after an error it would be in the middle of a frame.
    CONTEXT.set(Some(context).filter(|context| context.sizeof() <= MAX_CACHED_CONTEXT_BYTES));
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_is_unpacked_up_to_the_limit() {
        let plain = vec![7; 100_000];
        let compressed = zstd::bulk::compress(&plain, 1).unwrap();
        assert_eq!(decompress_bounded(&compressed, plain.len()).unwrap(), plain);
        let error = decompress_bounded(&compressed, plain.len() - 1).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        assert!(error.to_string().contains("larger than 99999 bytes"), "{error}");
        assert!(decompress_bounded(b"no zstd", 10).is_err());
        let cut = decompress_bounded(&compressed[..compressed.len() / 2], plain.len()).unwrap_err();
        assert_eq!(cut.kind(), io::ErrorKind::UnexpectedEof);
        for _ in 0..2 {
            assert_eq!(
                decompress_bounded(&compressed, plain.len()).unwrap(),
                plain,
                "nothing of a call stays"
            );
        }
    }

    #[test]
    fn a_bomb_is_not_unpacked() {
        // Concatenated frames: 64 GiB of zeros, compressed to two megabytes.
        let frame = zstd::bulk::compress(&vec![0; 16 << 20], 19).unwrap();
        let bomb = frame.repeat(4096);
        let error = decompress_bounded(&bomb, 1 << 20).unwrap_err();
        assert!(error.to_string().contains("larger than 1048576 bytes"), "{error}");
    }
}

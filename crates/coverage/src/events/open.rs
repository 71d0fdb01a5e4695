//! Opens an audit log, and detects its compression and text encoding.

use std::io::{self, BufReader, Read};

use encoding_rs_io::DecodeReaderBytes;
use multibeam_files::{ArchiveFormat, Gzip, read_head};
use multibeam_text::with_hint;

/// How many leading bytes are used to detect a log's format.
pub(super) const HEAD_BYTES: usize = 64 << 10;

/// Any reader.
pub(crate) type BoxedReader = Box<dyn Read + Send>;

/// Decompresses a log and decodes it to UTF-8. Returns its first bytes, and a reader of the whole log.
pub(super) fn open_decoded(input: BoxedReader) -> io::Result<(Vec<u8>, BoxedReader)> {
    peek_head(Box::new(DecodeReaderBytes::new(decompress(input)?)))
}

/// Decompresses a log if it is compressed.
pub(super) fn decompress(mut input: BoxedReader) -> io::Result<BoxedReader> {
    let magic = read_head(&mut input, 18)?;
    let format = ArchiveFormat::from_head(&magic);
    let stream = BufReader::with_capacity(HEAD_BYTES, io::Cursor::new(magic).chain(input));
    let unsupported = |name: &str| {
        let message = with_hint(format!("expected gzip or zstd, found {name}"), "unpack it first");
        Err(io::Error::new(io::ErrorKind::InvalidData, message))
    };
    match format {
        Some(ArchiveFormat::Gzip) => Ok(Box::new(Gzip::new(stream))),
        Some(ArchiveFormat::Zstd) => Ok(Box::new(zstd::Decoder::with_buffer(stream)?)),
        Some(ArchiveFormat::Zip) => unsupported("zip"),
        Some(ArchiveFormat::Other(name)) => unsupported(name),
        _ => Ok(Box::new(stream)),
    }
}

/// Returns the first bytes, and a reader that still yields the whole input.
pub(super) fn peek_head(mut input: BoxedReader) -> io::Result<(Vec<u8>, BoxedReader)> {
    let mut head = Vec::new();
    let read_result = Read::by_ref(&mut input).take(HEAD_BYTES as u64).read_to_end(&mut head);
    let replay = io::Cursor::new(head.clone());
    let stream: BoxedReader = match read_result {
        Ok(_) => Box::new(replay.chain(input)),
        // The bytes before the error may contain events, so return them first and the error afterwards.
        Err(error) if !head.is_empty() => Box::new(replay.chain(DeferredError(Some(error)))),
        Err(error) => return Err(error),
    };
    Ok((head, stream))
}

/// A reader that returns a stored error once.
struct DeferredError(Option<io::Error>);

impl Read for DeferredError {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        self.0.take().map_or(Ok(0), Err)
    }
}

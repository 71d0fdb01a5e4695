//! Opens an audit log, and detects its compression and text encoding.

use std::io::{self, BufReader, Read};

use encoding_rs_io::DecodeReaderBytes;
use multibeam_files::{Gzip, read_head};

/// How many leading bytes are used to detect a log's format.
pub(super) const HEAD_BYTES: usize = 64 << 10;

/// Any reader.
pub(crate) type BoxedReader = Box<dyn Read + Send>;

/// Decompresses a log and decodes it to UTF-8. Returns its first bytes, and a reader of the whole log.
pub(super) fn open_decoded(input: BoxedReader) -> io::Result<(Vec<u8>, BoxedReader)> {
    let (start, input) = peek_head(decompress(input)?)?;
    match start[..] {
        // Windows tools write these byte order marks.
        [0xef, 0xbb, 0xbf, ..] | [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => {
            peek_head(Box::new(DecodeReaderBytes::new(input)))
        }
        _ => Ok((start, input)),
    }
}

/// Decompresses a log if it is compressed.
pub(super) fn decompress(mut input: BoxedReader) -> io::Result<BoxedReader> {
    let magic = read_head(&mut input, 4)?;
    let kind = <[u8; 4]>::try_from(magic.as_slice()).unwrap_or_default();
    let stream = BufReader::with_capacity(HEAD_BYTES, io::Cursor::new(magic).chain(input));
    let unsupported = |name: &str| {
        let message = format!("expected gzip or zstd, found {name} (hint: unpack it first)");
        Err(io::Error::new(io::ErrorKind::InvalidData, message))
    };
    match kind {
        [0x1f, 0x8b, ..] => Ok(Box::new(Gzip::new(stream))),
        // The second pattern is a skippable frame, which pzstd writes first.
        [0x28, 0xb5, 0x2f, 0xfd] | [0x50..=0x5f, 0x2a, 0x4d, 0x18] => {
            Ok(Box::new(zstd::Decoder::with_buffer(stream)?))
        }
        [0xfd, b'7', b'z', b'X'] => unsupported("xz"),
        [b'B', b'Z', b'h', _] => unsupported("bzip2"),
        [b'P', b'K', 3, 4] => unsupported("zip"),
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

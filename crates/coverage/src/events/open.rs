//! Opens a log, however it is compressed and encoded.

use std::io::{self, BufReader, Read};

use encoding_rs_io::DecodeReaderBytes;
use multibeam_files::{Gzip, read_head};

/// How much of the beginning of a log decides its form.
pub(super) const BEGIN: usize = 64 << 10;

/// Any reader.
pub(crate) type Input = Box<dyn Read + Send>;

/// Opens a log, whatever it is compressed with, as UTF-8. Also returns its beginning.
pub(super) fn open(input: Input) -> io::Result<(Vec<u8>, Input)> {
    let (start, input) = begin(unpack(input)?)?;
    match start[..] {
        // Windows writes these marks.
        [0xef, 0xbb, 0xbf, ..] | [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => {
            begin(Box::new(DecodeReaderBytes::new(input)))
        }
        _ => Ok((start, input)),
    }
}

/// Unpacks a log if it is packed.
pub(super) fn unpack(mut input: Input) -> io::Result<Input> {
    let magic = read_head(&mut input, 4)?;
    let kind = <[u8; 4]>::try_from(magic.as_slice()).unwrap_or_default();
    let whole = BufReader::with_capacity(BEGIN, io::Cursor::new(magic).chain(input));
    let other = |name: &str| {
        let why = format!("expected gzip or zstd, found {name} (hint: unpack it first)");
        Err(io::Error::new(io::ErrorKind::InvalidData, why))
    };
    match kind {
        [0x1f, 0x8b, ..] => Ok(Box::new(Gzip::new(whole))),
        // The second is a frame that can be skipped. pzstd begins with one.
        [0x28, 0xb5, 0x2f, 0xfd] | [0x50..=0x5f, 0x2a, 0x4d, 0x18] => {
            Ok(Box::new(zstd::Decoder::with_buffer(whole)?))
        }
        [0xfd, b'7', b'z', b'X'] => other("xz"),
        [b'B', b'Z', b'h', _] => other("bzip2"),
        [b'P', b'K', 3, 4] => other("zip"),
        _ => Ok(Box::new(whole)),
    }
}

/// Reads the beginning, and gives back a reader of the whole.
pub(super) fn begin(mut input: Input) -> io::Result<(Vec<u8>, Input)> {
    let mut begin = Vec::new();
    let ended = Read::by_ref(&mut input).take(BEGIN as u64).read_to_end(&mut begin);
    let again = io::Cursor::new(begin.clone());
    let whole: Input = match ended {
        Ok(_) => Box::new(again.chain(input)),
        // A file that is cut this early may still have events.
        Err(error) if !begin.is_empty() => Box::new(again.chain(Broken(Some(error)))),
        Err(error) => return Err(error),
    };
    Ok((begin, whole))
}

/// Fails as another reader did.
struct Broken(Option<io::Error>);

impl Read for Broken {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        self.0.take().map_or(Ok(0), Err)
    }
}

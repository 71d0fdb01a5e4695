//! Reads audit logs: JSON lines, lists of events, and JSON over several lines, compressed by gzip or zstd or not, in
//! UTF-8 or UTF-16.
//!
//! One thread reads and unpacks, others read the lines, and the caller gets what they say in the order of the file.
//! So the memory does not depend on the size of a log.

mod blocks;
mod digest;
mod elements;
mod lines;
mod record;
mod usual;

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::sync::mpsc::sync_channel;
use std::thread;

use encoding_rs_io::DecodeReaderBytes;
use serde::de::IgnoredAny;

use blocks::{Block, Blocks};
pub(crate) use digest::{Digest, Example, Key, digest};
pub use lines::{Problem, reduce};
pub(crate) use lines::{events, split};
pub(crate) use record::Record;
pub(crate) use usual::Usual;

/// How much of the beginning of a log decides its form.
const BEGIN: usize = 64 << 10;

/// More threads than this would wait for the one that reads.
const THREADS: usize = 8;

/// How many blocks and answers wait for each thread.
const WAITING: usize = 2;

/// Any reader.
type Input = Box<dyn Read + Send>;

/// Opens a log, whatever it is compressed with, as UTF-8.
pub(crate) fn open(path: &Path) -> io::Result<Input> {
    let (begin, input) = begin(unpack(Box::new(File::open(path)?))?)?;
    Ok(match begin[..] {
        // Windows writes these marks.
        [0xef, 0xbb, 0xbf, ..] | [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => {
            Box::new(DecodeReaderBytes::new(input))
        }
        _ => input,
    })
}

/// Unpacks a log if it is packed.
fn unpack(mut input: Input) -> io::Result<Input> {
    let mut magic = Vec::new();
    Read::by_ref(&mut input).take(4).read_to_end(&mut magic)?;
    let kind = <[u8; 4]>::try_from(magic.as_slice()).unwrap_or_default();
    let whole = BufReader::with_capacity(BEGIN, io::Cursor::new(magic).chain(input));
    let other = |name: &str| {
        let why = format!("expected gzip or zstd, found {name} (hint: unpack it first)");
        Err(io::Error::new(io::ErrorKind::InvalidData, why))
    };
    match kind {
        [0x1f, 0x8b, ..] => Ok(Box::new(flate2::bufread::MultiGzDecoder::new(whole))),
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

/// Whether a file looks like an audit log.
pub(crate) fn is_log(path: &Path) -> bool {
    let begin = open(path).and_then(|input| begin(input).map(|(begin, _)| begin));
    let signs = ["\"audit.k8s.io/", "\"auditID\""];
    begin.is_ok_and(|begin| {
        signs.iter().any(|sign| memchr::memmem::find(&begin, sign.as_bytes()).is_some())
    })
}

/// Reads the beginning, and gives back a reader of the whole.
fn begin(mut input: Input) -> io::Result<(Vec<u8>, Input)> {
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

/// Brings one event on each line, if that is not so.
fn lines(input: Input) -> io::Result<Input> {
    let (begin, input) = begin(input)?;
    let depth = elements::depth(&begin);
    let mut lines = begin.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty());
    let is_object = |line: &[u8]| {
        line.trim_ascii().starts_with(b"{") && serde_json::from_slice::<IgnoredAny>(line).is_ok()
    };
    let first = lines.next().unwrap_or_default();
    let is_begun = serde_json::from_slice::<IgnoredAny>(first).is_err_and(|error| error.is_eof());
    let is_spread = begin.len() > first.len() || depth > 0;
    if depth == 1 || is_begun && is_spread && !lines.any(is_object) {
        return Ok(Box::new(elements::Elements::new(input, depth)));
    }
    Ok(input)
}

/// What a thread is given.
enum Work<T> {
    Open(Block),
    /// Large blocks are read at once, so that only one of them is in memory.
    Done(T),
}

/// Reads a log. Several threads call `look` with whole lines, and with how many were left out before them because
/// they are too long. `take` gets the answers in the order of the file.
///
/// # Errors
/// What `take` fails with. The second result says whether the log itself could be read to its end.
pub(crate) fn read<T: Send, E>(
    input: Input,
    look: impl Fn(&[u8], u64) -> T + Sync,
    mut take: impl FnMut(T) -> Result<(), E>,
) -> Result<io::Result<()>, E> {
    let mut blocks = match lines(input) {
        Ok(input) => Blocks::new(input),
        Err(error) => return Ok(Err(error)),
    };
    let threads = thread::available_parallelism().map_or(1, |count| count.get().min(THREADS));
    let look = &|block: Block| look(&block.text, block.too_long);
    thread::scope(|scope| {
        let (mut to_read, mut digests) = (Vec::new(), Vec::new());
        for _ in 0..threads {
            let (give, get) = sync_channel(WAITING);
            let (answer, answers) = sync_channel(WAITING);
            scope.spawn(move || {
                for work in get {
                    let found = match work {
                        Work::Open(block) => look(block),
                        Work::Done(found) => found,
                    };
                    if answer.send(found).is_err() {
                        break;
                    }
                }
            });
            to_read.push(give);
            digests.push(answers);
        }
        // Each thread gets its blocks in turn, so the answers come in the order of the file.
        let reader = scope.spawn(move || {
            let mut ended = Ok(());
            for give in to_read.iter().cycle() {
                let block = blocks.next().or_else(|error| {
                    ended = Err(error);
                    blocks.next()
                });
                let Ok(Some(block)) = block else { break };
                let work =
                    if block.is_large() { Work::Done(look(block)) } else { Work::Open(block) };
                if give.send(work).is_err() {
                    break;
                }
            }
            ended
        });
        for answers in digests.iter().cycle() {
            let Ok(digest) = answers.recv() else { break };
            take(digest)?;
        }
        drop(digests);
        Ok(reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

#[cfg(test)]
mod tests;

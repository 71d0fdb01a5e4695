//! Reads audit logs: JSON lines, lists of events, and JSON over several lines, compressed by gzip or zstd or not, in
//! UTF-8 or UTF-16; also in archives, and as providers export them.
//!
//! One thread reads and unpacks, others read the lines, and the caller gets what they say in the order of the file.
//! So the memory does not depend on the size of a log.

mod archive;
mod blocks;
mod digest;
mod elements;
mod fast_path;
mod lines;
mod open;
mod providers;
mod record;
mod wrapped;

use std::io;
use std::sync::mpsc::sync_channel;
use std::thread;

use serde::de::IgnoredAny;

pub(crate) use archive::{Found, each_log, is_log};
use blocks::{Block, Blocks};
pub(crate) use digest::{Digest, Example, Key, digest};
pub(crate) use fast_path::FastPath;
pub use lines::reduce;
pub(crate) use lines::{events, split};
use open::{BEGIN, Input, begin};
pub use record::Problem;
pub(crate) use record::Record;

/// The most threads that parse events. More would only wait for the thread that reads.
const THREADS: usize = 8;

/// How many blocks and answers wait for each thread.
const WAITING: usize = 2;

/// Converts a log to one event on each line, unless it has that form already.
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
    // Amazon's Firehose puts nothing between two objects.
    let is_joined = first.len() == BEGIN && first.starts_with(b"{") && !is_begun;
    if depth == 1 || is_joined || is_begun && is_spread && !lines.any(is_object) {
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

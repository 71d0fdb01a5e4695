//! Reads Kubernetes audit logs: JSON lines, event lists, or multi-line JSON; plain, gzip, or zstd; UTF-8 or UTF-16.
//! Also reads logs in archives, and the export formats of cloud providers.
//!
//! One thread reads and decompresses, other threads parse blocks of lines, and the caller receives the results in file
//! order. Memory use does not depend on the size of a log.

mod archive;
mod block_summary;
mod blocks;
mod fast_path;
mod json_lines;
mod lines;
mod open;
mod parts;
mod providers;
mod record;
mod wrapped;

use std::io;
use std::sync::mpsc::sync_channel;
use std::thread;

use serde::de::IgnoredAny;

pub(crate) use archive::{LogCandidate, for_each_log, is_log_or_archive};
pub(crate) use block_summary::{BlockSummary, ExampleRequest, RequestKey, summarize_block};
use blocks::{Block, BlockReader};
pub(crate) use fast_path::FastEventParser;
pub use lines::redact_to_log_lines;
pub(crate) use lines::{for_each_event, split_lines};
use open::{BoxedReader, HEAD_BYTES, peek_head};
pub(crate) use record::AuditRecord;
pub use record::LineError;

/// The limit on parser threads. More would only wait for the reader thread.
const MAX_THREADS: usize = 8;

/// How many blocks, and how many results, can be queued for each parser thread.
const QUEUE_CAPACITY: usize = 2;

/// Converts a log to JSON lines if its first bytes show another layout: a container's log, a JSON array or event list,
/// objects concatenated without newlines, or objects that span several lines. Otherwise returns it unchanged.
fn to_json_lines(input: BoxedReader) -> io::Result<BoxedReader> {
    let (head, input) = peek_head(input)?;
    if parts::is_container_log(&head) {
        return Ok(Box::new(parts::JoinedLines::new(input)));
    }
    let event_nesting_depth = json_lines::event_depth(&head);
    let mut lines = head.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty());
    let is_object = |line: &[u8]| {
        line.trim_ascii().starts_with(b"{") && serde_json::from_slice::<IgnoredAny>(line).is_ok()
    };
    let first_line = lines.next().unwrap_or_default();
    let is_incomplete =
        serde_json::from_slice::<IgnoredAny>(first_line).is_err_and(|error| error.is_eof());
    let is_multiline = head.len() > first_line.len() || event_nesting_depth > 0;
    // Amazon Data Firehose concatenates objects without newlines, so the first line fills the whole sample.
    let is_concatenated =
        first_line.len() == HEAD_BYTES && first_line.starts_with(b"{") && !is_incomplete;
    if event_nesting_depth == 1
        || is_concatenated
        || is_incomplete && is_multiline && !lines.any(is_object)
    {
        return Ok(Box::new(json_lines::JsonLinesReader::new(input, event_nesting_depth)));
    }
    Ok(input)
}

/// A work item for a parser thread.
enum Work<T> {
    Unparsed(Block),
    /// The result for a large block. The reader thread parses such blocks itself, so that only one is in memory at a
    /// time.
    Parsed(T),
}

/// Reads a log. Several threads call `parse` with a block of whole lines, and the number of overlong lines that were
/// skipped before it. `consume` receives the results in file order.
///
/// # Errors
/// The outer error comes from `consume`. The inner error means that the log could not be read to its end.
pub(crate) fn parse_log_in_parallel<T: Send, E>(
    input: BoxedReader,
    parse: impl Fn(&[u8], u64) -> T + Sync,
    mut consume: impl FnMut(T) -> Result<(), E>,
) -> Result<io::Result<()>, E> {
    let mut blocks = match to_json_lines(input) {
        Ok(input) => BlockReader::new(input),
        Err(error) => return Ok(Err(error)),
    };
    let threads = thread::available_parallelism().map_or(1, |count| count.get().min(MAX_THREADS));
    let parse = &|block: Block| parse(&block.text, block.skipped_lines);
    thread::scope(|scope| {
        let mut work_senders = Vec::new();
        let mut result_receivers = Vec::new();
        for _ in 0..threads {
            let (work_sender, work_receiver) = sync_channel(QUEUE_CAPACITY);
            let (result_sender, result_receiver) = sync_channel(QUEUE_CAPACITY);
            scope.spawn(move || {
                for work in work_receiver {
                    let parsed = match work {
                        Work::Unparsed(block) => parse(block),
                        Work::Parsed(parsed) => parsed,
                    };
                    if result_sender.send(parsed).is_err() {
                        break;
                    }
                }
            });
            work_senders.push(work_sender);
            result_receivers.push(result_receiver);
        }
        // Blocks are distributed round-robin, so collecting the results round-robin restores the file order.
        let reader = scope.spawn(move || {
            let mut read_result = Ok(());
            for work_sender in work_senders.iter().cycle() {
                let block = blocks.next().or_else(|error| {
                    read_result = Err(error);
                    blocks.next()
                });
                let Ok(Some(block)) = block else { break };
                let work = if block.is_large() {
                    Work::Parsed(parse(block))
                } else {
                    Work::Unparsed(block)
                };
                if work_sender.send(work).is_err() {
                    break;
                }
            }
            read_result
        });
        for result_receiver in result_receivers.iter().cycle() {
            let Ok(parsed_block) = result_receiver.recv() else { break };
            consume(parsed_block)?;
        }
        drop(result_receivers);
        Ok(reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

#[cfg(test)]
mod tests;

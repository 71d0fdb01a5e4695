//! Standard output and error of a process that must not wait for them: a pipe may be unread, a terminal paused, or a
//! file on a stalled disk.
//!
//! After [`start_queues`], a thread writes each stream, and all others only add to its bounded queue. If both streams
//! are the same file, they share the queue, so their order is kept. Before that, writes go straight to the stream.
//!
//! | writer | waits | if the queue is full |
//! |---|---|---|
//! | [`Stderr`] | never | drops lines, and later says how many |
//! | [`QueuedStdout`] | not for its own write | waits |
//! | [`Stdout`] | until its bytes are written | waits |

mod queue;

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::os::unix::fs::MetadataExt as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use self::queue::{ErrorSlot, Queue, Stream};
use crate::blocking::BlockingWriter;

static QUEUES: OnceLock<Option<Queues>> = OnceLock::new();

static ARE_WAITS_LIMITED: AtomicBool = AtomicBool::new(false);

struct Queues {
    stdout: Arc<Queue>,
    stderr: Arc<Queue>,
}

fn queues() -> Option<&'static Queues> {
    QUEUES.get()?.as_ref()
}

/// Starts the threads that write the streams. From now on, call [`flush`] before the process ends.
pub fn start_queues() {
    // If no thread can be started, writes stay direct.
    QUEUES.get_or_init(|| {
        let stderr = Queue::start(write_directly).ok()?;
        let is_shared = file_id(io::stdout().as_fd()) == file_id(io::stderr().as_fd());
        let stdout =
            if is_shared { Arc::clone(&stderr) } else { Queue::start(write_directly).ok()? };
        Some(Queues { stdout, stderr })
    });
}

fn file_id(stream: BorrowedFd<'_>) -> Option<(u64, u64)> {
    let metadata = File::from(stream.try_clone_to_owned().ok()?).metadata().ok()?;
    Some((metadata.dev(), metadata.ino()))
}

fn write_directly(stream: Stream, bytes: &[u8]) -> io::Result<()> {
    match stream {
        Stream::Stdout => BlockingWriter(io::stdout().lock()).write_all(bytes),
        Stream::Stderr => BlockingWriter(io::stderr().lock()).write_all(bytes),
    }
}

/// From now on, a stream that has taken nothing for a few seconds counts as a broken pipe, which ends all waits for it.
/// This is for services, and for commands that were asked to stop.
pub fn limit_waits() {
    ARE_WAITS_LIMITED.store(true, Ordering::Relaxed);
}

fn are_waits_limited() -> bool {
    ARE_WAITS_LIMITED.load(Ordering::Relaxed)
}

/// Waits until all that is queued has been written. Only [`limit_waits`] ends that early.
pub fn flush() {
    flush_with(are_waits_limited);
}

/// Like [`flush`], but always gives up on a stream that has taken nothing for a few seconds.
pub fn flush_unless_stalled() {
    flush_with(|| true);
}

fn flush_with(may_give_up: fn() -> bool) {
    for queue in queues().into_iter().flat_map(|queues| [&queues.stdout, &queues.stderr]) {
        // What a stalled stream has not taken is lost, and there is no place to say so.
        let _ = queue.wait_until_written(may_give_up);
    }
}

/// Standard error, for messages and the log. Each write is kept or dropped whole, so it should consist of whole lines.
#[derive(Debug)]
pub struct Stderr;

impl Write for Stderr {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match queues() {
            Some(queues) => queues.stderr.push_message(bytes),
            None => write_directly(Stream::Stderr, bytes)?,
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Standard output, for the progress of a run. If a write fails, the next `write` or `flush` returns the error.
#[derive(Debug, Default)]
pub struct QueuedStdout(ErrorSlot);

impl Write for QueuedStdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.flush()?;
        match queues() {
            Some(queues) => queues.stdout.push_output(bytes, &self.0, are_waits_limited)?,
            None => write_directly(Stream::Stdout, bytes)?,
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.take()
    }
}

/// Standard output, for the results of a command.
#[derive(Debug)]
pub struct Stdout;

impl Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut out = QueuedStdout::default();
        out.write_all(bytes)?;
        if let Some(queues) = queues() {
            queues.stdout.wait_until_written(are_waits_limited)?;
        }
        out.flush().map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

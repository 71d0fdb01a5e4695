//! A bounded queue of writes to one file, and the thread that performs them.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A queue is full when it holds this much. One write may exceed it.
const MAX_QUEUED_BYTES: usize = 4 << 20;

/// A file is stalled when it has not taken a chunk for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);

/// Writes are split into chunks of this size, so that a slow reader does not look stalled.
const CHUNK_BYTES: usize = 4096;

/// How often a waiting thread checks whether to give up.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug)]
pub(super) enum Stream {
    Stdout,
    Stderr,
}

/// Receives the error of a queued write.
#[derive(Clone, Debug, Default)]
pub(super) struct ErrorSlot(Arc<Mutex<Option<io::Error>>>);

impl ErrorSlot {
    pub(super) fn take(&self) -> io::Result<()> {
        lock(&self.0).take().map_or(Ok(()), Err)
    }
}

enum Entry {
    Output(Vec<u8>, ErrorSlot),
    Message(Vec<u8>),
    /// The number of lines that were dropped at this place.
    Gap(usize),
}

impl Entry {
    /// The memory that it takes, in bytes.
    fn size(&self) -> usize {
        match self {
            Self::Output(bytes, _) | Self::Message(bytes) => size_of::<Self>() + bytes.len(),
            Self::Gap(_) => size_of::<Self>(),
        }
    }
}

#[derive(Default)]
struct State {
    entries: VecDeque<Entry>,
    /// The size of all entries that were ever queued, and of those that were written.
    queued_bytes: u64,
    written_bytes: u64,
    /// When the write of the current chunk began.
    writing_since: Option<Instant>,
}

impl State {
    fn is_full(&self) -> bool {
        self.queued_bytes - self.written_bytes >= MAX_QUEUED_BYTES as u64
    }

    fn is_stalled(&self) -> bool {
        self.writing_since.is_some_and(|since| since.elapsed() >= STALL_TIMEOUT)
    }
}

#[derive(Default)]
pub(super) struct Queue {
    /// Never locked during a write.
    state: Mutex<State>,
    entry_queued: Condvar,
    entry_written: Condvar,
}

impl Queue {
    /// Starts a thread that passes the entries to `write`. It runs until the process ends.
    pub(super) fn start(
        mut write: impl FnMut(Stream, &[u8]) -> io::Result<()> + Send + 'static,
    ) -> io::Result<Arc<Self>> {
        let queue = Arc::new(Self::default());
        let shared = Arc::clone(&queue);
        std::thread::Builder::new().name("output".to_owned()).spawn(move || {
            loop {
                shared.write_next(&mut write);
            }
        })?;
        Ok(queue)
    }

    /// Queues text for standard error, or drops it if the queue is full.
    pub(super) fn push_message(&self, text: &[u8]) {
        let mut state = lock(&self.state);
        if !state.is_full() {
            return self.push(state, Entry::Message(text.to_vec()));
        }
        let lines = text.iter().filter(|byte| **byte == b'\n').count();
        if let Some(Entry::Gap(dropped)) = state.entries.back_mut() {
            *dropped += lines;
        } else if lines > 0 {
            self.push(state, Entry::Gap(lines));
        }
    }

    /// Queues bytes for standard output, once there is room.
    pub(super) fn push_output(
        &self,
        bytes: &[u8],
        error: &ErrorSlot,
        may_give_up: fn() -> bool,
    ) -> io::Result<()> {
        let state = self.wait_until(|state| !state.is_full(), may_give_up)?;
        self.push(state, Entry::Output(bytes.to_vec(), error.clone()));
        Ok(())
    }

    /// Waits for the entries that are queued now.
    pub(super) fn wait_until_written(&self, may_give_up: fn() -> bool) -> io::Result<()> {
        let end = lock(&self.state).queued_bytes;
        self.wait_until(|state| state.written_bytes >= end, may_give_up).map(drop)
    }

    fn push(&self, mut state: MutexGuard<'_, State>, entry: Entry) {
        state.queued_bytes += entry.size() as u64;
        state.entries.push_back(entry);
        self.entry_queued.notify_one();
    }

    /// Fails like a broken pipe if the file is stalled and `may_give_up` returns true.
    fn wait_until(
        &self,
        is_done: impl Fn(&State) -> bool,
        may_give_up: fn() -> bool,
    ) -> io::Result<MutexGuard<'_, State>> {
        let mut state = lock(&self.state);
        while !is_done(&state) {
            if state.is_stalled() && may_give_up() {
                return Err(io::ErrorKind::BrokenPipe.into());
            }
            let woken = self.entry_written.wait_timeout(state, CHECK_INTERVAL);
            state = woken.unwrap_or_else(PoisonError::into_inner).0;
        }
        Ok(state)
    }

    fn write_next(&self, write: &mut impl FnMut(Stream, &[u8]) -> io::Result<()>) {
        let woken =
            self.entry_queued.wait_while(lock(&self.state), |state| state.entries.is_empty());
        let next = woken.unwrap_or_else(PoisonError::into_inner).entries.pop_front();
        let Some(entry) = next else { return };
        let mut write_chunks = |stream, bytes: &[u8]| {
            bytes.chunks(CHUNK_BYTES).try_for_each(|chunk| {
                lock(&self.state).writing_since = Some(Instant::now());
                write(stream, chunk)
            })
        };
        let result = match &entry {
            Entry::Output(bytes, _) => write_chunks(Stream::Stdout, bytes),
            Entry::Message(text) => write_chunks(Stream::Stderr, text),
            Entry::Gap(lines) => {
                let text = format!("warning: the log was blocked; lines dropped here: {lines}\n");
                write_chunks(Stream::Stderr, text.as_bytes())
            }
        };
        // Errors of standard error are ignored, because there is no place to report them.
        if let (Entry::Output(_, slot), Err(error)) = (&entry, result) {
            *lock(&slot.0) = Some(error);
        }
        let mut state = lock(&self.state);
        state.writing_since = None;
        state.written_bytes += entry.size() as u64;
        self.entry_written.notify_all();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};

    use super::*;

    /// A queue into a pipe, which is stalled until the test reads it.
    fn queue_into_pipe() -> (Arc<Queue>, io::PipeReader) {
        let (reader, mut writer) = io::pipe().unwrap();
        (Queue::start(move |_, bytes| writer.write_all(bytes)).unwrap(), reader)
    }

    #[test]
    fn messages_are_dropped_and_counted_while_output_waits() {
        let (queue, reader) = queue_into_pipe();
        let line = "x".repeat(999) + "\n";
        let sent = 2 * MAX_QUEUED_BYTES / line.len();
        (0..sent).for_each(|_| queue.push_message(line.as_bytes()));
        let output = Arc::clone(&queue);
        std::thread::spawn(move || output.push_output(b"end\0", &ErrorSlot::default(), || false));
        let bytes = io::BufReader::new(reader).bytes().map(Result::unwrap);
        let text = String::from_utf8(bytes.take_while(|byte| *byte != 0).collect()).unwrap();
        let kept = text.lines().filter(|text| *text == line.trim_end()).count();
        let gaps = text.lines().filter_map(|line| line.split_once("dropped here: "));
        let dropped: usize = gaps.map(|(_, lines)| lines.parse::<usize>().unwrap()).sum();
        assert!(dropped > 0 && kept + dropped == sent, "{kept} and {dropped} of {sent}");
    }

    #[test]
    fn an_error_reaches_only_its_writer() {
        let (queue, reader) = queue_into_pipe();
        drop(reader);
        let (failed, other) = (ErrorSlot::default(), ErrorSlot::default());
        queue.push_output(b"lost", &failed, || false).unwrap();
        queue.wait_until_written(|| false).unwrap();
        assert_eq!(failed.take().unwrap_err().kind(), io::ErrorKind::BrokenPipe);
        other.take().unwrap();
    }
}

//! A bounded file for the output of a suite process. The beginning is written to the file. The end is held in
//! memory until the process has ended. What is in between is counted and dropped.
//!
//! A full disk does not stop the suite: the spool stops writing, but keeps reading the output. If possible, a note
//! about the loss is appended to the file at the end. The caller is told as soon as the first output is lost.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

/// How many bytes are kept from the end of the output.
pub const TAIL: usize = 64 * 1024;

/// Where a spool writes to. This is a trait so that tests can simulate a full disk.
pub(crate) trait Sink: Write {}

impl<W: Write> Sink for W {}

/// Output that was not kept.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OutputLoss {
    /// How many bytes of output were lost.
    pub bytes: u64,
    /// The error of the disk, if that was the reason. Otherwise there was too much output.
    pub error: Option<String>,
}

/// Accepts any amount of output, and keeps a bounded part.
#[derive(Debug)]
pub(crate) struct Spool<W> {
    sink: W,
    /// How many bytes may still be written to the file.
    remaining: u64,
    tail: VecDeque<u8>,
    dropped: u64,
    error: Option<io::Error>,
}

impl Spool<File> {
    /// A new spool file, readable by its owner only: output may hold secrets.
    ///
    /// # Errors
    /// If the file cannot be created.
    pub(crate) fn create(path: &Path, limit: u64) -> io::Result<Self> {
        use std::os::unix::fs::OpenOptionsExt as _;

        let mut options = File::options();
        let file = options.write(true).create(true).truncate(true).mode(0o600).open(path)?;
        Ok(Self::new(file, limit))
    }
}

impl<W: Sink> Spool<W> {
    /// Keeps the first `limit` bytes and the last [`TAIL`].
    pub(crate) fn new(sink: W, limit: u64) -> Self {
        Self { sink, remaining: limit, tail: VecDeque::new(), dropped: 0, error: None }
    }

    /// Adds output. Never fails, but may block on a disk write.
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        let head = usize::try_from(self.remaining).unwrap_or(usize::MAX).min(bytes.len());
        let (head, rest) = bytes.split_at(head);
        if self.error.is_none() && !head.is_empty() {
            match self.sink.write_all(head) {
                Ok(()) => self.remaining -= head.len() as u64,
                Err(error) => {
                    self.error = Some(error);
                    self.remaining = 0;
                    self.push_tail(head);
                }
            }
        }
        self.push_tail(rest);
    }

    fn push_tail(&mut self, bytes: &[u8]) {
        let skip = bytes.len().saturating_sub(TAIL);
        self.tail.extend(&bytes[skip..]);
        let excess = self.tail.len().saturating_sub(TAIL);
        self.tail.drain(..excess);
        self.dropped += (skip + excess) as u64;
    }

    /// The output that is lost so far, if any.
    pub(crate) fn loss(&self) -> Option<OutputLoss> {
        let error = self.error.as_ref().map(ToString::to_string);
        (self.dropped > 0 || error.is_some()).then_some(OutputLoss { bytes: self.dropped, error })
    }

    /// Reads `source` to its end. A read error counts as the end. Calls `on_first_loss` when output is lost for the
    /// first time.
    pub(crate) fn drain(&mut self, mut source: impl Read, on_first_loss: impl FnOnce(OutputLoss)) {
        let mut buffer = vec![0; 64 * 1024];
        let mut on_first_loss = Some(on_first_loss);
        loop {
            match source.read(&mut buffer) {
                Ok(0) => return,
                Ok(length) => {
                    self.push(&buffer[..length]);
                    if on_first_loss.is_some()
                        && let Some(loss) = self.loss()
                        && let Some(callback) = on_first_loss.take()
                    {
                        callback(loss);
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return,
            }
        }
    }

    /// Writes the buffered tail, and returns the sink and the total loss. Output written before an error is kept.
    pub(crate) fn finish(mut self) -> (W, Option<OutputLoss>) {
        if let Some(error) = &self.error {
            let note = format!("\n[multibeam: output lost: {error}]\n");
            // The disk may have space again. If it does not, the returned `OutputLoss` still reports the error.
            let _ = self.sink.write_all(note.as_bytes());
        }
        if self.dropped > 0 {
            let note = format!("\n[multibeam: {} bytes of output left out]\n", self.dropped);
            let _ = self.sink.write_all(note.as_bytes());
        }
        let (first, second) = self.tail.as_slices();
        let written = self.sink.write_all(first).and_then(|()| self.sink.write_all(second));
        if let Err(error) = written.and_then(|()| self.sink.flush()) {
            self.dropped += self.tail.len() as u64;
            self.error.get_or_insert(error);
        }
        let loss = self.loss();
        (self.sink, loss)
    }
}

/// The last `length` bytes of a spool file, with invalid UTF-8 replaced; empty if there is no file.
pub(crate) fn read_tail(path: &Path, length: u64) -> String {
    use std::io::{Seek as _, SeekFrom};

    let read = || -> io::Result<Vec<u8>> {
        let mut file = File::open(path)?;
        let size = file.metadata()?.len();
        file.seek(SeekFrom::Start(size.saturating_sub(length)))?;
        multibeam_files::read_head(file, length)
    };
    String::from_utf8_lossy(&read().unwrap_or_default()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_beginning_and_end() {
        let mut spool = Spool::new(Vec::new(), 10);
        spool.push(b"0123456");
        spool.push(b"789abc");
        for _ in 0..3 {
            spool.push(&vec![b'x'; TAIL]);
        }
        spool.push(b"the end");
        let (kept, loss) = spool.finish();
        let kept = String::from_utf8(kept).unwrap();
        assert!(kept.starts_with("0123456789\n[multibeam: "), "{}", &kept[..60]);
        assert!(kept.ends_with("xthe end"));
        let dropped = 3 + 2 * TAIL + 7;
        assert!(kept.contains(&format!("{dropped} bytes of output left out")));
        assert!(kept.len() < TAIL + 100);
        assert_eq!(loss, Some(OutputLoss { bytes: dropped as u64, error: None }));
    }

    #[test]
    fn short_output_is_kept_as_it_is() {
        for limit in [0, 2, 100] {
            let mut spool = Spool::new(Vec::new(), limit);
            spool.drain(&b"hello\xff"[..], |loss| panic!("{loss:?}"));
            assert_eq!(spool.finish(), (b"hello\xff".to_vec(), None), "{limit}");
        }
    }

    /// Refuses everything after the first bytes, like a full disk.
    struct FullDisk {
        remaining: usize,
        kept: Vec<u8>,
    }

    impl Write for FullDisk {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let length = bytes.len().min(self.remaining);
            if length == 0 {
                return Err(io::ErrorKind::StorageFull.into());
            }
            self.remaining -= length;
            self.kept.extend(&bytes[..length]);
            Ok(length)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_full_disk_stops_writing_and_nothing_else() {
        let mut spool = Spool::new(FullDisk { remaining: 5, kept: Vec::new() }, 1 << 20);
        spool.push(b"abc");
        spool.push(b"defgh");
        let mut losses = Vec::new();
        spool.drain(&vec![b'x'; 1 << 20][..], |loss| losses.push(loss));
        assert_eq!(spool.sink.kept, b"abcde");
        let error = Some(io::Error::from(io::ErrorKind::StorageFull).to_string());
        assert!(losses.len() == 1 && losses[0].error == error, "{losses:?}");
        spool.sink.remaining = 200;
        let (sink, loss) = spool.finish();
        assert!(sink.kept.starts_with(b"abcde\n[multibeam: output lost: "));
        // Everything that came after the disk was full is lost, including the end.
        assert_eq!(loss, Some(OutputLoss { bytes: 5 + (1 << 20), error }));
    }

    #[test]
    fn lost_output_is_reported_at_once() {
        let mut spool = Spool::new(Vec::new(), 10);
        let mut losses = Vec::new();
        spool.drain(&vec![b'x'; 3 * TAIL][..], |loss| losses.push(loss));
        assert_eq!(losses.len(), 1, "{losses:?}");
        let (_, loss) = spool.finish();
        assert_eq!(loss, Some(OutputLoss { bytes: 2 * TAIL as u64 - 10, error: None }));
        assert!(losses[0].bytes < 2 * TAIL as u64 - 10);
    }

    #[test]
    fn reads_the_end_of_a_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("spool");
        assert_eq!(read_tail(&path, 10), "");
        let mut spool = Spool::create(&path, 100).unwrap();
        spool.push(b"hello world");
        let _ = spool.finish();
        assert_eq!(read_tail(&path, 5), "world");
        assert_eq!(read_tail(&path, 500), "hello world");
    }
}

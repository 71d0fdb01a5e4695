//! Writes to a pipe or a terminal that another program has made non-blocking.

use std::io::{self, Write};
use std::time::Duration;

/// The exit status of a command that stopped early because its output pipe was closed. Shells report the same status
/// for SIGPIPE.
pub const BROKEN_PIPE_EXIT_STATUS: u8 = 141;

const RETRY_DELAY: Duration = Duration::from_millis(2);

/// A writer that retries on `WouldBlock`. It does not clear `O_NONBLOCK`, because other processes share the file.
#[derive(Debug)]
pub struct BlockingWriter<W>(pub W);

impl<W: Write> BlockingWriter<W> {
    fn retry<T>(&mut self, mut attempt: impl FnMut(&mut W) -> io::Result<T>) -> io::Result<T> {
        loop {
            match attempt(&mut self.0) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    std::thread::sleep(RETRY_DELAY)
                }
                result => return result,
            }
        }
    }
}

impl<W: Write> Write for BlockingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = self.retry(|out| out.write(bytes))?;
        // Flush now: standard output is buffered, and the flush at exit would not retry.
        self.flush().map(|()| length)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.retry(W::flush)
    }
}

//! Reads kubeconfigs and the files that they reference, with size and time limits.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

/// The size limit for a kubeconfig and for each file that it references. One context with its certificates takes about
/// 6 KB.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// The size limit for an exec plugin's output and an identity provider's response.
pub(crate) const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// How long a pipe or a device may take to deliver its content.
const PIPE_TIMEOUT: Duration = Duration::from_secs(3);

/// The content of a file.
///
/// # Errors
/// If it cannot be read, is too large, or is a pipe that does not end.
pub(crate) fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let path = path.as_ref().to_owned();
    if fs::metadata(&path)?.is_file() {
        return read_at_most(&path);
    }
    // Read on a separate thread, because even opening a pipe can block forever. A blocked thread leaks until the
    // process exits.
    let (sender, receiver) = mpsc::channel();
    std::thread::Builder::new().spawn(move || sender.send(read_at_most(&path)))?;
    receiver.recv_timeout(PIPE_TIMEOUT).unwrap_or_else(|_| {
        let message = format!(
            "it is not a regular file, and did not end within {} s",
            PIPE_TIMEOUT.as_secs()
        );
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    })
}

fn read_at_most(path: &Path) -> io::Result<Vec<u8>> {
    multibeam_files::read_at_most(File::open(path)?, MAX_FILE_BYTES)?.ok_or_else(|| {
        let message = format!("it is larger than the limit of {} MiB", MAX_FILE_BYTES >> 20);
        io::Error::new(io::ErrorKind::FileTooLarge, message)
    })
}

/// The content of a text file: UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it.
///
/// # Errors
/// As [`read`], and if it is not text.
pub(crate) fn read_text(path: impl AsRef<Path>) -> io::Result<String> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks();
        let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
        String::from_utf16(&units).ok().filter(|_| rest.is_empty())
    };
    let text = match &read(path)?[..] {
        [0xFF, 0xFE, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xFE, 0xFF, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xEF, 0xBB, 0xBF, rest @ ..] | rest => String::from_utf8(rest.to_vec()).ok(),
    };
    text.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "it is not text"))
}

//! Reads kubeconfigs and the files that they reference, with size and time limits.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError, mpsc};
use std::time::Duration;

/// The size limit for a kubeconfig and for each file that it references. One context with its certificates takes about
/// 6 KB.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// The size limit for an exec plugin's output and an identity provider's response.
pub(crate) const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// How long a pipe may be without a writer.
const OPEN_TIMEOUT: Duration = Duration::from_secs(3);

/// How long the writer of a pipe may take. It may ask a cloud's API, or the user for a password.
const PIPE_TIMEOUT: Duration = Duration::from_secs(60);

/// The content of a pipe, or the kind and text of its error.
type PipeContent = Result<Vec<u8>, (io::ErrorKind, String)>;

/// The content of a file. A pipe gives its content only once, so that is remembered.
///
/// # Errors
/// If it cannot be read, is too large, or is a pipe that does not end.
pub(crate) fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    static PIPES: Mutex<BTreeMap<(u64, u64, PathBuf), PipeContent>> = Mutex::new(BTreeMap::new());
    let path = path.as_ref();
    let metadata = fs::metadata(path)?;
    if metadata.is_file() {
        return read_at_most(File::open(path)?);
    }
    let mut pipes = PIPES.lock().unwrap_or_else(PoisonError::into_inner);
    let content =
        pipes.entry((metadata.dev(), metadata.ino(), path.to_owned())).or_insert_with(|| {
            read_pipe(path.to_owned()).map_err(|error| (error.kind(), error.to_string()))
        });
    content.clone().map_err(|(kind, message)| io::Error::new(kind, message))
}

fn read_pipe(path: PathBuf) -> io::Result<Vec<u8>> {
    let file = within(OPEN_TIMEOUT, || File::open(path))?;
    within(PIPE_TIMEOUT, || read_at_most(file))
}

/// Runs `step` on a separate thread, because it can block forever. A blocked thread leaks until the process exits.
fn within<T: Send + 'static>(
    limit: Duration,
    step: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let (sender, receiver) = mpsc::channel();
    std::thread::Builder::new().spawn(move || sender.send(step()))?;
    receiver.recv_timeout(limit).unwrap_or_else(|_| {
        let message =
            format!("it is not a regular file, and did not end within {} s", limit.as_secs());
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    })
}

fn read_at_most(file: File) -> io::Result<Vec<u8>> {
    multibeam_files::read_at_most(file, MAX_FILE_BYTES)?.ok_or_else(|| {
        let message = format!("it is larger than the limit of {} MiB", MAX_FILE_BYTES >> 20);
        io::Error::new(io::ErrorKind::FileTooLarge, message)
    })
}

/// The content of a text file: UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it.
///
/// # Errors
/// As [`read`], and if it is not text.
pub(crate) fn read_text(path: impl AsRef<Path>) -> io::Result<String> {
    let text = multibeam_text::decode(&read(path)?).map(String::from);
    text.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "it is not text"))
}

//! Reads a command's output slowly through a small pipe, to test how the command handles backpressure.

use std::io::{self, PipeReader, PipeWriter, Read as _, Write as _};
use std::process::Command;
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};

/// A small pipe that is full, and its size in bytes.
pub(crate) fn full_pipe() -> (PipeReader, PipeWriter, usize) {
    let (reader, mut writer) = io::pipe().unwrap();
    let size = fcntl(&writer, FcntlArg::F_SETPIPE_SZ(1)).unwrap() as usize;
    writer.write_all(&vec![0; size]).unwrap();
    (reader, writer, size)
}

/// Returns what a command prints into a small non-blocking pipe that starts out full. The sleeps cannot make a correct
/// command fail.
pub(crate) fn read_slowly(mut command: Command, status: i32) -> String {
    let (mut reader, writer, size) = full_pipe();
    fcntl(&writer, FcntlArg::F_SETFL(OFlag::O_NONBLOCK)).unwrap();
    let mut child = command.stdout(writer).spawn().unwrap();
    drop(command);
    std::thread::sleep(Duration::from_millis(300));
    let mut bytes = Vec::new();
    while reader.by_ref().take(size as u64).read_to_end(&mut bytes).unwrap() > 0 {
        std::thread::sleep(Duration::from_millis(1));
    }
    let text = String::from_utf8_lossy(&bytes[size..]).into_owned();
    assert_eq!(child.wait().unwrap().code(), Some(status), "{text}");
    text
}

//! Captures and parses the final output of a suite process, such as a Go panic.
//!
//! While a node runs, Ginkgo redirects standard error to a pipe that the process reads itself. So a fatal panic goes
//! into that pipe and is lost. The worker holds the pipe open too, and reads it after the process has exited.

use std::ffi::OsString;
use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};

use multibeam_ginkgo::report::last_lines;
use multibeam_text::HintedText;
use nix::fcntl::{FcntlArg, OFlag, fcntl};

/// The size to which the pipe is enlarged. A crashing process no longer reads its pipe, so it would block forever if it
/// printed more than this.
pub(crate) const PIPE_CAPACITY_BYTES: u32 = 256 << 10;

/// The byte limit for a panic, and separately for the output before it.
const KEPT_BYTES: usize = 16 << 10;

/// The prefix that Go's `testing` prints for a failed test. `RunSpecs` is one test.
pub(crate) const FAILED_TEST_PREFIX: &str = "--- FAIL: ";

/// Explains why a process's messages do not arrive, as a phrase to follow "suite process N".
pub(crate) fn replaced_transport_message() -> HintedText {
    HintedText::new(
        "cannot report to Multibeam, most likely because the suite has replaced Go's http.DefaultTransport, as HTTP \
         mocks do",
        "let the mock pass requests to 127.0.0.1 on, or give the code under test an http.Client of its own",
    )
}

/// The `GODEBUG` value for a suite process, with the user's value appended. With `dontfreezetheworld=1`, the Go runtime
/// does not wake sleeping goroutines after a crash. Without it, the goroutine in which Ginkgo reads the pipe would
/// consume the first lines of the panic.
pub(crate) fn godebug_value(user_value: Option<OsString>) -> OsString {
    let mut value = OsString::from("dontfreezetheworld=1");
    if let Some(user_value) = user_value.filter(|user_value| !user_value.is_empty()) {
        value.extend([",".into(), user_value]);
    }
    value
}

/// The pipe that was most recently seen as a process's standard error.
#[derive(Debug, Default)]
pub struct StderrPipe {
    pipe: Option<File>,
    inode: u64,
}

impl StderrPipe {
    /// Opens the pipe that the process has now. Ginkgo makes a new one for each spec.
    pub fn attach_to(&mut self, pid: i32) {
        let path = format!("/proc/{pid}/fd/2");
        if let Ok(file) = std::fs::metadata(&path)
            && file.file_type().is_fifo()
            && file.ino() != self.inode
            && let Ok(pipe) =
                File::options().read(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(&path)
        {
            // Enlarging fails if the kernel's per-user limit for pipe memory is reached. The pipe then keeps its size.
            let _ = fcntl(&pipe, FcntlArg::F_SETPIPE_SZ(PIPE_CAPACITY_BYTES.cast_signed()));
            *self = Self { pipe: Some(pipe), inode: file.ino() };
        }
    }

    /// Drains what the process wrote to the pipe, but did not read back.
    pub fn take_unread(&mut self) -> String {
        let mut rest = Vec::new();
        if let Some(pipe) = self.pipe.take() {
            // On an error, keep the bytes that were already read.
            let _ = pipe.take(PIPE_CAPACITY_BYTES.into()).read_to_end(&mut rest);
        }
        String::from_utf8_lossy(&rest).into_owned()
    }
}

/// Splits output into what comes before a crash of the Go program, and the crash with its stacks.
pub fn split_at_crash(output: &str) -> (&str, &str) {
    let starts =
        ["panic: ", "fatal error: "].into_iter().flat_map(|marker| output.match_indices(marker));
    let has_stack = |index: &usize| output[*index..].contains("\ngoroutine ");
    output.split_at(starts.map(|(index, _)| index).filter(has_stack).min().unwrap_or(output.len()))
}

/// Truncates output to its last lines, plus the start of any crash.
pub fn shorten_crash_output(output: &str) -> String {
    let (before, crash) = split_at_crash(output);
    [last_lines(before, KEPT_BYTES), &crash[..crash.floor_char_boundary(KEPT_BYTES)]].concat()
}

/// Whether the output shows that Go's tests have come to their end.
pub(crate) fn has_finished_tests(output: &str) -> bool {
    let is_summary = |line: &str| line == "PASS" || line == "FAIL";
    output.lines().any(is_summary) && split_at_crash(output).1.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_beginning_of_a_long_crash_is_kept() {
        let stacks = "\ngoroutine 7 [running]:\nmain.work()".repeat(5000);
        let kept = shorten_crash_output(&format!(
            "{}last line\nfatal error: boom\n{stacks}",
            "x\n".repeat(50_000)
        ));
        assert!(kept.contains("last line\nfatal error: boom\n\ngoroutine 7"));
        assert!(kept.len() <= 2 * KEPT_BYTES);
        assert_eq!(split_at_crash("no panic: all is well\n").1, "");
    }

    #[test]
    fn the_users_godebug_takes_precedence() {
        assert_eq!(godebug_value(Some("a=1".into())), "dontfreezetheworld=1,a=1");
        assert_eq!(godebug_value(None), "dontfreezetheworld=1");
    }
}

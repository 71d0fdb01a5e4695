//! Forwards a single suite process's output to the console, and watches it for Ginkgo's banner and verdict.

use std::borrow::Cow;
use std::io::Read as _;
use std::time::{Duration, Instant};

use multibeam_ginkgo::argv::given::parse_go_duration;
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;

use super::filter::OutputFilter;
use crate::context::GinkgoCliContext;
use crate::suite::NO_TESTS_WARNING;

/// How long a partial line is held back, so that the filter sees whole lines.
const LINE_TIMEOUT: Duration = Duration::from_millis(50);

/// How long output is still read after the process has exited. A child of the suite may still be relaying some.
pub(super) const LATE_OUTPUT_TIMEOUT: Duration = Duration::from_secs(2);

/// The pause after a small read, to avoid a wake-up for each progress dot.
const READ_PAUSE: Duration = Duration::from_millis(2);

/// How much of the latest output is kept for the HTML report.
const TAIL_BYTES: usize = 256 << 10;

/// The maximum capacity of a pipe.
const MAX_PIPE_BYTES: u64 = 1 << 20;

/// A partial line may end in the middle of a secret, so it is held back, but only up to this length.
const MAX_LINE_BYTES: usize = 64 << 20;

/// The ANSI sequence that resets colours.
const COLOUR_RESET: &str = "\x1b[0m";

/// Buffers, filters, and prints the process's output.
#[derive(Default)]
pub(super) struct OutputForwarder {
    filter: OutputFilter,
    /// Bytes that have been read but not printed yet.
    pending: Vec<u8>,
    /// The most recently printed output.
    tail: Vec<u8>,
    /// Whether the console has shown Ginkgo's banner.
    has_started: bool,
    has_succeeded: bool,
    has_warned_of_no_tests: bool,
}

impl OutputForwarder {
    pub(super) fn new(filter: OutputFilter) -> Self {
        Self { filter, ..Self::default() }
    }

    pub(super) fn tail(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.tail)
    }

    /// Whether the suite has started, but has not printed Ginkgo's success message.
    pub(super) fn started_without_success_message(&self) -> bool {
        self.has_started && !self.has_succeeded
    }

    /// Whether Go warned that it had no tests to run. The warning is ignored if the suite succeeded, because then the
    /// text came from a spec's output.
    pub(super) fn has_no_tests(&self) -> bool {
        self.has_warned_of_no_tests && !self.has_succeeded
    }

    /// Prints output until the pipe is closed. Cancel-safe.
    pub(super) async fn forward_until_closed(
        &mut self,
        pipe: &mut pipe::Receiver,
        context: &mut GinkgoCliContext<'_>,
    ) {
        let mut line_started_at = Instant::now();
        loop {
            self.pending.reserve(64 << 10);
            let has_partial_line = !self.pending.is_empty();
            let read = tokio::select! {
                biased;
                () = tokio::time::sleep_until((line_started_at + LINE_TIMEOUT).into()), if has_partial_line && self.can_flush_partial_line() => {
                    self.print(self.pending.len(), context);
                    continue;
                }
                read = pipe.read_buf(&mut self.pending) => read,
            };
            let Ok(length @ 1..) = read else { return };
            let after_line_end =
                self.pending.iter().rev().take(length).position(|byte| *byte == b'\n');
            if let Some(partial_line_length) = after_line_end {
                self.print(self.pending.len() - partial_line_length, context);
            }
            if after_line_end.is_some() || !has_partial_line {
                line_started_at = Instant::now();
            }
            if length < 1024 {
                tokio::time::sleep(READ_PAUSE).await;
            }
        }
    }

    /// Prints the remaining output after the process has exited. Does not block, because a leftover child may keep the
    /// pipe open.
    pub(super) fn finish(&mut self, pipe: pipe::Receiver, context: &mut GinkgoCliContext<'_>) {
        let pipe = pipe.into_nonblocking_fd().map(std::fs::File::from);
        // Bytes read before an error are kept.
        let _ = pipe.and_then(|pipe| pipe.take(MAX_PIPE_BYTES).read_to_end(&mut self.pending));
        self.print(self.pending.len(), context);
    }

    /// Whether a partial line can be printed without splitting a secret, or a CI command that masks one.
    fn can_flush_partial_line(&self) -> bool {
        let may_have_mask = || {
            [b"::a", b"::A", b"##[", b"##v"]
                .iter()
                .any(|start| memchr::memmem::find(&self.pending, *start).is_some())
        };
        let ends_with_progress_mark =
            ["•", COLOUR_RESET].iter().any(|mark| self.pending.ends_with(mark.as_bytes()));
        (self.filter.redactor.secrets().is_empty() || ends_with_progress_mark) && !may_have_mask()
            || self.pending.len() > MAX_LINE_BYTES
    }

    /// Prints the first `length` pending bytes, and scans them for the banner, the verdict, and Go's warning.
    fn print(&mut self, length: usize, context: &mut GinkgoCliContext<'_>) {
        let text = self.filter.sanitize(&self.pending[..length]);
        context.print(&text);
        self.tail.extend_from_slice(&text);
        // Also scan the end of the previous chunk, because a message may span both chunks.
        let recent =
            String::from_utf8_lossy(&self.tail[self.tail.len().saturating_sub(text.len() + 64)..]);
        self.has_started = self.has_started || has_banner(&recent);
        self.has_succeeded = self.has_succeeded || self.has_started && has_success_message(&recent);
        self.has_warned_of_no_tests |= recent.contains(NO_TESTS_WARNING);
        if self.tail.len() > 2 * TAIL_BYTES {
            self.tail.drain(..self.tail.len() - TAIL_BYTES);
        }
        self.pending.drain(..length);
    }
}

/// Whether a text has `Random Seed: `, or the `- 3/4 specs ` of `--succinct`.
fn has_banner(text: &str) -> bool {
    let has_counts = |before: &str| {
        let before = before.trim_end_matches(char::is_numeric).strip_suffix('/');
        before.is_some_and(|before| before.trim_end_matches(char::is_numeric).ends_with(" - "))
    };
    text.contains("Random Seed: ")
        || text.match_indices(" specs ").any(|(index, _)| has_counts(&text[..index]))
}

/// Whether a text has Ginkgo's success message: `SUCCESS! -- `, `SUCCESS! - <reason>`, or the `SUCCESS! 1.5s ` of
/// `--succinct`.
fn has_success_message(text: &str) -> bool {
    let mut words = text.split("SUCCESS!").skip(1).filter_map(|after| {
        Some(after.trim_start_matches(COLOUR_RESET).strip_prefix(' ')?.split_once(' ')?.0)
    });
    words.any(|word| {
        word == "--" || word == "-" || word.ends_with('s') && parse_go_duration(word).is_some()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ginkgos_own_messages_are_recognized() {
        assert!(has_banner("[7] S - 3/14 specs •") && !has_banner("3 specs are left"));
        for text in [
            "SUCCESS!\x1b[0m -- 1",
            "SUCCESS! - Suite skipped",
            " SUCCESS! 81.2µs ",
            " SUCCESS! 1m2.5s ",
            " SUCCESS! 90ns ",
        ] {
            assert!(has_success_message(text), "{text}");
        }
        assert!(!has_success_message("login SUCCESS!\nSUCCESS! 3 users "));
    }
}

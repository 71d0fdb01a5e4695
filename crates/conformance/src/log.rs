//! Parses `e2e.log` as a stream, and extracts its spec names, component versions, and final summary.
//!
//! Specs are recognised by their full text, which Ginkgo 2 prints at the start of a line: before the spec runs if there
//! is one process, and after it has run if there are several. Colour codes, carriage returns, and the timestamps that
//! log collectors prepend are removed first.

mod line;
mod summary;

use std::collections::BTreeMap;
use std::io::{self, Read};

use memchr::memmem::Finder;
use multibeam_ginkgo::report::NodeType;

pub use summary::{Counts, Summary};

use crate::catalog::{CONFORMANCE_TAG, SIG_PREFIX};
use crate::limits::MAX_TOTAL_NAME_BYTES;
use line::Lines;

/// The maximum length of [`Log::versions`] and of [`Log::flaked`].
const MAX_KEPT_LINES: usize = 64;

/// Node types that Ginkgo puts into the text of a failed spec, to show where it failed.
const FAILED_NODE_MARKERS: [NodeType; 8] = [
    NodeType::It,
    NodeType::BeforeEach,
    NodeType::JustBeforeEach,
    NodeType::AfterEach,
    NodeType::JustAfterEach,
    NodeType::BeforeAll,
    NodeType::AfterAll,
    NodeType::CleanupAfterEach,
];

/// The states in the heading of a failed spec, after `• [`.
const FAILURE_HEADINGS: [&str; 5] =
    ["FAILED]", "PANICKED]", "TIMEDOUT]", "INTERRUPTED]", "ABORTED]"];

/// Why a file is not a log.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LogError {
    /// The encoding is not UTF-8.
    #[error("the encoding is {0}, expected UTF-8")]
    Encoding(&'static str),
    /// One of the [`limits`](crate::limits) is exceeded.
    #[error(
        "more than {MAX_TOTAL_NAME_BYTES} bytes of spec texts, more than in any log of a conformance run"
    )]
    Limit,
    /// The file cannot be read.
    #[error("cannot be read")]
    Read(#[source] io::Error),
}

/// A component whose version the log prints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Component {
    /// `kube-apiserver version:`
    ApiServer,
    /// `e2e test version:`
    Suite,
}

/// A version that the log prints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionLine {
    /// The component that has this version.
    pub component: Component,
    /// The version, such as `v1.36.2`.
    pub version: String,
    /// Line, from 1.
    pub line: u64,
}

/// The appearance of a spec in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mention {
    /// The first line that names the spec, from 1.
    pub line: u64,
    /// The spec's outcome, if the log says that it did not pass.
    pub outcome: Option<LoggedOutcome>,
}

/// A spec's outcome, according to the heading line before its text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoggedOutcome {
    /// It failed in any way: by a failure, a panic, a timeout, an interrupt, or an abort.
    Failed,
    /// It was skipped, or is pending.
    DidNotRun,
}

/// The parts of a log that the verification rules need.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Log {
    /// How many lines it has.
    pub lines: u64,
    /// The last summary of a run.
    pub summary: Option<Summary>,
    /// Versions, without duplicates.
    pub versions: Vec<VersionLine>,
    /// The specs in the log, keyed by their text as printed, which may end with labels. Only texts that contain
    /// `[Conformance]` or start with `[sig-` are recognised as specs.
    pub specs: BTreeMap<String, Mention>,
    /// The line of the first spec after the last summary.
    pub after_summary: Option<u64>,
    /// The numbers of the lines that report a spec that passed only on a retry. The length is capped.
    pub flaked: Vec<u64>,
}

impl Log {
    /// Reads a log to its end.
    ///
    /// # Errors
    /// If it is not a log, or cannot be read.
    pub fn read(input: impl Read) -> Result<Self, LogError> {
        let mut lines = Lines::new(input);
        let mut scanner = LogScanner::new();
        if let Some(encoding) = lines.detect_utf16().map_err(LogError::Read)? {
            return Err(LogError::Encoding(encoding));
        }
        while let Some((number, text)) = lines.next_line().map_err(LogError::Read)? {
            scanner.scan_line(number, text)?;
        }
        Ok(scanner.log)
    }

    /// Whether the log names conformance tests that passed. Without `-v`, Ginkgo prints dots, and names only the specs
    /// that did not pass.
    pub(crate) fn is_verbose(&self) -> bool {
        self.specs
            .iter()
            .any(|(text, mention)| mention.outcome.is_none() && text.contains(CONFORMANCE_TAG))
    }
}

/// Searches each line for specs, versions, and summaries.
struct LogScanner {
    log: Log,
    spec_text_bytes: usize,
    conformance_tag_finder: Finder<'static>,
    version_finder: Finder<'static>,
    /// A summary whose counts are on the next line.
    pending_summary: Option<Summary>,
    /// The outcome from the previous line's heading, which applies to the spec on this line.
    heading_outcome: Option<LoggedOutcome>,
}

impl LogScanner {
    fn new() -> Self {
        Self {
            log: Log::default(),
            spec_text_bytes: 0,
            conformance_tag_finder: Finder::new(CONFORMANCE_TAG),
            version_finder: Finder::new(" version: "),
            pending_summary: None,
            heading_outcome: None,
        }
    }

    fn scan_line(&mut self, number: u64, text: &[u8]) -> Result<(), LogError> {
        self.log.lines = number;
        if let Some(summary) = self.pending_summary.take() {
            self.log.summary = Some(summary.with_counts_from_line(&lossy(text)));
        }
        let heading = self.heading_outcome.take();
        match text.first() {
            Some(b'[') if self.is_spec(text) => self.record_spec(number, text, heading)?,
            Some(b'S' | b'F' | b'P') => {
                if text.starts_with(b"S [SKIPPED]") || text.starts_with(b"P [PENDING]") {
                    self.heading_outcome = Some(LoggedOutcome::DidNotRun);
                }
                self.scan_summary(number, text);
            }
            // The first byte of "•" and "↺", which start the heading of a spec.
            Some(0xe2) => self.scan_heading(number, text),
            _ => {}
        }
        if let Some(at) = self.version_finder.find(text) {
            self.record_version(
                number,
                &text[..at],
                &text[at + self.version_finder.needle().len()..],
            );
        }
        Ok(())
    }

    fn is_spec(&self, text: &[u8]) -> bool {
        // Ginkgo inserts the type of the failed node, such as `[It]`, into a failed spec's text. If the spec has no
        // containers, the marker starts the line.
        let unmarked = text.strip_prefix(b"[It] ").unwrap_or(text);
        unmarked.starts_with(SIG_PREFIX.as_bytes())
            || self.conformance_tag_finder.find(text).is_some()
    }

    fn scan_heading(&mut self, number: u64, text: &[u8]) {
        if text.starts_with("↺ [FLAKEY TEST".as_bytes()) {
            if self.log.flaked.len() < MAX_KEPT_LINES {
                self.log.flaked.push(number);
            }
        } else if let Some(rest) = text.strip_prefix("• [".as_bytes())
            && FAILURE_HEADINGS.iter().any(|word| rest.starts_with(word.as_bytes()))
        {
            self.heading_outcome = Some(LoggedOutcome::Failed);
        }
    }

    fn scan_summary(&mut self, number: u64, text: &[u8]) {
        // Fast path: almost no line is a summary.
        if !(text.starts_with(b"SUCCESS! -") || text.starts_with(b"FAIL! -")) {
            return;
        }
        let summary = Summary::parse(number, &lossy(text));
        self.log.after_summary = None;
        if summary.counts.is_none() {
            self.pending_summary = Some(summary.clone());
        }
        self.log.summary = Some(summary);
    }

    fn record_version(&mut self, line: u64, before: &[u8], after: &[u8]) {
        let component = if before.ends_with(b"kube-apiserver") {
            Component::ApiServer
        } else if before.ends_with(b"e2e test") {
            Component::Suite
        } else {
            return;
        };
        let version = lossy(after).split_whitespace().next().unwrap_or_default().to_owned();
        let versions = &mut self.log.versions;
        let is_duplicate =
            versions.iter().any(|v| v.component == component && v.version == version);
        if !is_duplicate && versions.len() < MAX_KEPT_LINES {
            versions.push(VersionLine { component, version, line });
        }
    }

    fn record_spec(
        &mut self,
        number: u64,
        text: &[u8],
        outcome: Option<LoggedOutcome>,
    ) -> Result<(), LogError> {
        let text = lossy(text);
        if is_failure_list_entry(&text) {
            return Ok(());
        }
        if self.log.summary.is_some() {
            self.log.after_summary.get_or_insert(number);
        }
        let text = without_node_marker(text.trim_end());
        match self.log.specs.get_mut(&text) {
            Some(mention) => mention.outcome = mention.outcome.or(outcome),
            None => {
                self.spec_text_bytes += text.len();
                if self.spec_text_bytes > MAX_TOTAL_NAME_BYTES {
                    return Err(LogError::Limit);
                }
                self.log.specs.insert(text, Mention { line: number, outcome });
            }
        }
        Ok(())
    }
}

fn lossy(text: &[u8]) -> std::borrow::Cow<'_, str> {
    String::from_utf8_lossy(text)
}

/// Whether a line is in the list of failures before the summary: `[FAIL] [sig-...] ...`.
fn is_failure_list_entry(text: &str) -> bool {
    ["[FAIL] ", "[PANICKED!] ", "[TIMEDOUT] ", "[INTERRUPTED] ", "[ABORTED] "]
        .iter()
        .any(|word| text.starts_with(word))
}

/// The text without the type of the node that failed.
fn without_node_marker(text: &str) -> String {
    for node in FAILED_NODE_MARKERS {
        let mark = format!(" [{node}] ");
        // Without containers, the text begins with the type.
        if let Some(after) = text.strip_prefix(mark.trim_start()) {
            return after.to_owned();
        }
        if let Some((before, after)) = text.split_once(&mark) {
            return format!("{before} {after}");
        }
        if let Some(before) = text.strip_suffix(mark.trim_end()) {
            return before.trim_end().to_owned();
        }
    }
    text.to_owned()
}

#[cfg(test)]
mod tests;

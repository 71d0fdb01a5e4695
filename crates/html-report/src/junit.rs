//! Extracts failure details from Ginkgo's JUnit output, the only report that Sonobuoy and Hydrophone keep.

use std::sync::LazyLock;

pub use multibeam_reader::formats::message::message;
use regex::Regex;

use crate::log::{MAX_LOG, append_lines, parse_printed_events};
use crate::reading::Failure;

/// Two patterns that find source locations in Ginkgo's text: where the failure happened, and where the spec's `It` is
/// defined.
static LOCATION_PATTERNS: LazyLock<[Regex; 2]> = LazyLock::new(|| {
    [r"(?m)^In \[[^\n]*\] at: (\S+:\d+).*\n?", r"(?m)^> Enter \[It\] .* - (\S+:\d+) @ "].map(
        |pattern| Regex::new(pattern).expect("the pattern is a constant, and a test compiles it"),
    )
});

/// Fills in a failure's source locations, events, and log, from the text of a JUnit `failure` element and the log of
/// its test case. `truncated_bytes` were cut from the end of the log.
pub(crate) fn add_failure_details(
    failure: &mut Failure,
    text: &str,
    log: &str,
    truncated_bytes: usize,
) {
    let [failure_pattern, spec_pattern] = &*LOCATION_PATTERNS;
    let find_location =
        |pattern: &Regex, text| pattern.captures(text).map(|captures| captures[1].to_owned());
    failure.place = find_location(failure_pattern, text).unwrap_or_default();
    failure.source = find_location(spec_pattern, log).unwrap_or_default();
    (failure.events, failure.more_events) = parse_printed_events(log);
    let (before, after) =
        log.split_at(failure_pattern.find(log).map_or(log.len(), |line| line.end()));
    append_lines(&mut failure.log.before, before);
    append_lines(&mut failure.log.after, after);
    failure.log.left_after = truncated_bytes;
    failure.log.shrink(MAX_LOG);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_excludes_the_state_location_and_stack() {
        for (text, expected) in [
            ("[FAILED] a\n\nb\nIn [It] at: x.go:1 @ 12/18/26 15:38:30.709\n", "a\n\nb"),
            (
                "[PANICKED] P\nIn [It] at: x.go:1 @ 1\n\nnil map\n\nFull Stack Trace\n  f()",
                "P\nnil map",
            ),
            ("[TIMEDOUT] cut of", "cut of"),
            (" [sig-a] of another tool\n", "[sig-a] of another tool"),
        ] {
            assert_eq!(message(text), expected);
        }
    }
}

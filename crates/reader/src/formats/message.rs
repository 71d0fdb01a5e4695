//! What went wrong, from what a file has about a failure.

/// How Ginkgo begins a failure.
const STATES: [&str; 5] =
    ["[FAILED] ", "[PANICKED] ", "[TIMEDOUT] ", "[INTERRUPTED] ", "[ABORTED] "];

/// Messages that tools write for every failure.
const EMPTY: [&str; 10] = [
    "",
    "failed",
    "failure",
    "error",
    "test failed",
    "test failure",
    "build error",
    "runtime error",
    "no test result found",
    "exited with error code 1",
];

/// How the lines begin with which `go test` frames the output of a test.
const FRAMES: [&str; 7] =
    ["=== RUN ", "=== PAUSE ", "=== CONT ", "=== NAME ", "--- FAIL: ", "--- PASS: ", "--- SKIP: "];

/// The message of a failed test with this name. If its `message` says nothing, it is taken from the text.
pub(crate) fn from_failure(name: &str, message: &str, text: &str) -> String {
    let said = message.trim().trim_end_matches('.');
    let said = said.strip_prefix(name).unwrap_or(said).trim_start();
    if !EMPTY.iter().any(|empty| empty.eq_ignore_ascii_case(said)) {
        return message.to_owned();
    }
    let text = self::message(text);
    let own = Vec::from_iter(text.lines().filter(|line| !is_frame(line))).join("\n");
    if own.trim().is_empty() { message } else { own.trim() }.to_owned()
}

pub(crate) fn is_frame(line: &str) -> bool {
    FRAMES.iter().any(|start| line.trim_start().starts_with(start))
}

/// The message in the text of a `failure` element. A text that Ginkgo has not written is a message as a whole.
#[must_use]
pub fn message(text: &str) -> String {
    let text = text.trim();
    let Some(rest) = STATES.iter().find_map(|state| text.strip_prefix(state)) else {
        return text.to_owned();
    };
    let mut lines = rest.split_inclusive('\n');
    let is_place = |line: &&str| line.starts_with("In [") && line.contains("] at: ");
    let message: String = lines.by_ref().take_while(|line| !is_place(line)).collect();
    // What a panic has said follows its place, before the stack.
    match lines.collect::<String>().split_once("\nFull Stack Trace") {
        Some((said, _)) if text.starts_with("[PANICKED]") => {
            format!("{}\n{}", message.trim_end(), said.trim())
        }
        _ => message.trim_end().to_owned(),
    }
}

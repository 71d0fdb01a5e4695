//! Extracts a useful failure message from the `<failure>` element of a JUnit case.

/// The prefixes of Ginkgo's failure texts.
const STATES: [&str; 5] =
    ["[FAILED] ", "[PANICKED] ", "[TIMEDOUT] ", "[INTERRUPTED] ", "[ABORTED] "];

/// Messages that tools write for every failure.
const GENERIC_MESSAGES: [&str; 10] = [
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

/// The prefixes of the status lines that `go test` prints around a test's output.
const GO_STATUS_PREFIXES: [&str; 7] =
    ["=== RUN ", "=== PAUSE ", "=== CONT ", "=== NAME ", "--- FAIL: ", "--- PASS: ", "--- SKIP: "];

/// The failure message of the test `name`. If the `message` attribute is generic, the element's text is used instead.
pub(crate) fn from_failure(name: &str, attribute: &str, text: &str) -> String {
    let stripped = attribute.trim().trim_end_matches('.');
    let stripped = stripped.strip_prefix(name).unwrap_or(stripped).trim_start();
    if !GENERIC_MESSAGES.iter().any(|generic| generic.eq_ignore_ascii_case(stripped)) {
        return attribute.to_owned();
    }
    let text = message(text);
    let body = Vec::from_iter(text.lines().filter(|line| !is_go_status_line(line))).join("\n");
    if body.trim().is_empty() { attribute } else { body.trim() }.to_owned()
}

pub(crate) fn is_go_status_line(line: &str) -> bool {
    GO_STATUS_PREFIXES.iter().any(|prefix| line.trim_start().starts_with(prefix))
}

/// Extracts the message from the text of a `<failure>`. Text that is not in Ginkgo's format is returned whole.
pub fn message(text: &str) -> String {
    let text = text.trim();
    let Some(rest) = STATES.iter().find_map(|state| text.strip_prefix(state)) else {
        return text.to_owned();
    };
    let mut lines = rest.split_inclusive('\n');
    let is_location = |line: &&str| line.starts_with("In [") && line.contains("] at: ");
    let message: String = lines.by_ref().take_while(|line| !is_location(line)).collect();
    // The panic value comes after the location, and before the stack trace.
    match lines.collect::<String>().split_once("\nFull Stack Trace") {
        Some((panic_value, _)) if text.starts_with("[PANICKED]") => {
            format!("{}\n{}", message.trim_end(), panic_value.trim())
        }
        _ => message.trim_end().to_owned(),
    }
}

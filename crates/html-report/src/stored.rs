//! Reads facts that `run.json` stores only as sentences.

/// Describes who cancelled a run. The stored value "somebody" means that the user is unknown.
pub(crate) fn describe_cancellation(by: &str) -> String {
    match by {
        "" | "somebody" => "Cancelled.".to_owned(),
        "somebody in a browser" => "Cancelled in a browser.".to_owned(),
        by => format!("Cancelled by {by}."),
    }
}

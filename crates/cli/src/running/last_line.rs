//! The last line of `--json`. Scripts read the end of a run from it, so it waits for the conclusion.

use multibeam_model::event::{EVENT_FORMAT, EventKind};
use multibeam_model::status::RunStatus;
use multibeam_runner::{Conclusion, Event};

use crate::error::{CliError, Exit, OrFail as _};
use crate::terminal::print_line;

/// A line that is held back. If an error comes in place of a conclusion, it is printed as it is.
#[derive(Debug, Default)]
pub(crate) struct LastJsonLine(Option<String>);

impl LastJsonLine {
    /// Takes an event if it says that the run has ended.
    pub(super) fn hold_if_final(&mut self, event: &Event) -> bool {
        match event {
            Event::Run(event) if matches!(event.what, EventKind::RunEnded { .. }) => {
                self.0 = serde_json::to_string(event).ok()
            }
            Event::Snapshot(status) if status.verdict.is_some() => self.set_if_empty(status),
            _ => return false,
        }
        true
    }

    /// Makes it the line for a run that had ended before, unless there is one.
    pub(crate) fn set_if_empty(&mut self, status: &RunStatus) {
        let line = |status| format!(r#"{{"format":{EVENT_FORMAT},"status":{status}}}"#);
        self.0 = self.0.take().or_else(|| serde_json::to_string(status).ok().map(line));
    }

    /// Prints the line, if there is one, and gives the exit status.
    pub(crate) fn finish(mut self, conclusion: &Conclusion) -> Result<Exit, CliError> {
        if let Some(line) = self.0.take() {
            print_line(with_conclusion(&line, conclusion)?)?;
        }
        Ok(Exit(conclusion.exit_status()))
    }
}

impl Drop for LastJsonLine {
    fn drop(&mut self) {
        let _ = self.0.as_deref().map(print_line);
    }
}

/// A JSON object with `conclusion` as its last key. All else stays as it is.
pub(crate) fn with_conclusion(object: &str, conclusion: &Conclusion) -> Result<String, CliError> {
    let unclosed = object.trim_end().strip_suffix('}').unwrap_or(object).trim_end();
    let conclusion = serde_json::to_string(conclusion).or_fail(Exit::ENVIRONMENT)?;
    Ok(format!(r#"{unclosed},"conclusion":{conclusion}}}"#))
}

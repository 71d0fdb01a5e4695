//! Holds back the last line of `--json` output until the run's conclusion (the outcome that decides the exit status)
//! can be added. Scripts read the outcome from that line.

use multibeam_model::event::{EVENT_FORMAT, EventKind};
use multibeam_model::status::RunStatus;
use multibeam_runner::{Conclusion, Event};
use multibeam_support::json_object::JsonObject;

use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::terminal::print_line;
use crate::view::json::HeaderLine;

/// The buffered last line. If it is dropped without a conclusion, as after an error, it is printed unchanged.
#[derive(Debug, Default)]
pub(crate) struct LastJsonLine(Option<String>);

impl LastJsonLine {
    /// If `event` reports the end of the run, buffers the event and returns true.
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

    /// Buffers the status of a run that had already ended, unless a line is buffered.
    pub(crate) fn set_if_empty(&mut self, status: &RunStatus) {
        let line = HeaderLine { format: EVENT_FORMAT, status: Some(status) };
        self.0 = self.0.take().or_else(|| serde_json::to_string(&line).ok());
    }

    /// Prints the buffered line, if any, with the conclusion. Returns the exit status.
    pub(crate) fn print_with_conclusion(
        mut self,
        conclusion: &Conclusion,
    ) -> Result<Exit, CliError> {
        if let Some(line) = self.0.take() {
            let line = with_conclusion(&line, conclusion)
                .and_then(|object| serde_json::to_string(&object));
            print_line(line.or_exit_status(Exit::ENVIRONMENT)?)?;
        }
        Ok(Exit(conclusion.exit_status()))
    }
}

impl Drop for LastJsonLine {
    fn drop(&mut self) {
        let _ = self.0.as_deref().map(print_line);
    }
}

/// Parses a JSON object, and appends the key `conclusion`.
pub(crate) fn with_conclusion(
    json: &str,
    conclusion: &Conclusion,
) -> serde_json::Result<JsonObject> {
    let mut object: JsonObject = serde_json::from_str(json)?;
    object.append("conclusion", conclusion)?;
    Ok(object)
}

//! The trait that the live view, the plain view, and the JSON view of a run implement.

use std::io;

use multibeam_model::event::Event;
use multibeam_model::status::RunStatus;
use multibeam_model::time::Timestamp;

/// A way to show a run.
pub trait View: Send {
    /// Handles an event, which `status` already reflects. If `event` is `None`, `status` is a snapshot of a run in
    /// progress.
    ///
    /// # Errors
    /// When the output cannot be written.
    fn update(&mut self, status: &RunStatus, event: Option<&Event>) -> io::Result<()>;

    /// Updates everything that depends on the time. It is called about five times a second. `now` must be
    /// from the clock of the events.
    ///
    /// # Errors
    /// When the output cannot be written.
    fn tick(&mut self, status: &RunStatus, now: Timestamp) -> io::Result<()>;

    /// Shows a message to the user that does not belong to an event, such as how to kill the run.
    ///
    /// # Errors
    /// When the output cannot be written.
    fn note(&mut self, text: &str) -> io::Result<()>;

    /// Called when the user stops the run. `resume` is the command that continues it. From then on, the consequences of
    /// the stop are not shown as problems.
    ///
    /// # Errors
    /// When the output cannot be written.
    fn stopping(&mut self, resume: &str) -> io::Result<()> {
        self.note(&stop_message(resume))
    }

    /// The run has stopped, and can be resumed. No further event follows.
    ///
    /// # Errors
    /// When the output cannot be written.
    fn stopped(&mut self, _status: &RunStatus, _now: Timestamp) -> io::Result<()> {
        Ok(())
    }

    /// Closes the view, so that other code can write to the output. The run may continue.
    ///
    /// # Errors
    /// When the output cannot be written.
    fn finish(&mut self, status: &RunStatus) -> io::Result<()>;
}

/// The message shown after the first Ctrl-C.
pub(super) fn stop_message(resume: &str) -> String {
    format!(
        "stopping; resume with `{resume}`\na second Ctrl-C, or `multibeam cancel`, cancels the run permanently"
    )
}

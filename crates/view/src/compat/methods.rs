//! Keeps the released names of renamed methods working.

use multibeam_model::event::Event;
use multibeam_model::status::RunStatus;

use crate::narrator::{Narrator, Note};
use crate::style::{Line, Role};

#[cfg(any(test, feature = "fixtures"))]
impl crate::fixture::ScriptedRun {
    /// Adds an event.
    pub fn tell(&mut self, kind: multibeam_model::event::EventKind) -> &mut Self {
        self.push_event(kind)
    }
}

impl Line {
    /// Appends `right`, right-aligned in a line of `max_width` columns. If both do not fit, `right` is omitted.
    pub fn flush(self, right: Self, max_width: usize) -> Self {
        self.append_right_aligned(right, max_width)
    }

    /// A line with a single span.
    pub fn of(role: Role, text: &str) -> Self {
        Self::styled(role, text)
    }
}

impl Narrator {
    /// The notes about an event. `status` must already reflect the event.
    pub fn tell(&mut self, status: &RunStatus, event: &Event) -> Vec<Note> {
        self.notes_for(status, event)
    }
}

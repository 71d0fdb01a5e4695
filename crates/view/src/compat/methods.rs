//! Keeps the released names of renamed methods working.

use multibeam_model::event::Event;
use multibeam_model::status::RunStatus;

use crate::narrator::Narrator;
use crate::narrator::Note;
use crate::style::Line;

impl Line {
    /// `self` and `right` at the two ends of a line of `max_width` columns. If they do not both fit, `right` is
    /// left out.
    pub fn flush(self, right: Self, max_width: usize) -> Self {
        self.append_right_aligned(right, max_width)
    }
}

impl Narrator {
    /// The notes about an event. `status` is the status after it.
    pub fn tell(&mut self, status: &RunStatus, event: &Event) -> Vec<Note> {
        self.notes_for(status, event)
    }
}

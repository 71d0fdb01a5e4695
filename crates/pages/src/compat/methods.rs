//! Keeps the released names of renamed methods working.

use crate::page::Page;
use crate::state::State;

impl Page {
    /// Lets scripts and forms send requests to the server that the page comes from.
    pub fn served(self) -> Self {
        self.allow_server_requests()
    }
}

impl State {
    /// The human-readable label.
    #[must_use]
    pub fn word(self) -> &'static str {
        self.label()
    }
}

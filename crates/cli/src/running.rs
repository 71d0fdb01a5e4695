//! Shows a run's progress and final summary, handles Ctrl-C, and moves runs to the background.

pub(crate) mod background;
mod cancels;
pub(crate) mod end;
pub(crate) mod follow;
pub(crate) mod last_line;
pub(crate) mod watch;

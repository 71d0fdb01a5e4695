//! Showing a run while it goes on and at its end, and leaving it to a process in the background.

pub(crate) mod background;
mod cancels;
pub(crate) mod end;
pub(crate) mod follow;
pub(crate) mod last_line;
pub(crate) mod watch;

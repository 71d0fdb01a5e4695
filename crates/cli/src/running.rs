//! Shows a run's progress and final summary, handles Ctrl-C, and moves runs to the background.

pub(crate) mod background;
mod cancel_requests;
pub(crate) mod final_summary;
pub(crate) mod follow;
pub(crate) mod last_json_line;
pub(crate) mod watch;

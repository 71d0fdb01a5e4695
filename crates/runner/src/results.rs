//! What runs leave behind: their files, their pages, and the durations of their specs.

pub mod certification;
pub mod history;
pub mod page;
pub mod runs;

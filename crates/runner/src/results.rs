//! The results of runs: their files, HTML reports, and spec durations.

pub mod certification;
pub mod history;
pub mod page;
pub mod runs;

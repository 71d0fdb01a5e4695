//! Helpers for the end-to-end tests, which run the real `multibeam` binary on real Ginkgo suites, and check the results
//! independently.
//!
//! A test creates a [`Scratch`], writes a [`RunFile`] into it, starts the binary, and waits. Then it checks the files
//! that users get ([`Results`]) and the traces that the suites have written ([`trace`]). Nothing here trusts what the
//! binary reports about itself.
//!
//! All helpers panic with what was expected, because this crate is only for tests.
#![allow(clippy::unwrap_used, clippy::missing_panics_doc, reason = "tests")]

mod events;
mod junit;
mod oracle;
mod outcome;
mod program;
mod report;
mod results;
mod runfile;
mod scratch;
mod search;
mod surface;
pub mod trace;

pub use events::fold;
pub use junit::{Case, Junit};
pub use multibeam_fixtures::{WAIT_TIMEOUT, loopback, suites, wait_for};
pub use oracle::assert_rendered_as_by_ginkgo;
pub use outcome::{Outcome, assert_plain_zoo, assert_same};
pub use program::{
    Program, ProgramOutput, copy as copy_program, path as program_path, send_signal,
};
pub use report::{Report, SpecLine};
pub use results::Results;
pub use runfile::{RunFile, zoo};
pub use scratch::Scratch;
pub use search::{search, search_side_by_side};
pub use surface::Surface;

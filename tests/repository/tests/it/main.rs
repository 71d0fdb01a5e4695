//! Tests of the repository as a whole: its dependencies, the layers of its code, and the pages about them.
#![allow(clippy::unwrap_used, reason = "a failed test may panic")]

mod architecture_page;
mod cargo;
mod conventions;
mod dependencies;
mod features;
mod formats_page;
mod layers;
mod limits_page;
mod source;

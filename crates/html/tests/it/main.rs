//! Tests of complete pages built from the HTML components.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod browser;
mod parts;
mod sample;

//! Tests of the model, and of the page about its JSON.
#![allow(clippy::unwrap_used, reason = "a failed test may panic")]

mod inventory;

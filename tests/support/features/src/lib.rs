//! This crate has no code. It depends on the third-party crates of the workspace, with all features that any member
//! uses, and every member with tests has it as a dev-dependency.
//!
//! Cargo chooses features by the selected packages. Without this crate, `cargo test -p NAME` would choose fewer than
//! `make test` does, and compile dozens of crates again. Builds without tests never include it.

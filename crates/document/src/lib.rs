//! Parses hand-written YAML files, and validates them against a table of keys.
//!
//! A [`Format`] is such a table with the `apiVersion` and `kind` of its files. [`parse()`] reads a file in one pass. It
//! returns the value that the caller builds, or [`Diagnostics`] with every error, its line and column, and a hint.
//! [`schema()`] generates the JSON schema from the same table. The crate that owns a format interprets its values:
//! `runfile` for run files, `submission` for product files.
//!
//! This crate does not open files, read the environment, or start processes.

pub mod bounds;
mod check;
pub mod diagnostic;
mod format;
pub mod human;
mod parse;
mod position;
pub mod render;
mod schema;
pub mod suggest;
pub mod table;
pub mod yaml;

pub use diagnostic::{Code, Diagnostic, DiagnosticSink, Diagnostics, Severity};
pub use format::Format;
pub use parse::{declares_kind, parse, parse_best_effort};
pub use position::SourcePosition;
pub use render::Styles;
pub use schema::{schema, schema_text};

//! Formats and escapes text, so that untrusted output from a suite, cluster, or file is never interpreted as a command.
//!
//! | part | for |
//! |---|---|
//! | [`sanitize_line`], [`visible`], [`escaped`], [`without_colours`] | untrusted text in a terminal or in HTML |
//! | [`width`], [`fit`], [`pad`], [`shorten`], [`cut`] | measuring and shortening |
//! | [`count`], [`plural`], [`list`], [`size`] | numbers and lists in sentences |
//! | [`with_causes`] | an error in one line |
//! | [`Table`] | aligned columns |
//! | [`junit`] | Multibeam's own findings, for CI systems |
//! | [`ci`] | escaping the workflow commands of CI runners |
//! | [`csv`] | escaping spreadsheet formulas |
//! | [`shell`] | commands to paste |
//! | [`release`] | release numbers of Kubernetes |
//!
//! This crate opens no file and reads no clock.

mod causes;
pub mod ci;
mod compat;
pub mod csv;
#[doc(hidden)]
pub mod internal;
pub mod junit;
mod mask;
pub mod release;
mod safe;
pub mod shell;
mod table;
#[doc(hidden)]
pub mod version;
mod width;
mod words;

pub use causes::with_causes;
pub use safe::{escaped, is_unsafe, sanitize_line, sanitize_lines, visible, without_colours};
pub use table::{Column, Table};
pub use width::{cut, fit, fit_middle, pad, shorten, width};
pub use words::{count, list, plural, size};

pub use crate::compat::root_names::*;

//! Formats and escapes text, so that untrusted output from a suite, cluster, or file is never interpreted as a command.
//!
//! | part | for |
//! |---|---|
//! | [`sanitize_line`], [`escape_unprintable`], [`escaped`], [`without_colours`] | untrusted text in a terminal or in HTML |
//! | [`width()`], [`fit_to_width`], [`pad`], [`shorten`], [`truncate_to_bytes`] | measuring and shortening |
//! | [`count`], [`plural`], [`join_with_and`], [`format_byte_size`] | numbers and lists in sentences |
//! | [`format_error_chain`] | an error in one line |
//! | [`trait@Hinted`], [`with_hint`] | errors and warnings that say what to do |
//! | [`ShownUrl`] | a URL without its credentials |
//! | [`Table`], [`Line`] | aligned columns, and styled lines for a terminal |
//! | [`message`] | shortening the message of a failure |
//! | [`junit`] | Multibeam's own findings, for CI systems |
//! | [`ci`] | the variables and commands of CI systems, and escaping those commands |
//! | [`github`], [`markdown`] | escaping for annotations and job summaries |
//! | [`decode()`] | the text in the bytes of a file |
//! | [`csv`] | escaping spreadsheet formulas |
//! | [`shell`] | commands to paste |
//! | [`release`] | release numbers of Kubernetes |
//!
//! This crate opens no file and reads no clock.

// The derive macro names this crate, also in its own tests.
#[cfg(test)]
extern crate self as multibeam_text;

mod causes;
pub mod ci;
pub mod csv;
mod decode;
pub mod github;
mod hint;
pub mod junit;
mod line;
pub mod markdown;
mod mask;
pub mod message;
pub mod release;
mod retry_after;
mod safe;
mod sentence;
pub mod shell;
mod table;
mod url;
pub mod version;
mod width;
mod words;

pub use causes::format_error_chain;
pub use decode::{decode, decode_lossy};
pub use hint::{Hinted, HintedText, format_hint, with_hint, with_hints};
pub use line::{Line, Role, Style, paint_table};
pub use multibeam_text_derive::Hinted;
pub use retry_after::parse_retry_after;
pub use safe::{
    escape_unprintable, escaped, is_unsafe, sanitize_line, sanitize_lines, without_colours,
};
pub use table::{Column, Table};
pub use url::ShownUrl;
pub use width::{fit_middle, fit_to_width, pad, shorten, truncate_to_bytes, width};
pub use words::{count, format_byte_size, join_with_and, plural};

pub use mask::masked_values;
pub use sentence::{capitalize_first, causes, root_cause, to_sentence};
pub use url::{percent_encode, percent_encode_path};

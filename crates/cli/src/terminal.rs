//! Output for the user: standard output and error, colours, and text that is safe to print.

mod meter;
mod notice;
mod output;

pub(crate) use meter::Meter;
pub(crate) use multibeam_pages::{exact, short};
pub(crate) use multibeam_runner::clock::now;
pub(crate) use multibeam_runner::shown_path::shown_path;
pub(crate) use multibeam_text::{clean, clean_lines, count, pad, size, width, without_colours};
pub use multibeam_view::Style;
pub(crate) use multibeam_view::{Line, Role, between, fit_apart, offset, paint_table};
pub(crate) use notice::{color_errors, error_style, finding_styles, note, print_error, say, warn};
pub(crate) use output::{
    OutputError, columns, print, print_data, print_line, print_text, style, write_json,
};

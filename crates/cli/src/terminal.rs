//! Output for the user: standard output and error, colours, and text that is safe to print.

mod meter;
mod notice;
mod output;

pub(crate) use meter::ProgressMeter;
pub(crate) use multibeam_files::shown_path;
pub(crate) use multibeam_html::{precise_duration, short_duration};
pub use multibeam_live_view::Style;
pub(crate) use multibeam_live_view::{
    Line, Role, elapsed_between, format_elapsed, paint_table, shorten_keeping_distinct,
};
pub(crate) use multibeam_support::clock::now;
pub(crate) use multibeam_text::{
    count, format_byte_size, pad, sanitize_line, sanitize_lines, width, without_colours,
};
pub(crate) use notice::{
    diagnostic_styles, print_message, print_note, print_stderr, set_stderr_color, stderr_style,
    warn,
};
pub(crate) use output::{
    OutputError, print, print_line, print_text, print_verbatim, stdout_style, terminal_width,
    write_json,
};

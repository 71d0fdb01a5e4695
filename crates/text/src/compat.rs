//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod root_names {
    pub use crate::safe::{sanitize_line as clean, sanitize_lines as clean_lines};
}

pub(crate) mod ci_names {
    pub use crate::ci::{CiEscapingWriter as AsText, escape_ci_commands as as_text};
}

pub(crate) mod shell_names {
    pub use crate::shell::quote_word as word;
}

//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::causes::format_error_chain as with_causes;
    pub use crate::safe::escape_unprintable as visible;
    pub use crate::safe::{sanitize_line as clean, sanitize_lines as clean_lines};
    pub use crate::width::{fit_to_width as fit, truncate_to_bytes as cut};
    pub use crate::words::{format_byte_size as size, join_with_and as list};
}

pub(crate) mod ci_names {
    pub use crate::ci::{CiEscapingWriter as AsText, escape_ci_commands as as_text};
}

pub(crate) mod shell_names {
    pub use crate::shell::quote_word as word;
    pub use crate::shell::{flag_with_value as with_value, quote_positional as operand};
}

pub(crate) mod release_names {
    pub use crate::release::{MinorRelease as Minor, upstream_release as release_of};
}

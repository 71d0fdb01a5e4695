//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::block::{code_block as code, log_block as log};
    pub use crate::card::{collapsible as more, definition_list as facts};
    pub use crate::figures::{key_figures as figures, stacked_bar as shares};
    pub use crate::filter::filter_input as filter;
    pub use crate::state::verdict_banner as verdict;
    pub use crate::table::state_cell as cell;
    pub use crate::text::escape_unprintable as visible;
    pub use crate::text::{precise_duration as exact, short_duration as short};
    pub use crate::timeline::{BarKind as Kind, IncidentMark as Mark};
}

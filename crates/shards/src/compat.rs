//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod root_names {
    pub use crate::record::{DivisionRecord as Divided, MergeRecord as Merged};
}

pub(crate) mod merge_names {
    pub use crate::merge::JoinedReport as Joined;
}

//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod pages_log_names {
    pub use crate::pages::log::LogPageFilter as Wanted;
}

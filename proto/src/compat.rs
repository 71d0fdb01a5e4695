//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod root_names {
    pub use crate::{DIRECTORY_MISMATCH_KEY as DISOWNED, STANDBY_METADATA_KEY as STANDBY};
}

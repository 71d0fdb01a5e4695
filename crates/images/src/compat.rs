//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod root_names {
    pub use crate::mirror::MirrorOutcome as Mirrored;
    pub use crate::names::must_not_be_mirrored as stays;
}

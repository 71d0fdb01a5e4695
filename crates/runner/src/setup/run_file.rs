//! Reads and validates a run file, and turns it into a run specification.

pub mod clusters;
pub mod disk;
pub mod findings;
pub(crate) mod kubeconfigs;
pub mod load;
pub(crate) mod name_lists;
pub mod origin;
mod paths;
pub mod single_target;
pub(crate) mod spec;

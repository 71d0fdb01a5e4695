//! Reading a run file: from its path to a run that can start, with all findings about it.

#[doc(hidden)]
pub mod cell;
pub mod clusters;
pub mod disk;
pub mod findings;
pub(crate) mod generated;
pub(crate) mod kubeconfigs;
pub mod load;
pub mod origin;
mod paths;
pub(crate) mod spec;

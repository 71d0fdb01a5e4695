//! Optional features of a run. The steps in `run` call each add-on that the user has enabled.

pub mod coverage;
pub mod plugins;
pub mod shards;
pub mod snapshot;

//! What a run does only if the user asks for it. `run/steps.rs` calls each add-on at its step.

pub mod coverage;
pub mod plugins;
pub(crate) mod report_dir;
pub mod shards;
pub mod snapshot;
#[doc(hidden)]
pub mod triage;

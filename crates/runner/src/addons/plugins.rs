//! Runs plugins in Sonobuoy's format. Plugins run after the suite has finished, so they never overlap serial specs and
//! need no scheduling. Their state is stored in files in the run's directory.

mod execute;
mod options;
pub(crate) mod plan;
pub(crate) mod stage;
mod target;
mod unpack;

pub use options::{PluginOptions, PluginVariable};
pub use plan::{check, definition_files};

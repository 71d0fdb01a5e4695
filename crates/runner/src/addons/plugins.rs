//! Plugins in Sonobuoy's format. They run on each target after the suite has ended, so never beside its serial specs,
//! and the scheduler and the ledger know nothing of them. Their state is in the run's directory.

mod execute;
mod options;
pub(crate) mod plan;
pub(crate) mod records;
pub(crate) mod stage;
mod target;
mod unpack;

pub use options::{PluginVariable, Plugins};
pub use plan::check;
#[expect(deprecated, reason = "it was released")]
pub use stage::last_status;

pub use crate::results::runs::compat::without_phase::{are_running, socket};

//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::policy::limit::ConcurrencyBounds as Bounds;
    pub use crate::state::pace::DurationRatios as Paces;
    pub use crate::state::recovered::RecoveredRun as Recovered;
    pub use crate::{SchedulerConfig as RunShape, SchedulerTarget as TargetShape};
}

//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::durations::{DurationEstimator as Durations, EstimateBasis as Basis};
    pub use crate::history::SpecSamples as Row;
    pub use crate::history::{DurationSample as Seen, MAX_SPEC_DURATION as LONGEST};
    pub use crate::robust::{RobustStats as Robust, robust_stats as robust};
}

pub(crate) mod file_names {
    pub use crate::file::ParsedHistory as Learned;
    pub use crate::file::{
        RowDefaults as Origin, RowError as Mistake, seconds_to_millis as millis,
    };
}

//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::end::ReportedRunStatus as Stated;
    pub use crate::location::{RunLocation as Place, RunLocationKind as PlaceKind};
    pub use crate::search::DiscoveredRuns as Found;
}

pub(crate) mod limits_names {
    pub use crate::limits::{
        MAX_BUILD_FILE_BYTES as BUILD_FILE, MAX_EVENT_LINE_BYTES as LINE,
        MAX_MANUAL_FILE_BYTES as MANUAL, MAX_RUN_CASES as CASES, MAX_RUN_FILES as FILES,
        MAX_SEARCH_DEPTH as DEPTH, MAX_SUMMARY_BYTES as SUMMARY,
        MAX_TOTAL_CASE_BYTES as CASE_BYTES,
    };
}

pub(crate) mod order_names {
    pub use crate::order::RunSortTime as Placed;
}

pub(crate) mod trend_names {
    pub use crate::trend::TestObservation as Seen;
}

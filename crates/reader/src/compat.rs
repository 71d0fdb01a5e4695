//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::archive::visit_archive_files as archive_files;
    pub use crate::end::ReportedRunStatus as Stated;
    pub use crate::end::{IncompleteReason as Reason, TargetRunStatus as End};
    pub use crate::files::read_file_with_limit as read_small;
    pub use crate::location::read_with_observer as read_observed;
    pub use crate::location::{RunLocation as Place, RunLocationKind as PlaceKind};
    pub use crate::model::{TestRole as Role, into_run_outcomes as comparable};
    pub use crate::search::DiscoveredRuns as Found;
    pub use crate::search::discover_runs as find;
}

pub(crate) mod limits_names {
    pub use crate::limits::{
        MAX_BUILD_FILE_BYTES as BUILD_FILE, MAX_EVENT_LINE_BYTES as LINE,
        MAX_MANUAL_FILE_BYTES as MANUAL, MAX_RUN_CASES as CASES, MAX_RUN_FILES as FILES,
        MAX_SEARCH_DEPTH as DEPTH, MAX_SUMMARY_BYTES as SUMMARY,
        MAX_TOTAL_CASE_BYTES as CASE_BYTES,
    };
    pub use crate::limits::{
        MAX_EARLIER_REPORT_BYTES as EARLIER_BYTES, MAX_EARLIER_RUNS as EARLIER_RUNS,
        MAX_MANUAL_YAML_NODES as MANUAL_NODES,
    };
}

pub(crate) mod order_names {
    pub use crate::order::RunSortTime as Placed;
    pub use crate::order::{RunSortInput as Slot, assign_sort_times as times, sort_key as key};
}

pub(crate) mod trend_names {
    pub use crate::trend::TestObservation as Seen;
    pub use crate::trend::{
        CountedResult as Mark, TrendAssessment as Judgement, TrendThresholds as Rules,
        classify_history as judge, counted_results as marks,
    };
}

pub(crate) mod formats_ginkgo_names {
    pub use crate::formats::ginkgo::{finish_target as conclude, spec_name as name};
}

pub(crate) mod own_names {
    pub use crate::own::{
        find_run_by_id_or_path as find, has_run_json as is_run, is_from_other_tool as is_foreign,
        read_timeline as timeline, run_from_summary as run, tests_from_report as tests,
    };
}

pub(crate) mod plugins_names {
    pub use crate::plugins::{read_plugin_records as records, read_tests_and_status as of_target};
}

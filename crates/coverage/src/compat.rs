//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::store::add::AuditLogSet as Log;
    pub use crate::store::add::{ImportSummary as Added, TruncatedFile as Trouble};
    pub use crate::store::fallback::ReleaseFallback as Outdated;
}

pub(crate) mod answers_names {
    pub use crate::answers::{
        NamedCounts as Part, OperationCoverage as Coverage, SqlQueryResult as Answer,
        gate_failures as gate,
    };
    pub use crate::answers::{
        OperationUsage as Touch, UnmatchedRequests as Unmatched, UsageFilter as Used,
        new_operations as new, suggest_test as todo,
    };
}

pub(crate) mod events_names {
    pub use crate::events::LineError as Problem;
    pub use crate::events::redact_to_log_lines as reduce;
}

pub(crate) mod live_names {
    pub use crate::live::{CoverageUpdate as News, LiveCoverage as Live};
}

pub(crate) mod operations_names {
    pub use crate::operations::{
        BuiltInOperation as Known, ExcludedOperation as Excluded, all_built_in as known,
    };
    pub use crate::operations::{
        OpenApiDescription as Description, built_in_releases as releases,
        excluded_operations as excluded, parse_operation_names as names_in,
    };
}

pub(crate) mod schedule_names {
    pub use crate::schedule::SpecExecution as Turn;
}

pub(crate) mod matching_names {
    pub use crate::matching::UnmatchedReason as Miss;
}

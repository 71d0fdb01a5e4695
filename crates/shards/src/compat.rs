//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::record::ShardRecord as Record;
    pub use crate::record::{DivisionRecord as Divided, MergeRecord as Merged};
    pub use crate::shard::SHARD_LABEL as LABEL;
}

pub(crate) mod merge_names {
    pub use crate::merge::JoinedReport as Joined;
    pub use crate::merge::{
        MergedEntry as Entry, MergedSummary as Summary, MergedTarget as Target,
        join_reports as join,
    };
}

pub(crate) mod balance_names {
    pub use crate::balance::assign_to_shards as balance;
}

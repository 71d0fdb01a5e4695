//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod root_names {
    pub use crate::compare::FailureGroup as Group;
    pub use crate::compare::{PartiallyRunSpecs as Uneven, UnstableSpec as Unsteady};
}

pub(crate) mod explain_names {
    pub use crate::explain::LabelPredicate as Test;
}

pub(crate) mod history_names {
    pub use crate::history::FailureTrend as Steadiness;
}

pub(crate) mod message_names {
    pub use crate::message::{mask_variable_parts as normalise, truncate_to_bytes as cut};
}

pub(crate) mod show_words_names {
    pub use crate::show::words::{
        describe_explanation as explanation, describe_history as history, format_times as times,
    };
}

//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod root_names {
    pub use crate::compare::{PartiallyRunSpecs as Uneven, UnstableSpec as Unsteady};
}

pub(crate) mod explain_names {
    pub use crate::explain::LabelPredicate as Test;
}

pub(crate) mod history_names {
    pub use crate::history::FailureTrend as Steadiness;
}

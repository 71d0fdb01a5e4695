//! Scheduling policies. They only make decisions, which `steps` executes.

pub(crate) mod alone;
pub(crate) mod assignment;
pub(crate) mod availability;
pub(crate) mod capacity;
pub(crate) mod concurrency;
pub(crate) mod demand;
pub(crate) mod division;
pub(crate) mod estimates;
pub(crate) mod horizon;
pub(crate) mod hosts;
pub(crate) mod limit;
pub(crate) mod overlap;
pub(crate) mod recall;
pub(crate) mod shares;
pub(crate) mod suite_nodes;
pub(crate) mod take_back;

//! Renders API coverage as text and as JUnit.

mod gate;
mod text;

pub(crate) use gate::{GateResult, gate_junit, text as gate_text};
pub(crate) use text::{
    breakdown_table, changes_table, count_by_sig, new_operations_table, progress_table, runs_table,
    sig_table, summary_table, unmatched_table, untested_table, usage_table,
};

//! Renders API coverage as text and as JUnit.

mod gate;
mod text;

pub(crate) use gate::{Gate, junit, text as gate_text};
pub(crate) use text::{
    by_sig, changes, new, parts, progress, runs, sigs, summary, touches, unmatched, untested,
};

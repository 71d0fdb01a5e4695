//! Tests of run file parsing and its error messages.

mod golden;
mod mentions;
mod robust;
mod saved;
mod schema;

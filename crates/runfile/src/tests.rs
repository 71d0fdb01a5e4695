//! Run files are read into runs, or their mistakes are reported.

mod golden;
mod mentions;
mod robust;
mod saved;
mod schema;

//! From a command line to a [`Request`](crate::Request). Files are read only by the functions that the caller passes.
//!
//! Each flag is translated, has no effect and says so, or is refused by name. None is ignored.

mod e2e;
mod flags;
mod gen_plugin;
mod hydrophone;
mod sonobuoy;
mod sonobuoy_run;

pub use hydrophone::hydrophone;
pub(crate) use hydrophone::translate_hydrophone;
pub use sonobuoy::sonobuoy;
pub(crate) use sonobuoy::{scope_of_run, translate_sonobuoy};

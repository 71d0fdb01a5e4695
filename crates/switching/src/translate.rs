//! Translates Sonobuoy and Hydrophone command lines into a [`Request`](crate::Request). Files are read only through
//! functions that the caller passes.
//!
//! Each flag is translated, reported as having no effect, or rejected by name. None is silently ignored.

mod e2e;
mod flags;
mod gen_plugin;
mod hydrophone;
mod sonobuoy;
mod sonobuoy_run;

pub use hydrophone::hydrophone;
pub(crate) use sonobuoy::scope_of_run;
pub use sonobuoy::sonobuoy;

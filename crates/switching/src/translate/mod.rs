//! From a command line to a [`Request`](crate::Request). Files are read only by the functions that the caller passes.
//!
//! Each flag is translated, has no effect and says so, or is refused by name. None is ignored.

mod e2e;
mod flags;
mod hydrophone;
mod sonobuoy;
mod sonobuoy_run;

pub use hydrophone::hydrophone;
pub use sonobuoy::sonobuoy;

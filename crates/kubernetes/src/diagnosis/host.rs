//! The machine on which suites and workers run, compared with the official conformance image.

mod environment;
mod executable;
mod install;
mod needs;

pub use environment::{KUBERC, is_personal};
pub use executable::{Executable, LoadError};
pub(crate) use install::{LAUNCHER, LIBRARIES};
pub use needs::{Needs, missing_for_official_suite};

//! Checks and prepares the host that runs suites and workers, using the official conformance image as the reference.

mod environment;
mod executable;
mod install;
mod needs;

pub use environment::{KUBERC, is_personal};
pub use executable::{Executable, LoadError};
pub(crate) use install::{LAUNCHER_SCRIPT, LIBRARY_DIR};
pub use needs::{SuiteHostCheck, missing_for_official_suite};

pub use crate::compat::diagnosis_host_names::*;

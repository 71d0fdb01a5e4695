//! Checks and prepares the host that runs suites and workers, using the official conformance image as the reference.

mod dependencies;
mod environment;
mod executable;
mod install;

pub use dependencies::{SuiteHostCheck, check_host_for_official_suite};
pub use environment::{EMPTY_KUBERC, is_user_preference_var};
pub use executable::Executable;
pub(crate) use executable::LoadError;
pub(crate) use install::{LAUNCHER_SCRIPT, LIBRARY_DIR};

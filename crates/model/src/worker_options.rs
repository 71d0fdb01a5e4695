//! Options for the worker. They are stored among the variables of a suite, and only these functions know that.

use crate::idle_waits;
use crate::run::SuiteSpec;

/// Makes discovery ask a suite for `--version`.
pub const ASK_VERSION_VARIABLE: &str = "MULTIBEAM_ASK_VERSION";

/// The variable that [`run_as_ginkgo`] sets.
const AS_GINKGO_VARIABLE: &str = "MULTIBEAM_AS_GINKGO";

/// Whether an environment variable in a suite's settings is an option for the worker. Such variables are not passed to
/// the suite.
pub fn is_worker_variable(variable: &str) -> bool {
    [idle_waits::VARIABLE, "MULTIBEAM_PROBE", AS_GINKGO_VARIABLE].contains(&variable)
}

/// Makes a suite run as under `ginkgo`: no flags about the cluster's nodes are added, and only serial specs run alone.
pub fn run_as_ginkgo(suite: &mut SuiteSpec) {
    suite.env.insert(AS_GINKGO_VARIABLE.to_owned(), "1".to_owned());
}

/// Whether [`run_as_ginkgo`] was called for a suite.
pub fn runs_as_ginkgo(suite: &SuiteSpec) -> bool {
    suite.env.contains_key(AS_GINKGO_VARIABLE)
}

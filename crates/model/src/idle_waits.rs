//! The option `--skip-idle-waits`.
//!
//! Some serial specs of Kubernetes begin by waiting a minute for the pods of add-ons that hardly any cluster has, and
//! ignore the result. With the option, placeholder pods with the right names end that wait.

use std::time::Duration;

use crate::run::SuiteSpec;

/// The variable in the environment of a suite that turns the option on. So the option is stored with the run, and
/// reaches all workers. Older workers ignore it.
pub const VARIABLE: &str = "MULTIBEAM_SKIP_IDLE_WAITS";

/// The suite label that marks the report files of such a run, wherever they are copied to.
pub const LABEL: &str = "multibeam-skip-idle-waits";

/// Why such a run cannot be used for a certificate.
pub const NOT_CERTIFIABLE: &str = "it skips idle waits with placeholder pods";

/// How long a spec waits.
pub const WAIT: Duration = Duration::from_secs(60);

/// What the option usually saves for each such spec. The rest of the wait is needed for the pods of the last spec to go.
pub const SAVED: Duration = Duration::from_secs(55);

/// The containers of specs that call `WaitForTotalHealthy` in Kubernetes' framework.
const CONTAINERS: [&str; 4] =
    ["SchedulerPreemption", "SchedulerPriorities", "NoExecuteTaintManager", "Multi-AZ Clusters"];

/// Whether the option is on for a suite.
pub fn are_skipped(suite: &SuiteSpec) -> bool {
    suite.env.get(VARIABLE).is_some_and(|value| value == "1")
}

/// Turns the option on for a suite.
pub fn skip(suite: &mut SuiteSpec) {
    suite.env.insert(VARIABLE.to_owned(), "1".to_owned());
}

/// Whether the spec with this full text begins with the idle wait.
pub fn has_wait(spec: &str) -> bool {
    spec.contains("[Serial]") && CONTAINERS.iter().any(|container| spec.contains(container))
}

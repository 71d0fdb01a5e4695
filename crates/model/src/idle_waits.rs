//! Constants and spec matching for the `--skip-idle-waits` option.
//!
//! Some serial specs of Kubernetes first wait a minute for the pods of add-ons that hardly any cluster has, and ignore
//! the result. With the option, placeholder pods with the right names end that wait.

use crate::run::{RunMode, RunSpec, SuiteSpec};
use std::time::Duration;

/// How long a spec waits.
pub const IDLE_WAIT_TIME: Duration = Duration::from_secs(60);

/// The time that the option usually saves per spec. The rest of the wait is needed for the previous spec's pods to
/// terminate.
pub const TIME_SAVED_PER_SPEC: Duration = Duration::from_secs(55);

/// The containers of specs that call `WaitForTotalHealthy` in Kubernetes' framework.
const WAITING_GINKGO_CONTAINERS: [&str; 4] =
    ["SchedulerPreemption", "SchedulerPriorities", "NoExecuteTaintManager", "Multi-AZ Clusters"];

/// Whether the spec with this full text starts with the idle wait.
pub fn has_idle_wait(spec: &str) -> bool {
    spec.contains("[Serial]")
        && WAITING_GINKGO_CONTAINERS.iter().any(|container| spec.contains(container))
}

/// The variable in the settings of a suite that turns the option on.
pub const VARIABLE: &str = "MULTIBEAM_SKIP_IDLE_WAITS";

/// The suite label that marks the report files of a run with this option, even after they are copied elsewhere.
pub const LABEL: &str = "multibeam-skip-idle-waits";

/// Why a run with this option cannot be used for certification.
pub const NOT_CERTIFIABLE: &str = "it skips idle waits with placeholder pods";

/// Whether the option is on for a suite.
pub fn are_skipped(suite: &SuiteSpec) -> bool {
    suite.env.get(VARIABLE).is_some_and(|value| value == "1")
}

/// Whether the user's own variables turn the option on.
pub fn is_enabled_in(env: &[(String, String)]) -> bool {
    env.iter().any(|(name, value)| name == VARIABLE && value == "1")
}

/// Turns the option on for a suite.
pub fn enable_skipping(suite: &mut SuiteSpec) {
    suite.env.insert(VARIABLE.to_owned(), "1".to_owned());
}

/// Marks a run that uses the option as not certifiable by giving it a mode, unless it already has one.
pub fn set_run_mode(run: &mut RunSpec) {
    if run.targets.iter().any(|target| are_skipped(&target.suite)) {
        let cannot_certify = Some(NOT_CERTIFIABLE.to_owned());
        run.mode.get_or_insert(RunMode { name: "skip-idle-waits".to_owned(), cannot_certify });
    }
}

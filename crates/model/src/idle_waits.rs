//! Constants and spec matching for the `--skip-idle-waits` option.
//!
//! Some serial specs of Kubernetes first wait a minute for the pods of add-ons that hardly any cluster has, and ignore
//! the result. With the option, placeholder pods with the right names end that wait. One more spec waits five minutes
//! for nothing. With the option, it does so beside the parallel specs.

use crate::run::{RunMode, RunSpec};
use std::time::Duration;

/// How long a spec waits.
pub const IDLE_WAIT_TIME: Duration = Duration::from_secs(60);

/// The time that the option usually saves per spec. The rest of the wait is needed for the previous spec's pods to
/// terminate.
const TIME_SAVED_PER_SPEC: Duration = Duration::from_secs(55);

/// The containers of specs that call `WaitForTotalHealthy` in Kubernetes' framework.
const WAITING_GINKGO_CONTAINERS: [&str; 4] =
    ["SchedulerPreemption", "SchedulerPriorities", "NoExecuteTaintManager", "Multi-AZ Clusters"];

/// Whether the spec with this full text starts with the idle wait.
pub fn has_idle_wait(spec: &str) -> bool {
    spec.contains("[Serial]")
        && WAITING_GINKGO_CONTAINERS.iter().any(|container| spec.contains(container))
}

/// How much of a spec's usual time the placeholders save. A spec that is quicker than the idle wait ran on a cluster with
/// the awaited add-ons, so nothing is saved.
pub fn time_saved(spec: &str, usual: Duration) -> Duration {
    if usual >= IDLE_WAIT_TIME && has_idle_wait(spec) {
        TIME_SAVED_PER_SPEC
    } else {
        Duration::ZERO
    }
}

/// A serial spec that may run beside parallel conformance specs, in a session of its own.
#[derive(Debug)]
pub struct OverlappingSpec {
    /// The text of its `It`.
    pub text: &'static str,
    /// Selects its namespace. No other serial spec starts while that has pods.
    pub namespace_label: &'static str,
    /// The flags with which the before-suite of a second session would disturb the first.
    pub disturbing_flags: &'static [&'static str],
}

/// The spec is the same in v1.32 to v1.36. It gives a node a random label, holds the host port 54322 there, and waits for
/// a second pod that must stay pending. So it must not meet:
/// - a serial spec: a taint would evict its first pod, and two others need every pod to have a node;
/// - a spec outside of conformance, whose host ports and taints nobody has checked;
/// - a full node, which would keep the second pod pending for another reason.
pub const OVERLAPPING_SPEC: OverlappingSpec = OverlappingSpec {
    text: "validates that there exists conflict between pods with same hostPort and protocol but one using 0.0.0.0 hostIP",
    namespace_label: "e2e-framework=sched-pred",
    disturbing_flags: &["clean-start", "node-killer"],
};

/// The mode of a run with this option, unless it has another.
pub(crate) const MODE: &str = "skip-idle-waits";

/// The suite label that marks the report files of a run with this option, even after they are copied elsewhere.
pub const LABEL: &str = "multibeam-skip-idle-waits";

/// Why a run with this option cannot be used for certification.
pub const NOT_CERTIFIABLE: &str = "it skips idle waits with placeholder pods";

/// Marks a run that uses the option as not certifiable by giving it a mode, unless it already has one.
pub fn set_run_mode(run: &mut RunSpec) {
    if run.targets.iter().any(|target| target.suite.worker.skips_idle_waits) {
        let cannot_certify = Some(NOT_CERTIFIABLE.to_owned());
        run.mode.get_or_insert(RunMode { name: MODE.to_owned(), cannot_certify });
    }
}

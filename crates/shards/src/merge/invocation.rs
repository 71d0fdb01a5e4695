//! Decides whether a later CI job is a retry of the same command. Only a retry may supersede a failure.

use std::collections::BTreeMap;

use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_model::outcome::Verdict;

use super::job::Part;

/// Flags of the command and of the suite that may differ between attempts of a job, because they do not affect what is
/// tested.
pub const PER_ATTEMPT_FLAGS: [&str; 11] = [
    "compilers",
    "output-dir",
    "json-report",
    "junit-report",
    "coverprofile",
    "seed",
    "ginkgo.json-report",
    "ginkgo.junit-report",
    "ginkgo.seed",
    "report-dir",
    "kubeconfig",
];

/// Flags of Kubernetes' suite that depend on the state of a job's cluster. Releases up to 0.4.0 stored them with the
/// user's arguments.
const CLUSTER_DEPENDENT_FLAGS: [&str; 3] =
    ["allowed-not-ready-nodes", "non-blocking-taints", "minStartupPods"];

/// The details of a job's invocation that its `run.json` does not record.
#[derive(Clone, Debug, Default)]
pub struct Invocation {
    /// A hash that identifies the job's `ginkgo` command across attempts.
    pub command_hash: Option<String>,
    /// The SHA-256 of each target's environment variables.
    pub env_digests: BTreeMap<String, String>,
}

/// `earlier` and `later` are two jobs' results for the same target. If `earlier` did not pass and `later` was invoked
/// differently, returns a description of the difference.
pub(super) fn invocation_mismatch(
    earlier: &Part<'_>,
    later: &Part<'_>,
    invocations: &[Invocation],
) -> Option<String> {
    earlier.target_summary().filter(|target| target.verdict != Some(Verdict::Passed))?;
    let parts = [earlier, later];
    let commands_differ = differ(parts.map(|part| invocations[part.job].command_hash.as_ref()));
    // Prefer the command hash, because unlike the arguments it does not depend on the source directory.
    if commands_differ.or_else(|| differ(parts.map(comparable_arguments))) == Some(true) {
        return Some("it had another command line".to_owned());
    }
    let values_differ =
        differ(parts.map(|part| invocations[part.job].env_digests.get(part.target_name)));
    let names_differ =
        || differ(parts.map(|part| Some(&part.target_summary()?.suite.as_ref()?.environment)));
    values_differ.or_else(names_differ)?.then(|| "its suite had other variables".to_owned())
}

/// Whether two values differ; `None` unless both are known.
fn differ<T: PartialEq>([first, second]: [Option<T>; 2]) -> Option<bool> {
    Some(first? != second?)
}

fn comparable_arguments(part: &Part<'_>) -> Option<Vec<String>> {
    let mut arguments = part.target_summary()?.suite.as_ref()?.arguments.clone();
    take_flag_values(&mut arguments, &[&PER_ATTEMPT_FLAGS[..], &CLUSTER_DEPENDENT_FLAGS].concat());
    Some(arguments)
}

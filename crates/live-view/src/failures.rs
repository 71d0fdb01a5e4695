//! Grouping failures by spec: a spec that fails in several targets is shown once.

use multibeam_ginkgo::report::FailedProcess;
use multibeam_model::outcome::SpecState;
use multibeam_run_format::summary::Summary;

/// A spec that failed in at least one target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FailingSpec<'a> {
    pub(crate) spec: &'a str,
    /// The spec's state in the first of `targets`.
    pub(crate) state: SpecState,
    /// Whether the spec did not fail by itself, but was interrupted when the user stopped the run.
    pub(crate) is_interrupted: bool,
    /// The failure message in the first of `targets`.
    pub(crate) message: &'a str,
    /// Indices of the targets, in order.
    pub(crate) targets: Vec<usize>,
}

/// Groups failures by spec. Failures of suite processes share one name, so they are also grouped by how the process
/// ended.
///
/// Specs that fail in the most targets come first. Interrupted specs come last if the run was stopped (and can be
/// resumed), and are omitted if it was cancelled.
pub(crate) fn failures_by_spec<'a>(summary: &'a Summary<'_>) -> Vec<FailingSpec<'a>> {
    let status = &*summary.status;
    let mut specs: Vec<FailingSpec<'_>> = Vec::new();
    let mut positions = std::collections::BTreeMap::new();
    for (index, target) in status.targets.iter().enumerate() {
        for failure in &target.failures {
            let is_interrupted = summary.is_interrupted(index, failure);
            if is_interrupted && status.cancelling {
                continue;
            }
            let spec = failure.spec.as_str();
            let (state, message) = (failure.state, failure.message.as_str());
            let key = (spec, FailedProcess::how(spec, message), is_interrupted);
            let position = *positions.entry(key).or_insert_with(|| {
                specs.push(FailingSpec {
                    spec,
                    state,
                    is_interrupted,
                    message,
                    targets: Vec::new(),
                });
                specs.len() - 1
            });
            // A target may have several failures with the same name: from copies of a spec, or from a hook such as
            // `BeforeSuite` on several clusters.
            if !specs[position].targets.contains(&index) {
                specs[position].targets.push(index);
            }
        }
    }
    specs.sort_by_key(|failing| (failing.is_interrupted, std::cmp::Reverse(failing.targets.len())));
    specs
}

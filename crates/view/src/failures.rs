//! Grouping failures by spec: a spec that fails in several targets is shown once.

use multibeam_ginkgo::report::FailedProcess;
use multibeam_model::outcome::SpecState;
use multibeam_results::summary::Summary;

pub use crate::compat::cut_short;

/// A spec that failed somewhere.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FailingSpec<'a> {
    pub(crate) spec: &'a str,
    /// Its state in the first of these targets.
    pub(crate) state: SpecState,
    /// Whether a stop has only interrupted it.
    pub(crate) is_interrupted: bool,
    /// The first message.
    pub(crate) message: &'a str,
    /// Indices of the targets, in order.
    pub(crate) targets: Vec<usize>,
}

/// All failures by spec, without specs that a cancel has interrupted. Those in most targets come first, and
/// those that a stop has interrupted last.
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
            // A target may have several failures of one name: copies of a spec, or a suite node on several
            // clusters.
            if !specs[position].targets.contains(&index) {
                specs[position].targets.push(index);
            }
        }
    }
    specs.sort_by_key(|failing| (failing.is_interrupted, std::cmp::Reverse(failing.targets.len())));
    specs
}

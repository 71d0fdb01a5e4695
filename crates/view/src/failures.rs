//! Grouping failures by spec: a spec that fails in several targets is shown once.

use multibeam_ginkgo::report::FailedProcess;
use multibeam_model::outcome::SpecState;
use multibeam_model::status::{Failure, RunStatus};

/// A spec that failed somewhere.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failing<'a> {
    pub(crate) spec: &'a str,
    /// Its state in the first of these targets.
    pub(crate) state: SpecState,
    /// The first message.
    pub(crate) message: &'a str,
    /// Indices of the targets, in order.
    pub(crate) targets: Vec<usize>,
}

/// Whether the spec was interrupted by a cancel. This is not a failure of the suite.
pub fn cut_short(status: &RunStatus, failure: &Failure) -> bool {
    status.cancelling && failure.state == SpecState::Interrupted && !failure.lost
}

/// All failures by spec, without specs that a cancel has interrupted. Those in most targets come first.
pub(crate) fn by_spec(status: &RunStatus) -> Vec<Failing<'_>> {
    let mut all: Vec<Failing<'_>> = Vec::new();
    let mut known = std::collections::BTreeMap::new();
    for (index, target) in status.targets.iter().enumerate() {
        for failure in target.failures.iter().filter(|failure| !cut_short(status, failure)) {
            let spec = failure.spec.as_str();
            let (state, message) = (failure.state, failure.message.as_str());
            let key = (spec, FailedProcess::how(spec, message));
            let place = *known.entry(key).or_insert_with(|| {
                all.push(Failing { spec, state, message, targets: Vec::new() });
                all.len() - 1
            });
            // A target may have several failures of one name: copies of a spec, or a suite node on several
            // clusters.
            if !all[place].targets.contains(&index) {
                all[place].targets.push(index);
            }
        }
    }
    all.sort_by_key(|failing| std::cmp::Reverse(failing.targets.len()));
    all
}

//! What can be read from the result of a probe.

use super::{HASTY_MAX_SPECS, ListedSpec, ProbeOutcome};

impl ProbeOutcome {
    /// All specs: the parallel groups, then the serial list.
    pub fn specs(&self) -> impl Iterator<Item = &ListedSpec> {
        self.parallel.iter().flatten().chain(&self.serial)
    }

    /// Whether a hasty probe differs from a quiet one for this suite.
    pub fn is_of_few_specs(&self) -> bool {
        self.suite.header.pre_run_stats.total_specs <= HASTY_MAX_SPECS
    }

    /// Sets [`ListedSpec::selected`] again: for a selected spec, there is one request more than in the baseline,
    /// which has the same order.
    pub fn select_against(&mut self, baseline: &Self) {
        let specs = self.parallel.iter_mut().flatten().chain(&mut self.serial);
        for (listed, unselected) in specs.zip(baseline.specs()) {
            listed.selected = listed.questions > unselected.questions;
        }
    }

    /// Whether [`ListedSpec::selected`] is right. Selected specs are never missed, so if their number is right,
    /// they are the right ones.
    #[doc(hidden)]
    pub fn is_selection_reliable(&self) -> bool {
        let selected = self.specs().filter(|listed| listed.selected).count();
        selected == self.suite.header.pre_run_stats.specs_that_will_run as usize
    }
}

//! Detects which specs a suite's filters select, from the result of a probe: a Ginkgo run that lists specs without
//! running them. Before each selected spec, Ginkgo asks its server whether to abort. [`ListedSpec::questions`] counts
//! these abort polls.

use super::{HASTY_MAX_SPECS, ListedSpec, ProbeOutcome};

impl ProbeOutcome {
    /// All specs: the parallel groups, then the serial list.
    pub fn specs(&self) -> impl Iterator<Item = &ListedSpec> {
        self.parallel.iter().flatten().chain(&self.serial)
    }

    /// Whether the suite is so small that a probe may skip waiting for Ginkgo's first timed abort poll.
    pub fn is_small_suite(&self) -> bool {
        self.suite.header.pre_run_stats.total_specs <= HASTY_MAX_SPECS
    }

    /// Recomputes [`ListedSpec::selected`] against a baseline probe, which has the same order but skips everything. A
    /// selected spec has one more abort poll than in the baseline.
    pub fn select_against(&mut self, baseline: &Self) {
        let specs = self.parallel.iter_mut().flatten().chain(&mut self.serial);
        for (listed, unselected) in specs.zip(baseline.specs()) {
            listed.selected = listed.questions > unselected.questions;
        }
    }

    /// Whether [`ListedSpec::selected`] is reliable. A stray poll can mark an unselected spec, but no selected spec is
    /// missed. So the marks are correct if their number equals Ginkgo's count of specs that will run.
    pub fn is_selection_reliable(&self) -> bool {
        let selected = self.specs().filter(|listed| listed.selected).count();
        selected == self.suite.header.pre_run_stats.specs_that_will_run as usize
    }
}

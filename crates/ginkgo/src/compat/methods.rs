//! Keeps the released names of renamed methods working.

use std::borrow::Cow;

use multibeam_model::plan::PlannedGroup;

use crate::argv::{ProcessSettings, SuiteOptions};
use crate::catalog::{Catalog, CatalogError, CatalogInputs, SpecIndex};
use crate::order::{ObservedOrder, OrderInferenceError, OrderedContainers};
use crate::probe::ProbeOutcome;
use crate::protocol::{Answer, PeerProtocol};
use crate::render::console::Console;
use crate::render::{RenderError, ReportSource};
use crate::report::GoTime;
use crate::serial::{AdjacentSpecPairs, StablePairSearch};
use crate::spec::SpecHeader;
use crate::version::{GinkgoVersion, Version};

impl SuiteOptions {
    /// The arguments of a dry run, which lists all specs in the JSON file `report`. Even in a dry run, Ginkgo runs the
    /// suite's reporting nodes, such as `ReportAfterSuite`.
    pub fn dry_run(&self, report: &str, seed: i64) -> Vec<String> {
        self.dry_run_args(report, seed)
    }

    /// The arguments of a quiet probe, which lists the specs without running any of the suite's nodes, not even
    /// reporting nodes. The suite runs as process 1 of 2, with the user's filters.
    pub fn quiet_probe(&self, host: &str, seed: i64) -> Vec<String> {
        self.quiet_probe_args(host, seed)
    }

    /// The same options, but with all specs skipped, whatever the other filters are.
    #[must_use]
    pub fn skipped(&self) -> Self {
        self.with_all_specs_skipped()
    }

    /// The arguments that decide, together with the binary, which specs there are, which are selected, and
    /// their order. Runs can share results only if these arguments are the same.
    pub fn effective(&self, seed: i64) -> Vec<String> {
        self.identifying_args(seed)
    }

    /// The arguments of a plain probe, the fallback if a quiet probe is impossible: process 1 of 2, with a focus that
    /// matches no spec.
    pub fn plain_probe(&self, host: &str, seed: i64, randomize_all: bool) -> Vec<String> {
        self.plain_probe_args(host, seed, randomize_all)
    }

    /// The arguments of a suite process that runs specs.
    pub fn process(&self, settings: &ProcessSettings<'_>) -> Vec<String> {
        self.process_args(settings)
    }

    /// The same options, but with `suffix` at the end of the name of each profile.
    #[must_use]
    pub fn with_own_profiles(&self, suffix: &str) -> Self {
        self.with_profile_suffix(suffix)
    }
}

impl Catalog {
    /// Combines the dry run and the probe.
    pub fn join(inputs: CatalogInputs<'_>) -> Result<Self, CatalogError> {
        Self::from_discovery(inputs)
    }

    /// The number of specs that will run.
    pub fn selected_specs(&self) -> usize {
        self.selected_spec_count()
    }

    /// Whether a spec has its cluster to itself: it is serial, or in a disruptive group of Kubernetes' suite.
    #[must_use]
    pub fn takes_cluster(&self, spec: SpecIndex) -> bool {
        self.runs_exclusively(spec)
    }

    /// The groups that have selected specs, with only those specs. Group ids are those that results are stored under:
    /// first the parallel groups, in Ginkgo's order, then the serial groups.
    #[must_use]
    pub fn planned(&self) -> Vec<PlannedGroup> {
        self.planned_groups()
    }
}

impl<'a> ObservedOrder<'a> {
    /// The order in which a single process would run the specs, as positions in [`ProbeOutcome::specs`].
    pub fn alone(
        &self,
        ordered: &Result<OrderedContainers<'_>, OrderInferenceError>,
    ) -> Result<Vec<usize>, OrderInferenceError> {
        self.single_process_order(ordered)
    }

    /// Analyses what a probe reported.
    pub fn of(probe: &'a ProbeOutcome) -> Self {
        Self::from_probe(probe)
    }

    /// The seed, and whether all groups were shuffled.
    pub fn shuffle(&self) -> (i64, bool) {
        self.shuffle_settings()
    }
}

impl ProbeOutcome {
    /// Whether `ListedSpec::selected` is reliable. Detection has false positives but no false negatives, so it is
    /// correct if its count equals Ginkgo's.
    pub fn tells_selection(&self) -> bool {
        self.is_selection_reliable()
    }

    /// Whether the suite is so small that a probe may skip waiting for Ginkgo's first timed abort poll.
    pub fn is_of_few_specs(&self) -> bool {
        self.is_small_suite()
    }
}

impl PeerProtocol {
    /// Converts an [`Answer::counter`] to this protocol version. Other answers are returned unchanged.
    #[must_use]
    pub fn counter(self, answer: Answer) -> Answer {
        self.adapt_counter_answer(answer)
    }
}

impl Console {
    /// Adds a spec or suite node that has ended.
    pub fn spec(&mut self, json: &[u8]) -> Result<(), RenderError> {
        self.add_spec_report(json)
    }

    /// Adds the summary.
    pub fn end<S: ReportSource + ?Sized>(&mut self, source: &S) -> Result<(), RenderError> {
        self.add_summary(source)
    }

    /// Drains the buffered output. All of it goes through `escape`, except for Ginkgo's own GitHub workflow commands.
    pub fn take(&mut self, escape: impl Fn(&str) -> Cow<'_, str>) -> String {
        self.take_output(escape)
    }
}

impl GoTime {
    /// A timestamp for JUnit: date and time, without fraction and offset.
    pub fn junit(&self) -> String {
        self.format_for_junit()
    }

    /// Ginkgo's `GINKGO_TIME_FORMAT`: the month comes first, the year has two digits, and the fraction of a
    /// second up to three digits without trailing zeros.
    pub fn console(&self) -> String {
        self.format_for_console()
    }
}

impl StablePairSearch {
    /// The number of the next order to compare, from 1; `None` if no more are needed.
    pub fn next(&self) -> Option<i64> {
        self.next_order_number()
    }

    /// Keeps only the pairs that are also adjacent in `order`.
    pub fn look_at(&mut self, order: &AdjacentSpecPairs) {
        self.retain_adjacent_in(order)
    }
}

impl SpecHeader {
    /// Whether Ginkgo did not run the spec at all: it is `skipped` without a `Failure`. By contrast, a spec that runs
    /// and calls `Skip()` always has a `Failure`, even if the message is empty. If this returns true for a selected
    /// spec, the spec still has to be run.
    pub fn was_passed_over(&self) -> bool {
        self.was_skipped_without_running()
    }
}

impl GinkgoVersion {
    /// The exact version, or else the oldest possible one.
    pub fn effective(&self) -> Version {
        self.exact_or_oldest()
    }
}

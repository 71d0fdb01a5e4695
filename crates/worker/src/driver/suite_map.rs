//! Lists the specs that a suite process is expected to report, by group (one spec, or one `Ordered` container). Also
//! checks that the process has the same specs that discovery listed before the run.

use std::collections::BTreeSet;

use multibeam_ginkgo::dryrun::SuiteHeader;
use multibeam_ginkgo::spec::SpecKey;
use multibeam_model::{GroupId, ProcessNumber, SpecIndex};
use multibeam_text::Hinted;

use crate::names::name_similarity;

/// The hint for a suite whose processes differ from its discovery.
pub(super) const SAME_SPECS_HINT: &str = "which specs a suite has and selects must not depend on the process number, the time, or chance";

/// One spec that a group should report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedSpec {
    /// The spec's index in the catalog.
    pub spec: SpecIndex,
    /// The spec's text and source location.
    pub key: SpecKey,
    /// Whether the run's filters select the spec.
    pub selected: bool,
}

/// All groups of a suite, in the order in which Ginkgo numbers and runs them.
#[derive(Clone, Debug, Default)]
pub struct SuiteMap {
    /// The seed of that order.
    pub seed: i64,
    /// Whether all groups are shuffled (`--randomize-all`), rather than only the top-level containers.
    pub randomize_all: bool,
    /// Parallel groups by `/counter` index.
    pub parallel: Vec<Vec<ExpectedSpec>>,
    /// Serial groups in suite order.
    pub serial: Vec<Vec<ExpectedSpec>>,
}

/// How a process's suite differs from the discovered one. Each message is a phrase to follow "suite process N".
#[derive(Debug, thiserror::Error, Hinted)]
pub(super) enum Mismatch {
    #[message("has the seed {found} instead of {expected}")]
    #[hint("the suite must not set RandomSeed itself")]
    Seed { found: i64, expected: i64 },
    #[message("has RandomizeAllSpecs set to {_0} instead of {expected}", expected = !_0)]
    #[hint("the suite must set it everywhere or nowhere")]
    RandomizeAll(bool),
    #[message("has {found} specs instead of {total}")]
    #[hint("{SAME_SPECS_HINT}")]
    Total { found: u32, total: usize },
    #[message("selects {found} specs instead of {nearest}")]
    #[hint("{SAME_SPECS_HINT}")]
    Selected { found: usize, nearest: usize },
    #[message("has a spec that discovery did not find: {_0:?}")]
    #[hint("{SAME_SPECS_HINT}")]
    UnknownSpec(String),
}

impl SuiteMap {
    /// Checks that the header of a process's first report matches this suite. Otherwise group indices would select the
    /// wrong specs.
    ///
    /// # Errors
    /// The difference and a hint, as a phrase to follow "suite process N".
    pub fn check(&self, process: ProcessNumber, suite: &SuiteHeader) -> Result<(), String> {
        self.check_header(process, suite).map_err(|mismatch| mismatch.to_string())
    }

    /// Checks the seed, the shuffling, and the numbers of specs that a process reports.
    pub(super) fn check_header(
        &self,
        process: ProcessNumber,
        suite: &SuiteHeader,
    ) -> Result<(), Mismatch> {
        let config = &suite.suite_config;
        if config.random_seed != self.seed {
            return Err(Mismatch::Seed { found: config.random_seed, expected: self.seed });
        }
        if config.randomize_all_specs != self.randomize_all {
            return Err(Mismatch::RandomizeAll(config.randomize_all_specs));
        }
        let total = self.specs().count();
        let stats = suite.pre_run_stats;
        if stats.total_specs as usize != total {
            return Err(Mismatch::Total { found: stats.total_specs, total });
        }
        // The filters of process 1 exclude the serial specs of other clusters. Their number is not known here, so allow
        // any.
        let excluded = if process.is_first() { usize::MAX } else { 0 };
        self.check_selection(suite, excluded).map(drop)
    }

    /// Checks how many specs a process selects, given that its skip filters should exclude `excluded` specs. Returns
    /// how many of these specs escape the filters, which happens if their names have changed.
    ///
    /// Comparing counts is enough. If another spec were selected in place of an expected one, the expected spec would
    /// not run, and that is detected later.
    pub(super) fn check_selection(
        &self,
        suite: &SuiteHeader,
        excluded: usize,
    ) -> Result<usize, Mismatch> {
        let total_selected = self.specs().filter(|spec| spec.selected).count();
        let expected = total_selected.saturating_sub(excluded);
        let actual = suite.pre_run_stats.specs_that_will_run as usize;
        if !(expected..=total_selected).contains(&actual) {
            let nearest = actual.clamp(expected, total_selected);
            return Err(Mismatch::Selected { found: actual, nearest });
        }
        Ok(actual - expected)
    }

    /// How many selected specs the filters of process 1 exclude, if it is assigned these serial groups.
    pub(super) fn count_excluded_specs(&self, assigned_groups: &[GroupId]) -> usize {
        let assigned: BTreeSet<usize> =
            assigned_groups.iter().filter_map(|group| self.serial_index(*group)).collect();
        let texts = |is_assigned: bool| -> BTreeSet<&str> {
            let groups = self.serial.iter().enumerate();
            let specs = groups.filter(|(index, _)| assigned.contains(index) == is_assigned);
            let selected = specs.flat_map(|(_, specs)| specs).filter(|spec| spec.selected);
            selected.map(|spec| spec.key.text.as_str()).collect()
        };
        let skipped = &texts(false) - &texts(true);
        self.specs()
            .filter(|spec| spec.selected && skipped.contains(spec.key.text.as_str()))
            .count()
    }

    /// Checks the list of specs that a process reports since Ginkgo 2.37. Each must have a known name or a known
    /// location.
    pub(super) fn check_names(&self, identities: &[String]) -> Result<(), Mismatch> {
        if identities.is_empty() {
            return Ok(());
        }
        let texts: BTreeSet<&str> = self.specs().map(|spec| spec.key.text.as_str()).collect();
        let locations: BTreeSet<String> =
            self.specs().map(|spec| format!("  ({})", spec.key.location)).collect();
        // Both the text and the location may contain the separator.
        let is_known = |identity: &&String| {
            let mut parts = identity.rmatch_indices("  (").map(|(end, _)| identity.split_at(end));
            parts.any(|(text, location)| texts.contains(text) || locations.contains(location))
        };
        match identities.iter().find(|identity| !is_known(identity)) {
            Some(other) => Err(Mismatch::UnknownSpec(other.clone())),
            None => Ok(()),
        }
    }

    /// Whether a report belongs to this spec. Names can change between starts of the suite, so a different name at the
    /// same source line is accepted. The exception is a name that is more similar to another spec from that line:
    /// Ginkgo sorts such specs by name, so they may have swapped places.
    pub(super) fn is_report_of(&self, spec: &ExpectedSpec, reported: &SpecKey) -> bool {
        if spec.key.location != reported.location || spec.key.text == reported.text {
            return spec.key == *reported;
        }
        let similarity = name_similarity(&spec.key.text, &reported.text);
        let mut same_location =
            self.specs().filter(|other| other.key.location == reported.location);
        same_location.all(|other| name_similarity(&other.key.text, &reported.text) <= similarity)
    }

    fn specs(&self) -> impl Iterator<Item = &ExpectedSpec> {
        self.parallel.iter().chain(&self.serial).flatten()
    }

    /// The specs of a parallel group.
    pub(crate) fn parallel_group(&self, group: GroupId) -> Option<&[ExpectedSpec]> {
        self.parallel.get(group.0 as usize).map(Vec::as_slice)
    }

    /// The index of a serial group in the serial list. Serial groups are numbered after the parallel ones.
    pub fn serial_index(&self, group: GroupId) -> Option<usize> {
        let index = (group.0 as usize).checked_sub(self.parallel.len())?;
        (index < self.serial.len()).then_some(index)
    }
}

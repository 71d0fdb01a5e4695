//! The catalog of a Ginkgo suite: all its specs, and its parallel and serial execution groups. A group is the unit of
//! scheduling: one spec, or all specs of an Ordered container.
//!
//! A catalog combines a dry run, which lists the specs, with a probe: a parallel run that skips every spec, and so
//! reveals the groups. Two catalogs of the same binary, arguments, and seed are equal.

use std::collections::BTreeMap;
use std::collections::BTreeSet;

use multibeam_text::Hinted;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::argv::{ArgvError, MAX_ARGUMENT_BYTES, compact_skip_patterns, exact_skip_patterns};
use crate::dryrun::{DryRun, PreRunStats, Selection};
use crate::probe::ProbeOutcome;
use crate::serial::{self, AdjacentSpecPairs};
use crate::spec::{CodeLocation, SpecHeader, SpecKey, full_text, match_text};
use crate::version::GinkgoVersion;

pub use self::kubernetes::KUBERNETES_SUITE;
pub use self::moved_tags::MOVED_TAGS;
pub use self::names::NamedSelection;
pub use self::storage::ReadError;
pub use crate::argv::Filters;

/// Version of the stored format. Readers refuse any other.
pub const FORMAT: u32 = 1;

/// Position of a spec in [`Catalog::specs`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SpecIndex(pub u32);

/// Position of a group in [`Catalog::groups`]. A suite process gets this index when it asks Ginkgo's `/counter`
/// endpoint for work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct GroupIndex(pub u32);

/// Position of a group in [`Catalog::serial_groups`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SerialIndex(pub u32);

/// How a spec is executed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Placement {
    /// The spec runs in any process, as part of this execution group.
    Parallel(GroupIndex),
    /// The spec runs in Ginkgo's process 1, while nothing else runs on its cluster.
    Serial(SerialIndex),
}

/// A spec.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spec {
    /// Texts of the containers, outermost first.
    pub containers: Vec<String>,
    /// Text of the leaf.
    pub leaf: String,
    /// Location of the leaf in the source.
    pub location: CodeLocation,
    /// Distinguishes specs with the same text and location: 0, 1, and so on, in the suite's order.
    pub ordinal: u32,
    /// All labels, outermost first, without duplicates.
    pub labels: Vec<String>,
    /// Whether the filters select the spec.
    pub selection: Selection,
    /// How the spec is executed.
    pub placement: Placement,
}

impl Spec {
    /// The identity of the spec, without the ordinal.
    pub fn key(&self) -> SpecKey {
        SpecKey { text: self.match_text(), location: self.location.clone() }
    }

    /// The text that Ginkgo's filters match, without the suite description.
    pub fn match_text(&self) -> String {
        match_text(&self.containers, &self.leaf)
    }

    /// Whether process 1 runs the spec while nothing else runs on its cluster.
    pub fn is_serial(&self) -> bool {
        matches!(self.placement, Placement::Serial(_))
    }

    /// Whether the spec will run.
    pub fn is_selected(&self) -> bool {
        self.selection == Selection::Selected
    }
}

/// A test that a conformant cluster must pass, according to the suite's own list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequiredTest {
    /// The full text of its spec.
    pub text: String,
    /// The release that added the test to the conformance suite, and later releases that changed the test:
    /// `v1.9, v1.18`.
    pub release: String,
    /// The cluster behavior that the test requires. Workers of earlier versions do not send it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
}

/// Everything that is known about a suite before it runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Catalog {
    /// The version of the stored format; see [`FORMAT`].
    pub format: u32,
    /// SHA-256 of the binary, in lower-case hexadecimal digits.
    pub suite_digest: String,
    /// The arguments that decide which specs exist, which are selected, and their order. Secrets are redacted.
    pub arguments: Vec<String>,
    /// The random seed, which decides the order.
    pub seed: i64,
    /// Whether all specs are shuffled, because of the arguments or of the suite's own code.
    pub randomize_all: bool,
    /// The Ginkgo version of the suite.
    pub ginkgo: GinkgoVersion,
    /// The output of `--version`, if it looks like a version (`v1.36.2`).
    pub suite_version: Option<String>,
    /// First argument of `RunSpecs()`.
    pub suite_description: String,
    /// Working directory of the dry run.
    pub suite_path: String,
    /// Whether the source focuses specs, for example with `FIt`.
    pub programmatic_focus: bool,
    /// The total and selected numbers of specs, as the dry run reported them.
    pub pre_run_stats: PreRunStats,
    /// The filters for every process of a run.
    pub filters: Filters,
    /// All specs, in the order of a run with one process.
    pub specs: Vec<Spec>,
    /// The parallel execution groups. A process runs `groups[n]` when the `/counter` endpoint answers with `n`.
    pub groups: Vec<Vec<SpecIndex>>,
    /// The serial specs in the order of process 1, split into groups that must stay on one cluster.
    pub serial_groups: Vec<Vec<SpecIndex>>,
    /// The output of `--list-conformance-tests`; empty if the suite is not Kubernetes' `e2e.test`. Workers
    /// of earlier versions do not send it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub required_tests: Vec<RequiredTest>,
    /// Descriptions of the settings that the suite overrides in its code. Workers of earlier versions do not send them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub own_settings: Vec<String>,
    /// The seed that the suite's own code sets, whatever the arguments say. Workers of earlier versions do
    /// not send it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_seed: Option<i64>,
    /// Whether Go's `TestMain` may fail the suite after its specs. Catalogs from before 0.9 do not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub may_fail_in_test_main: Option<bool>,
}

/// The discovery results from which a catalog is built.
#[derive(Debug)]
pub struct CatalogInputs<'a> {
    /// SHA-256 of the binary, in lower-case hexadecimal digits.
    pub suite_digest: String,
    /// The arguments that decide which specs exist, which are selected, and their order.
    pub arguments: Vec<String>,
    /// The seed of the dry run and the probe.
    pub seed: i64,
    /// The Ginkgo version of the suite.
    pub ginkgo: GinkgoVersion,
    /// The output of `--version`, if it looks like a version.
    pub suite_version: Option<String>,
    /// The tests that `--list-conformance-tests` printed, if the suite supports that flag.
    pub required_tests: Vec<RequiredTest>,
    /// Descriptions of the settings that the suite overrides in its code.
    pub own_settings: Vec<String>,
    /// The dry run.
    pub dry_run: &'a DryRun,
    /// The probe's outcome. The probe must have used the same seed and `randomize_all_specs` setting as the dry run.
    pub probe: &'a ProbeOutcome,
    /// The pairs of serial specs that stay adjacent however the suite is shuffled, and so are assumed to share an
    /// Ordered container.
    pub lasting: &'a AdjacentSpecPairs,
}

/// Why the dry run and the probe cannot be combined.
#[derive(Debug, Error, PartialEq, Eq, Hinted)]
pub enum CatalogError {
    /// The probe reported a spec that the dry run does not have.
    #[message(
        "expected the probe and the dry run to list the same specs, but only the probe has {spec}"
    )]
    #[hint("the texts of specs must not depend on the process number, the time, or random values")]
    OnlyInProbe {
        /// The spec.
        spec: String,
    },
    /// The dry run has a spec that the probe did not report.
    #[message(
        "expected the probe and the dry run to list the same specs, but only the dry run has {spec}"
    )]
    #[hint("the texts of specs must not depend on the process number, the time, or random values")]
    OnlyInDryRun {
        /// The spec.
        spec: String,
    },
    /// Two processes of the suite have different orders of specs.
    #[message(
        "expected every process of the suite to have the same order of specs, but {spec} moved"
    )]
    #[hint("the suite creates specs while iterating over a Go map; Ginkgo sorts them since 2.7")]
    OrderVaries {
        /// The first spec in another position.
        spec: String,
    },
}

impl Catalog {
    /// Combines the dry run and the probe.
    ///
    /// # Errors
    /// [`CatalogError`] if they do not have the same specs in the same order.
    pub fn from_discovery(inputs: CatalogInputs<'_>) -> Result<Self, CatalogError> {
        let CatalogInputs { dry_run, probe, .. } = inputs;
        let mut matcher = join::SpecMatcher::new(dry_run);
        let groups = probe.parallel.iter().map(|group| matcher.match_reports(group));
        let groups = groups.collect::<Result<Vec<_>, _>>()?;
        let serial = matcher.match_reports(&probe.serial)?;
        matcher.check_all_matched(dry_run)?;
        let parallel: Vec<SpecIndex> = groups.iter().flatten().copied().collect();
        for list in [&parallel, &serial] {
            if let Some(pair) = list.windows(2).find(|pair| pair[0] > pair[1]) {
                let spec = &dry_run.specs[pair[1].0 as usize];
                return Err(CatalogError::OrderVaries { spec: spec.header.key().to_string() });
            }
        }
        let headers = probe.serial.iter().map(|listed| &listed.header);
        let serial_groups: Vec<Vec<SpecIndex>> = serial::groups(headers, inputs.lasting)
            .into_iter()
            .map(|group| group.into_iter().map(|position| serial[position]).collect())
            .collect();

        let suite = &dry_run.suite;
        let seed = suite.suite_config.random_seed;
        Ok(Self {
            format: FORMAT,
            suite_digest: inputs.suite_digest,
            arguments: inputs.arguments,
            seed: inputs.seed,
            randomize_all: suite.suite_config.randomize_all_specs,
            ginkgo: inputs.ginkgo,
            suite_version: inputs.suite_version,
            suite_description: suite.suite_description.clone(),
            suite_path: suite.suite_path.clone(),
            programmatic_focus: suite.suite_has_programmatic_focus,
            pre_run_stats: suite.pre_run_stats,
            filters: Filters::from(&suite.suite_config),
            specs: join::build_catalog_specs(dry_run, &groups, &serial_groups),
            groups,
            serial_groups,
            required_tests: inputs.required_tests,
            own_settings: inputs.own_settings,
            own_seed: (seed != inputs.seed).then_some(seed),
            may_fail_in_test_main: None,
        })
    }

    /// The text of each Ordered container that has several specs, by the placement that they share.
    pub fn ordered_containers(&self) -> BTreeMap<Placement, String> {
        let mut groups: BTreeMap<Placement, Vec<&Spec>> = BTreeMap::new();
        for spec in &self.specs {
            groups.entry(spec.placement).or_default().push(spec);
        }
        let mut texts = BTreeMap::new();
        for (placement, specs) in groups {
            if specs.len() < 2 {
                continue;
            }
            let mut shared = specs[0].containers.as_slice();
            while !specs.iter().all(|spec| spec.containers.starts_with(shared)) {
                shared = &shared[..shared.len() - 1];
            }
            texts.insert(placement, match_text(shared, ""));
        }
        texts
    }

    /// The spec at `index`.
    ///
    /// # Panics
    /// If `index` does not belong to this catalog.
    pub fn spec(&self, index: SpecIndex) -> &Spec {
        &self.specs[index.0 as usize]
    }

    /// The text of a spec in the reports of this suite's Ginkgo version.
    pub fn full_text(&self, index: SpecIndex) -> String {
        let spec = self.spec(index);
        full_text(&spec.containers, &spec.leaf, self.ginkgo.exact_or_oldest())
    }

    /// Whether a report is about the spec at `index`, or one with the same text and location. After a group
    /// is assigned, the n-th report must be about the n-th spec of the group.
    pub fn is_report_of(&self, index: SpecIndex, report: &SpecHeader) -> bool {
        report.is_spec() && report.key() == self.spec(index).key()
    }

    /// Parallel groups with at least one selected spec. The others do not have to be assigned.
    pub fn selected_groups(&self) -> impl Iterator<Item = GroupIndex> {
        let groups = (0u32..).map(GroupIndex).zip(&self.groups);
        groups.filter(|(_, specs)| self.any_selected(specs)).map(|(index, _)| index)
    }

    /// Serial groups with at least one selected spec.
    pub fn selected_serial_groups(&self) -> impl Iterator<Item = SerialIndex> {
        let groups = (0u32..).map(SerialIndex).zip(&self.serial_groups);
        groups.filter(|(_, specs)| self.any_selected(specs)).map(|(index, _)| index)
    }

    fn any_selected(&self, specs: &[SpecIndex]) -> bool {
        specs.iter().any(|spec| self.spec(*spec).is_selected())
    }

    /// The number of specs that will run.
    pub fn selected_spec_count(&self) -> usize {
        self.specs.iter().filter(|spec| spec.is_selected()).count()
    }

    /// Patterns for `--ginkgo.skip` that make process 1 run only these serial groups.
    ///
    /// # Errors
    /// [`ArgvError::TooLong`] if a text does not fit into an argument.
    pub fn skip_all_serial_but(
        &self,
        groups_to_run: &BTreeSet<SerialIndex>,
    ) -> Result<Vec<String>, ArgvError> {
        let texts = self.serial_texts_to_skip(groups_to_run);
        let texts: Vec<_> = texts.iter().map(String::as_str).collect();
        if texts.iter().map(|text| text.len()).sum::<usize>() > MAX_ARGUMENT_BYTES {
            return compact_skip_patterns(&self.suite_description, &texts);
        }
        exact_skip_patterns(&self.suite_description, texts)
    }

    /// Parallel groups that the patterns of [`Self::skip_all_serial_but`] also match, because one of their
    /// specs has the same text as a serial spec. A process with these patterns would skip that spec, so it
    /// must not get such a group. This is nearly always empty.
    pub fn groups_hit_by_serial_skips(
        &self,
        groups_to_run: &BTreeSet<SerialIndex>,
    ) -> BTreeSet<GroupIndex> {
        let texts = self.serial_texts_to_skip(groups_to_run);
        let specs = self.specs.iter().filter(|spec| spec.is_selected());
        specs
            .filter_map(|spec| match spec.placement {
                Placement::Parallel(group) if texts.contains(&spec.match_text()) => Some(group),
                _ => None,
            })
            .collect()
    }

    /// Whether any selected spec remains after the texts of all serial specs are passed to `--ginkgo.skip`.
    pub fn has_specs_after_serial_skips(&self) -> bool {
        let texts = self.selected_serial_texts(|_| true);
        self.specs.iter().any(|spec| spec.is_selected() && !texts.contains(&spec.match_text()))
    }

    /// The texts of the selected serial specs outside `groups_to_run`. If such a spec has the same text as a spec
    /// inside `groups_to_run`, the text is omitted, because it would skip both. The outside spec may then run twice: in
    /// this process, and in the process that its group is assigned to.
    fn serial_texts_to_skip(&self, groups_to_run: &BTreeSet<SerialIndex>) -> BTreeSet<String> {
        let others = self.selected_serial_texts(|index| !groups_to_run.contains(&index));
        &others - &self.selected_serial_texts(|index| groups_to_run.contains(&index))
    }

    fn selected_serial_texts(
        &self,
        includes_group: impl Fn(SerialIndex) -> bool,
    ) -> BTreeSet<String> {
        let specs = self.specs.iter().filter(|spec| spec.is_selected());
        specs
            .filter(
                |spec| matches!(spec.placement, Placement::Serial(group) if includes_group(group)),
            )
            .map(Spec::match_text)
            .collect()
    }
}

mod join;
mod kubernetes;
mod moved_tags;
mod names;
mod planned;
mod storage;
#[cfg(test)]
mod tests;
mod unused_filters;

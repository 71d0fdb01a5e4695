//! Matches two listings of a Ginkgo suite's specs: the dry run, and the probe (a parallel run that skips every spec, to
//! reveal which specs are scheduled together as a group).

use std::collections::{BTreeMap, VecDeque};

use super::{CatalogError, GroupIndex, Placement, SerialIndex, Spec, SpecIndex};
use crate::dryrun::DryRun;
use crate::probe::ListedSpec;
use crate::spec::{CodeLocation, SpecHeader, SpecKey};

/// A spec's key (text and location), container locations, container texts, and labels. The key alone is not enough: two
/// specs can share a key, and the probe may list them in a different order than the dry run, because it lists serial
/// specs last.
type SpecIdentity = (SpecKey, Vec<CodeLocation>, Vec<String>, Vec<String>);

fn identity(spec: &SpecHeader) -> SpecIdentity {
    let locations = &spec.container_hierarchy_locations;
    let texts = &spec.container_hierarchy_texts;
    (spec.key(), locations.clone(), texts.clone(), spec.labels())
}

/// Assigns each spec of the dry run to exactly one report of the probe.
pub(super) struct SpecMatcher {
    unmatched: BTreeMap<SpecIdentity, VecDeque<SpecIndex>>,
}

impl SpecMatcher {
    pub(super) fn new(dry_run: &DryRun) -> Self {
        let mut unmatched: BTreeMap<SpecIdentity, VecDeque<SpecIndex>> = BTreeMap::new();
        for (index, spec) in (0u32..).map(SpecIndex).zip(&dry_run.specs) {
            unmatched.entry(identity(&spec.header)).or_default().push_back(index);
        }
        Self { unmatched }
    }

    pub(super) fn match_reports(
        &mut self,
        reports: &[ListedSpec],
    ) -> Result<Vec<SpecIndex>, CatalogError> {
        let mut matched = Vec::with_capacity(reports.len());
        for report in reports {
            let key = report.header.key();
            let index =
                self.unmatched.get_mut(&identity(&report.header)).and_then(VecDeque::pop_front);
            matched.push(index.ok_or_else(|| CatalogError::OnlyInProbe { spec: key.to_string() })?);
        }
        Ok(matched)
    }

    pub(super) fn check_all_matched(&self, dry_run: &DryRun) -> Result<(), CatalogError> {
        match self.unmatched.values().flatten().min() {
            None => Ok(()),
            Some(index) => {
                let spec = dry_run.specs[index.0 as usize].header.key().to_string();
                Err(CatalogError::OnlyInDryRun { spec })
            }
        }
    }
}

/// The specs of the dry run, each with its group.
pub(super) fn build_catalog_specs(
    dry_run: &DryRun,
    groups: &[Vec<SpecIndex>],
    serial_groups: &[Vec<SpecIndex>],
) -> Vec<Spec> {
    let mut placements = BTreeMap::new();
    for (group, specs) in (0u32..).map(GroupIndex).zip(groups) {
        placements.extend(specs.iter().map(|spec| (*spec, Placement::Parallel(group))));
    }
    for (group, specs) in (0u32..).map(SerialIndex).zip(serial_groups) {
        placements.extend(specs.iter().map(|spec| (*spec, Placement::Serial(group))));
    }
    let mut occurrences: BTreeMap<SpecKey, u32> = BTreeMap::new();
    let planned = (0u32..).map(SpecIndex).zip(&dry_run.specs);
    planned
        .map(|(index, planned)| {
            let header = &planned.header;
            let occurrences = occurrences.entry(header.key()).or_default();
            let ordinal = *occurrences;
            *occurrences += 1;
            Spec {
                containers: header.container_hierarchy_texts.clone(),
                leaf: header.leaf_node_text.clone(),
                location: header.leaf_node_location.clone(),
                ordinal,
                labels: header.labels(),
                selection: planned.selection(),
                placement: placements[&index],
            }
        })
        .collect()
}

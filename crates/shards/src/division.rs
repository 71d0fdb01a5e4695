//! Divides the selected specs in a suite's catalog (its spec list) among shards.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_ginkgo::catalog::{Catalog, Spec, SpecIndex};
use multibeam_ginkgo::dryrun::Selection;
use multibeam_ginkgo::report::{GoTime, SyntheticOutcome};
use multibeam_ginkgo::spec::{SpecKey, SpecState};
use serde::de::Error as _;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use crate::balance::{Work, assign_to_shards};
use crate::shard::Shard;

/// For each shard, the sorted texts of its specs. A spec's text is the string that Ginkgo's filters match.
///
/// Specs with the same text are in the same shard, because no filter tells them apart. So are the specs of an Ordered
/// container. A spec whose name changes at each start is identified by its [source location](changing_name_locations)
/// instead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Division(Vec<Vec<String>>);

impl Division {
    /// Divides the selected specs among `count` shards. `expected_duration` takes the full text of a spec. The order of
    /// the catalog makes no difference.
    pub fn of(catalog: &Catalog, count: u32, expected_duration: impl Fn(&str) -> Duration) -> Self {
        let units = indivisible_units(catalog);
        let work = units.iter().map(|specs| {
            let mut work = Work::default();
            for &spec in specs {
                let millis = u32::try_from(expected_duration(&catalog.full_text(spec)).as_millis());
                let millis = u64::from(millis.unwrap_or(u32::MAX).max(1));
                if catalog.runs_exclusively(spec) {
                    work.serial += millis;
                } else {
                    work.parallel += millis;
                }
            }
            work
        });
        let work: Vec<_> = work.collect();
        let mut texts_by_shard = vec![Vec::new(); count.max(1) as usize];
        for (specs, shard) in units.iter().zip(assign_to_shards(&work, texts_by_shard.len())) {
            texts_by_shard[shard].extend(specs.iter().map(|spec| catalog.spec(*spec).match_text()));
        }
        texts_by_shard.iter_mut().for_each(|part| part.sort());
        Self(texts_by_shard)
    }

    /// Like [`Self::of`], for a suite whose specs at `locations` have changing names.
    pub fn with_changing_names(
        catalog: &Catalog,
        locations: &BTreeSet<String>,
        count: u32,
        expected_duration: impl Fn(&str) -> Duration,
    ) -> Self {
        let mut catalog = catalog.clone();
        for spec in &mut catalog.specs {
            let location = location_name(&spec.location.file, spec.location.line.into());
            if locations.contains(&location) {
                spec.containers = Vec::new();
                spec.leaf = location;
            }
        }
        Self::of(&catalog, count, expected_duration)
    }

    /// The name that identifies a spec in this division: its source location if its name changes, or else `text`.
    pub(crate) fn spec_name(&self, text: String, file: &str, line: i64) -> String {
        let location = location_name(file, line);
        if self.0.iter().any(|part| part.binary_search(&location).is_ok()) {
            location
        } else {
            text
        }
    }

    /// The texts of the specs of a shard.
    pub(crate) fn specs_of_shard(&self, shard: Shard) -> &[String] {
        self.0.get(shard.number() as usize - 1).map_or(&[], Vec::as_slice)
    }

    /// The texts of all selected specs, sorted.
    pub(crate) fn selected_texts(&self) -> Vec<&str> {
        let mut texts: Vec<&str> = self.0.iter().flatten().map(String::as_str).collect();
        texts.sort_unstable();
        texts
    }

    /// For each text, the number of its shard, and how many selected specs have it.
    pub(crate) fn shard_by_text(&self) -> BTreeMap<&str, (u32, usize)> {
        let mut owners = BTreeMap::new();
        for (number, part) in (1..).zip(&self.0) {
            for text in part {
                owners.entry(text.as_str()).or_insert((number, 0)).1 += 1;
            }
        }
        owners
    }

    /// The catalog in which only the specs of one shard are selected.
    pub fn catalog_for_shard(&self, full_catalog: &Catalog, shard: Shard) -> Catalog {
        let shard_specs: BTreeSet<&String> = self.specs_of_shard(shard).iter().collect();
        let mut catalog = full_catalog.clone();
        for spec in catalog.specs.iter_mut().filter(|spec| spec.is_selected()) {
            let name =
                self.spec_name(spec.match_text(), &spec.location.file, spec.location.line.into());
            if !shard_specs.contains(&name) {
                spec.selection = Selection::Skipped;
            }
        }
        catalog.pre_run_stats.specs_that_will_run =
            u32::try_from(self.specs_of_shard(shard).len()).unwrap_or(u32::MAX);
        catalog
    }

    /// Restricts a discovery record (a catalog and its dry-run report) to one shard, as if a filter had excluded the
    /// other shards' specs. Returns the record [encoded](DiscoveryRecord::encode).
    ///
    /// # Errors
    /// If the report of the dry run is not as Ginkgo writes it.
    pub fn admission_for_shard(
        &self,
        unsharded: &DiscoveryRecord,
        shard: Shard,
    ) -> serde_json::Result<Vec<u8>> {
        let catalog = self.catalog_for_shard(&unsharded.catalog, shard);
        let mut reports = Vec::new();
        for (planned, spec) in unsharded.dry_run.specs.iter().zip(&catalog.specs) {
            let report = if planned.selection() == spec.selection {
                planned.raw.to_vec()
            } else {
                skipped_substitute(String::new())
                    .report(&planned.raw)
                    .map_err(serde_json::Error::custom)?
            };
            reports.push(serde_json::from_slice::<Box<RawValue>>(&report)?);
        }
        let reports = to_raw_value(&reports)?;
        let stats = to_raw_value(&catalog.pre_run_stats)?;
        let [mut suite]: [BTreeMap<String, &RawValue>; 1] =
            serde_json::from_slice(&unsharded.report)?;
        suite.insert("SpecReports".to_owned(), &reports);
        suite.insert("PreRunStats".to_owned(), &stats);
        Ok(DiscoveryRecord::encode(&catalog, &serde_json::to_vec(&[suite])?))
    }
}

/// The source locations of specs whose names differ between two listings of the same suite.
pub fn changing_name_locations(first: &Catalog, second: &Catalog) -> BTreeSet<String> {
    let first_keys: BTreeSet<SpecKey> = first.specs.iter().map(Spec::key).collect();
    let renamed = second.specs.iter().filter(|spec| !first_keys.contains(&spec.key()));
    renamed.map(|spec| location_name(&spec.location.file, spec.location.line.into())).collect()
}

/// Formats a source location for use in place of a spec name. The file's directory is omitted, because CI jobs may
/// build the suite in different directories.
fn location_name(file: &str, line: i64) -> String {
    format!("[changing name] {}:{line}", file.rsplit('/').next().unwrap_or(file))
}

/// A substitute report for a spec that never started. Without a message, the spec looks excluded by a filter.
pub(crate) fn skipped_substitute(message: String) -> SyntheticOutcome {
    let start_time = GoTime::zero();
    let end_time = GoTime::zero();
    SyntheticOutcome {
        state: SpecState::Skipped,
        message,
        start_time,
        end_time,
        parallel_process: 0,
        output: String::new(),
    }
}

/// Groups the selected specs into units that must stay in one shard: specs with the same text or in the same Ordered
/// container, transitively. Units are ordered by their alphabetically first text.
fn indivisible_units(catalog: &Catalog) -> Vec<Vec<SpecIndex>> {
    let mut by_text: BTreeMap<String, Vec<SpecIndex>> = BTreeMap::new();
    for (index, spec) in (0..).map(SpecIndex).zip(&catalog.specs) {
        if spec.is_selected() {
            by_text.entry(spec.match_text()).or_default().push(index);
        }
    }
    let groups = catalog.groups.iter().chain(&catalog.serial_groups);
    let mut groups: BTreeMap<_, _> =
        groups.filter_map(|group| Some((catalog.spec(*group.first()?).placement, group))).collect();
    let mut units = Vec::new();
    while let Some((_, mut unit)) = by_text.pop_first() {
        let mut next = 0;
        while let Some(spec) = unit.get(next) {
            let members = groups.remove(&catalog.spec(*spec).placement).into_iter().flatten();
            for member in
                members.map(|member| catalog.spec(*member)).filter(|member| member.is_selected())
            {
                unit.extend(by_text.remove(&member.match_text()).unwrap_or_default());
            }
            next += 1;
        }
        units.push(unit);
    }
    units
}

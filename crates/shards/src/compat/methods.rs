//! Keeps the released names of renamed methods working.

use std::collections::BTreeMap;

use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_results::TargetJson;

use crate::division::Division;
use crate::merge::{MergedSummary, Part};
use crate::shard::Shard;

impl Division {
    /// The texts of the specs of a shard.
    #[must_use]
    pub fn part(&self, shard: Shard) -> &[String] {
        self.specs_of_shard(shard)
    }

    /// The catalog in which only the specs of one shard are selected.
    #[must_use]
    pub fn catalog(&self, full_catalog: &Catalog, shard: Shard) -> Catalog {
        self.catalog_for_shard(full_catalog, shard)
    }

    /// Restricts a discovery record (a catalog and its dry-run report) to one shard, as if a filter had excluded the
    /// other shards' specs. Returns the record [encoded](DiscoveryRecord::encode).
    pub fn admission(
        &self,
        unsharded: &DiscoveryRecord,
        shard: Shard,
    ) -> serde_json::Result<Vec<u8>> {
        self.admission_for_shard(unsharded, shard)
    }
}

impl<'a> Part<'a> {
    /// The summary of the part's target, if it has one.
    #[must_use]
    pub fn target(&self) -> Option<&'a TargetJson> {
        self.target_summary()
    }
}

impl MergedSummary {
    /// Marks the run as incomplete unless it has `expected` targets, and returns the problem. Without this check, a
    /// target would go unnoticed if none of its jobs left any results.
    pub fn expect_targets(&mut self, expected: usize) -> Option<String> {
        self.check_target_count(expected)
    }
}

impl Shard {
    /// Reads the shard from a target's labels; `None` if the target is not sharded.
    #[must_use]
    pub fn of(labels: &BTreeMap<String, String>) -> Option<Self> {
        Self::from_labels(labels)
    }

    /// Why the shard's results alone cannot be used for a certificate.
    #[must_use]
    pub fn warning(self) -> String {
        self.not_certifiable_reason()
    }
}

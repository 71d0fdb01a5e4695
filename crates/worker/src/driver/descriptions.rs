//! Builds substitute reports for specs whose process sent none.

use std::sync::OnceLock;

use bytes::Bytes;
use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_ginkgo::dryrun::DryRun;
use multibeam_ginkgo::protocol::SpecReport;
use multibeam_ginkgo::report::SyntheticOutcome;
use serde_json::json;

use super::ExpectedSpec;

/// Ginkgo's own descriptions of the specs, with their containers and labels.
#[derive(Debug, Default)]
pub(super) struct SpecDescriptions {
    /// The target's compressed catalog and dry run. Decoded lazily, because few processes need it.
    compressed_catalog: Bytes,
    dry_run: OnceLock<Option<DryRun>>,
}

impl SpecDescriptions {
    pub(super) fn new(compressed_catalog: Bytes) -> Self {
        Self { compressed_catalog, dry_run: OnceLock::new() }
    }

    /// Builds a spec's report with this outcome. Without the dry run, it has only the spec's text and location.
    pub(super) fn substitute_report(
        &self,
        spec: &ExpectedSpec,
        outcome: &SyntheticOutcome,
    ) -> Option<SpecReport> {
        let dry_run = self.dry_run.get_or_init(|| {
            let decompressed = zstd::decode_all(&*self.compressed_catalog).ok()?;
            Some(DiscoveryRecord::decode(&decompressed.into()).ok()?.dry_run)
        });
        let listed = dry_run.as_ref().and_then(|dry_run| dry_run.specs.get(spec.spec.0 as usize));
        let description = listed.map(|listed| listed.raw.clone()).unwrap_or_else(|| {
            let (text, location) = (&spec.key.text, &spec.key.location);
            let bare =
                json!({"LeafNodeType": "It", "LeafNodeText": text, "LeafNodeLocation": location});
            bare.to_string().into()
        });
        SpecReport::parse(outcome.report(&description).ok()?.into()).ok()
    }
}

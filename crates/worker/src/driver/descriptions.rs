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
    /// A [`DiscoveryRecord`], compressed with zstd.
    compressed_discovery: Bytes,
    /// The record's dry run, which describes every spec. It is decoded lazily, because few processes need it.
    dry_run: OnceLock<Option<DryRun>>,
}

impl SpecDescriptions {
    pub(super) fn new(compressed_discovery: Bytes) -> Self {
        Self { compressed_discovery, dry_run: OnceLock::new() }
    }

    /// Builds a spec's report with this outcome. If the spec's description cannot be decoded, the report has only its
    /// text and location.
    pub(super) fn substitute_report(
        &self,
        expected: &ExpectedSpec,
        outcome: &SyntheticOutcome,
    ) -> Option<SpecReport> {
        let dry_run = self.dry_run.get_or_init(|| {
            let decompressed = zstd::decode_all(&*self.compressed_discovery).ok()?;
            Some(DiscoveryRecord::decode(&decompressed.into()).ok()?.dry_run)
        });
        let listed =
            dry_run.as_ref().and_then(|dry_run| dry_run.specs.get(expected.spec.0 as usize));
        let description = listed.map(|listed| listed.raw.clone()).unwrap_or_else(|| {
            let text = &expected.key.text;
            let location = &expected.key.location;
            let bare =
                json!({"LeafNodeType": "It", "LeafNodeText": text, "LeafNodeLocation": location});
            bare.to_string().into()
        });
        SpecReport::parse(outcome.report(&description).ok()?.into()).ok()
    }
}

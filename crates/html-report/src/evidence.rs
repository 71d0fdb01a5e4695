//! Indexes the cluster diagnostics (evidence) that workers collected for a target, and matches them to failures.

use multibeam_evidence::UnmetNeed;
use std::collections::BTreeMap;

use multibeam_evidence::NANOS_PER_SECOND;
use multibeam_evidence::cause::FailureObservations;
use multibeam_evidence::record::{Evidence, FailedSpecEvidence, Incident};
use multibeam_model::attachment::OmittedFiles;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_text::{count, format_byte_size};

use crate::reading::Failure;

/// All evidence that workers collected from a target's clusters.
#[derive(Clone, Debug, Default)]
pub struct TargetEvidence {
    /// Cluster-wide evidence, by cluster name.
    clusters: BTreeMap<String, Evidence>,
    /// Per-spec evidence, by the spec's text with whitespace collapsed.
    specs: BTreeMap<String, Vec<FailedSpecRecord>>,
    /// The evidence files that were lost because only a coordinator had a copy.
    pub(crate) lost_files: Option<OmittedFiles>,
}

/// The evidence file of a failed spec, without its cluster-wide part.
#[derive(Clone, Debug)]
struct FailedSpecRecord {
    directory: String,
    cluster: String,
    spec: FailedSpecEvidence,
    unmet: Vec<UnmetNeed>,
}

/// The evidence of one failure.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FailureEvidence<'a> {
    /// The evidence directory, relative to the target's directory.
    pub folder: &'a str,
    /// The spec's resources in the cluster.
    pub spec: &'a FailedSpecEvidence,
    /// Observations of that cluster over the whole run.
    pub cluster: &'a Evidence,
}

/// Describes which evidence files were lost, and why.
pub fn describe_lost_files(lost: &OmittedFiles) -> String {
    format!(
        "the ledger did not keep {} of workers ({}), and the coordinator that did has no copy any \
         more; the first is {}",
        count(usize::try_from(lost.files).unwrap_or(usize::MAX), "file"),
        format_byte_size(lost.bytes),
        lost.paths.first().map_or("not known", String::as_str)
    )
}

impl TargetEvidence {
    /// Records which evidence files were lost.
    #[must_use]
    pub fn with_lost_files(self, lost_files: Option<OmittedFiles>) -> Self {
        Self { lost_files, ..self }
    }

    /// Adds the evidence file from `directory`, which is relative to the target's directory.
    pub fn add(&mut self, directory: &str, mut evidence: Evidence) {
        let empty = || Evidence { cluster: evidence.cluster.clone(), ..Evidence::default() };
        let cluster = self.clusters.entry(evidence.cluster.clone()).or_insert_with(empty);
        cluster.merge(&evidence);
        for check in evidence.requirement_checks.drain(..) {
            if !cluster.requirement_checks.contains(&check) {
                cluster.requirement_checks.push(check);
            }
        }
        cluster.requirement_checks.sort_by_key(|check| check.at);
        let suspicions =
            cluster.suspected_faults.take().into_iter().chain(evidence.suspected_faults);
        cluster.suspected_faults = suspicions.max_by_key(|candidate| candidate.updated_at);
        if let Some(spec) = evidence.spec {
            self.specs.entry(collapse_white_space(&spec.name)).or_default().push(
                FailedSpecRecord {
                    directory: directory.to_owned(),
                    cluster: evidence.cluster,
                    spec,
                    unmet: evidence.unmet,
                },
            );
        }
    }

    /// Returns the evidence of a failure. Matches by time as well as by name, because an earlier execution of the same
    /// spec may have left evidence too.
    pub(crate) fn for_failure(&self, failure: &Failure) -> Option<FailureEvidence<'_>> {
        let FailedSpecRecord { directory, cluster, spec, .. } = self.find(failure)?;
        Some(FailureEvidence { folder: directory, spec, cluster: self.clusters.get(cluster)? })
    }

    /// All observations from which the cause of a failure is diagnosed.
    pub(crate) fn observations(&self, failure: &Failure) -> Option<FailureObservations<'_>> {
        let FailedSpecRecord { cluster, spec, unmet, .. } = self.find(failure)?;
        let cluster = self.clusters.get(cluster)?;
        Some(FailureObservations {
            spec,
            cluster,
            unmet,
            requirement_checks: &cluster.requirement_checks,
            suspected_faults: cluster.suspected_faults.as_ref(),
        })
    }

    fn find(&self, failure: &Failure) -> Option<&FailedSpecRecord> {
        let name = collapse_white_space(&failure.name);
        // The name of a suite node is prefixed with its type.
        let name_without_node_type = || {
            name.strip_prefix('[')?
                .split_once(']')
                .map(|(_, name_without_node_type)| name_without_node_type.trim_start())
        };
        let mut candidates =
            self.specs.get(&name).or_else(|| self.specs.get(name_without_node_type()?))?.iter();
        candidates.find(|FailedSpecRecord { spec, .. }| {
            (spec.from.0.saturating_sub(NANOS_PER_SECOND)..=spec.to.0).contains(&failure.at)
        })
    }

    /// Incidents on nodes and system pods, each with the name of its cluster.
    pub fn incidents(&self) -> impl Iterator<Item = (&str, &Incident)> {
        self.clusters.iter().flat_map(|(name, cluster)| {
            cluster.incidents.iter().map(move |incident| (name.as_str(), incident))
        })
    }
}

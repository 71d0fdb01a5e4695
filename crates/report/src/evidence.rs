//! The evidence of a target: which failure each file belongs to.

use std::collections::BTreeMap;

use multibeam_evidence::SECOND;
use multibeam_evidence::cause::FailureObservations;
use multibeam_evidence::record::{Evidence, EvidenceFile, Incident, RequirementEvidence, Spec};
use multibeam_model::attachment::OmittedFiles;
use multibeam_model::spec_text::squeeze;
use multibeam_text::{count, size};

pub use crate::compat::evidence_names::*;
use crate::reading::Failure;

/// All that workers have seen of the clusters of a target.
#[derive(Clone, Debug, Default)]
pub struct TargetEvidence {
    /// By their names, without a spec.
    clusters: BTreeMap<String, Evidence>,
    /// By the squeezed text of the spec.
    specs: BTreeMap<String, Vec<FailedSpecRecord>>,
    /// The checkups and the latest suspicions of each cluster, by its name.
    requirements: BTreeMap<String, RequirementEvidence>,
    /// The files that went with their coordinator.
    pub(crate) lost_files: Option<OmittedFiles>,
}

/// The file of a failed spec, without what it says about the cluster.
#[derive(Clone, Debug)]
struct FailedSpecRecord {
    directory: String,
    cluster: String,
    spec: Spec,
    requirements: RequirementEvidence,
}

/// The evidence of one failure.
#[derive(Clone, Copy, Debug)]
pub struct FailureEvidence<'a> {
    /// Its folder, below that of its target.
    pub folder: &'a str,
    /// What its spec had in the cluster.
    pub spec: &'a Spec,
    /// What was seen of that cluster in the whole run.
    pub cluster: &'a Evidence,
}

/// Says which files are gone, and why.
#[doc(hidden)]
#[must_use]
pub fn describe_lost_files(lost: &OmittedFiles) -> String {
    format!(
        "the ledger did not keep {} of workers ({}), and the coordinator that did has no copy any \
         more; the first is {}",
        count(usize::try_from(lost.files).unwrap_or(usize::MAX), "file"),
        size(lost.bytes),
        lost.paths.first().map_or("not known", String::as_str)
    )
}

impl TargetEvidence {
    /// Notes the files that are gone.
    #[doc(hidden)]
    #[must_use]
    pub fn with_lost_files(self, lost_files: Option<OmittedFiles>) -> Self {
        Self { lost_files, ..self }
    }

    /// Adds the file in a folder below that of the target.
    pub fn add(&mut self, directory: &str, evidence: Evidence) {
        self.add_evidence_file(
            directory,
            EvidenceFile { evidence, needs: RequirementEvidence::default() },
        );
    }

    /// Like [`Self::add`], with all keys of the file.
    #[doc(hidden)]
    pub fn add_evidence_file(
        &mut self,
        directory: &str,
        EvidenceFile { evidence, needs: mut requirements }: EvidenceFile,
    ) {
        let cluster_name = &evidence.cluster;
        let RequirementEvidence { checkups, suspicions, .. } =
            self.requirements.entry(cluster_name.clone()).or_default();
        for checkup in requirements.checkups.drain(..) {
            if !checkups.contains(&checkup) {
                checkups.push(checkup);
            }
        }
        checkups.sort_by_key(|checkup| checkup.at);
        *suspicions = suspicions
            .take()
            .into_iter()
            .chain(requirements.suspicions.take())
            .max_by_key(|candidate| candidate.at);
        let empty = || Evidence { cluster: cluster_name.clone(), ..Evidence::default() };
        self.clusters.entry(cluster_name.clone()).or_insert_with(empty).add(&evidence);
        if let Some(spec) = evidence.spec {
            self.specs.entry(squeeze(&spec.name)).or_default().push(FailedSpecRecord {
                directory: directory.to_owned(),
                cluster: evidence.cluster,
                spec,
                requirements,
            });
        }
    }

    /// The evidence of a failure. That of an attempt that was lost has another time.
    #[must_use]
    pub fn of(&self, failure: &Failure) -> Option<FailureEvidence<'_>> {
        let FailedSpecRecord { directory, cluster, spec, .. } = self.find(failure)?;
        Some(FailureEvidence { folder: directory, spec, cluster: self.clusters.get(cluster)? })
    }

    /// All that the cause of a failure is found in.
    pub(crate) fn observations(&self, failure: &Failure) -> Option<FailureObservations<'_>> {
        let FailedSpecRecord { cluster, spec, requirements, .. } = self.find(failure)?;
        let RequirementEvidence { checkups, suspicions, .. } = self.requirements.get(cluster)?;
        let (suspicions, cluster) = (suspicions.as_ref(), self.clusters.get(cluster)?);
        Some(FailureObservations {
            spec,
            cluster,
            unmet: &requirements.unmet,
            checkups,
            suspicions,
        })
    }

    fn find(&self, failure: &Failure) -> Option<&FailedSpecRecord> {
        let name = squeeze(&failure.name);
        // Suite nodes have their type in front.
        let text = || name.strip_prefix('[')?.split_once(']').map(|(_, text)| text.trim_start());
        let mut candidates = self.specs.get(&name).or_else(|| self.specs.get(text()?))?.iter();
        candidates.find(|FailedSpecRecord { spec, .. }| {
            (spec.from.0.saturating_sub(SECOND)..=spec.to.0).contains(&failure.at)
        })
    }

    /// What went wrong with nodes and system pods, each with the name of its cluster.
    pub fn incidents(&self) -> impl Iterator<Item = (&str, &Incident)> {
        self.clusters.iter().flat_map(|(name, cluster)| {
            cluster.incidents.iter().map(move |incident| (name.as_str(), incident))
        })
    }
}

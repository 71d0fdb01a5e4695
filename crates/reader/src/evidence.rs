//! Reads the cluster diagnostics (evidence) that workers collected for a target, and matches them to failures.

use crate::files::read_file_with_limit;
use multibeam_evidence::UnmetNeed;
use multibeam_evidence::record::EVIDENCE_DIR;
use multibeam_files::walk;
use multibeam_model::attachment::LOST_FILES_JSON;
use multibeam_run_format::context::SHARD_DIRECTORY_PREFIX;
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::path::Path;

use multibeam_evidence::NANOS_PER_SECOND;
use multibeam_evidence::cause::{FailureObservations, list_abnormalities};
use multibeam_evidence::record::{Evidence, FailedSpecEvidence, Incident};
use multibeam_model::Timestamp;
use multibeam_model::attachment::OmittedFiles;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_text::{count, format_byte_size};

use crate::attempt::Attempt;

/// The size limit for one `evidence.json`.
const MAX_FILE_BYTES: u64 = 4 << 20;
/// The size limit for all `evidence.json` files of a target together.
const MAX_TOTAL_BYTES: u64 = 128 << 20;

/// All evidence that workers collected from a target's clusters.
#[derive(Clone, Debug, Default)]
pub struct TargetEvidence {
    /// Cluster-wide evidence, by cluster name.
    clusters: BTreeMap<String, Evidence>,
    /// Per-spec evidence, by the spec's text with whitespace collapsed.
    specs: BTreeMap<String, Vec<FailedSpecRecord>>,
    /// The evidence files that were lost because only a coordinator had a copy.
    pub lost_files: Option<OmittedFiles>,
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
pub struct FailureEvidence<'a> {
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
    /// Reads the evidence of a target and its shards. Unreadable files are skipped.
    pub(crate) fn read(target_dir: &Path) -> Self {
        let entries = std::fs::read_dir(target_dir).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        let shards = names.filter(|name| name.starts_with(SHARD_DIRECTORY_PREFIX));
        let mut evidence =
            Self { lost_files: read_lost_worker_files(target_dir), ..Self::default() };
        let mut remaining_bytes = MAX_TOTAL_BYTES;
        let shards: BTreeSet<_> = shards.map(Some).chain([None]).collect();
        for shard in shards {
            let root = target_dir.join(shard.as_deref().unwrap_or_default()).join(EVIDENCE_DIR);
            let entries =
                walk(&root).into_iter().flatten().filter(|entry| entry.file_type().is_file());
            for path in entries.map(|entry| entry.into_path()).filter(|path| is_evidence_file(path))
            {
                let bytes = read_file_with_limit(&path, MAX_FILE_BYTES.min(remaining_bytes))
                    .unwrap_or_default();
                remaining_bytes -= bytes.len() as u64;
                let directory = path.parent().unwrap_or(&root);
                match Evidence::read(&bytes) {
                    Ok(mut file) => {
                        file.cluster.extend(shard.as_ref().map(|shard| format!("-{shard}")));
                        if evidence.lost_files.is_some()
                            && let Some(spec) = file.spec.as_mut()
                        {
                            mark_missing(spec, directory);
                        }
                        evidence.add(
                            &directory
                                .strip_prefix(target_dir)
                                .unwrap_or(directory)
                                .to_string_lossy(),
                            file,
                        );
                    }
                    Err(error) => {
                        tracing::warn!(%error, path = %path.display(), "evidence is left out")
                    }
                }
            }
        }
        evidence
    }

    /// Adds the evidence file from `directory`, which is relative to the target's directory.
    fn add(&mut self, directory: &str, mut evidence: Evidence) {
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
    pub fn for_attempt(&self, name: &str, attempt: &Attempt) -> Option<FailureEvidence<'_>> {
        let FailedSpecRecord { directory, cluster, spec, .. } = self.find(name, attempt)?;
        Some(FailureEvidence { folder: directory, spec, cluster: self.clusters.get(cluster)? })
    }

    /// All observations from which the cause of a failure is diagnosed.
    pub fn observations(&self, name: &str, attempt: &Attempt) -> Option<FailureObservations<'_>> {
        let FailedSpecRecord { cluster, spec, unmet, .. } = self.find(name, attempt)?;
        let cluster = self.clusters.get(cluster)?;
        Some(FailureObservations {
            spec,
            cluster,
            unmet,
            requirement_checks: &cluster.requirement_checks,
            suspected_faults: cluster.suspected_faults.as_ref(),
        })
    }

    /// What was abnormal during a failure that has no cause.
    pub fn abnormalities(&self, name: &str, attempt: &Attempt) -> Vec<String> {
        if attempt.cause.is_some() {
            return Vec::new();
        }
        let seen = attempt.failed_at.zip(self.observations(name, attempt));
        seen.map(|(at, observed)| list_abnormalities(Timestamp(at), observed)).unwrap_or_default()
    }

    fn find(&self, name: &str, attempt: &Attempt) -> Option<&FailedSpecRecord> {
        let name = collapse_white_space(name);
        let at = attempt.failed_at?;
        // The name of a suite node is prefixed with its type.
        let name_without_node_type = || {
            name.strip_prefix('[')?
                .split_once(']')
                .map(|(_, name_without_node_type)| name_without_node_type.trim_start())
        };
        let mut candidates =
            self.specs.get(&name).or_else(|| self.specs.get(name_without_node_type()?))?.iter();
        candidates.find(|FailedSpecRecord { spec, .. }| {
            (spec.from.0.saturating_sub(NANOS_PER_SECOND)..=spec.to.0).contains(&at)
        })
    }

    /// Incidents on nodes and system pods, each with the name of its cluster.
    pub fn incidents(&self) -> impl Iterator<Item = (&str, &Incident)> {
        self.clusters.iter().flat_map(|(name, cluster)| {
            cluster.incidents.iter().map(move |incident| (name.as_str(), incident))
        })
    }
}

/// Whether a file has the findings of its directory. If several were named `evidence.json`, they have numbers.
pub fn is_evidence_file(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with("evidence.") && name.ends_with(".json")
}

/// Reads the list of a target's worker files that the coordinator could not deliver. Returns `None` if there is no
/// list, or if all listed files are already on disk from an earlier fetch.
pub fn read_lost_worker_files(target_dir: &Path) -> Option<OmittedFiles> {
    let lost: OmittedFiles = serde_json::from_slice(
        &read_file_with_limit(&target_dir.join(LOST_FILES_JSON), MAX_FILE_BYTES).ok()?,
    )
    .ok()?;
    let exists = |path: &&String| target_dir.join(path).exists();
    (lost.files > lost.paths.iter().filter(exists).count() as u64).then_some(lost)
}

/// Keeps the HTML report from linking to missing files.
fn mark_missing(spec: &mut FailedSpecEvidence, directory: &Path) {
    let missing = spec.files.extract_if(.., |file| !directory.join(file).exists());
    spec.gaps.extend(missing.map(|file| format!("{file} was not in the ledger, and is lost")));
}

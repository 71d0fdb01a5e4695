//! Says which clusters, and which builds of them, the results of a target are from.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use multibeam_ledger::merge::{MergedEntry, MergedTargetReport};
use multibeam_model::RunId;
use multibeam_model::attachment::{Attachment, MAX_PAYLOAD_BYTES};
use multibeam_model::run::RunSpec;
use multibeam_model::tested_clusters::{TestedCluster, TestedClusters};
use multibeam_rt::packed::decompress_bounded;

use super::PayloadError;
use super::incidents::cluster_name;
use crate::handle::LedgerHandle;

/// Reads the identities that the clusters of a run have had. Runs of releases before 0.8 have none.
///
/// # Errors
/// If the stored record cannot be read.
pub fn read_tested_clusters(
    ledger: &LedgerHandle,
    run: &RunId,
) -> Result<TestedClusters, PayloadError> {
    let find = || ledger.read(|ledger| ledger.attachment_log_index(run, TestedClusters::KEY));
    while let Some(index) = find() {
        let entry = match ledger.read_log_entry(index) {
            // A newer version has just replaced it.
            Err(_) if find() != Some(index) => continue,
            entry => entry?,
        };
        let decode = || {
            let (attachment, _) = Attachment::decode(&entry).map_err(io::Error::other)?;
            Ok(TestedClusters::decode(&decompress_bounded(
                &attachment.payload,
                MAX_PAYLOAD_BYTES,
            )?)?)
        };
        return decode().map_err(|source| PayloadError::Decompress { index, source });
    }
    Ok(TestedClusters::default())
}

/// The identities on which the specs in a target's report have run.
#[derive(Debug)]
pub(super) struct TestedBuilds(Vec<TestedCluster>);

impl TestedBuilds {
    pub(super) fn new(tested: &TestedClusters, report: &MergedTargetReport) -> Self {
        let sessions: BTreeSet<_> = report
            .items
            .iter()
            .filter_map(|item| match item {
                MergedEntry::Spec { process, .. } => Some(process.session),
                _ => None,
            })
            .collect();
        Self(tested.during(&sessions).cloned().collect())
    }

    pub(super) fn are_several(&self) -> bool {
        self.0.windows(2).any(|pair| pair[0].identity.git_version != pair[1].identity.git_version)
    }

    /// A note for reviewers about each cluster that has changed.
    pub(super) fn notes(&self, run: &RunSpec) -> Vec<String> {
        let mut by_cluster: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for TestedCluster { cluster, identity, .. } in &self.0 {
            let text = format!("{} (UID {})", identity.git_version, identity.uid);
            by_cluster.entry(*cluster).or_default().push(text);
        }
        by_cluster.retain(|_, identities| identities.len() > 1);
        by_cluster
            .into_iter()
            .map(|(cluster, identities)| {
                let name = cluster_name(run, cluster);
                let identities = identities.join(", and on ");
                format!("cluster {name} changed during the run: its specs ran on {identities}")
            })
            .collect()
    }
}

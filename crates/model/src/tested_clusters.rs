//! What a run has tested: the UID and version of each cluster, as its workers found them. A cluster can be replaced
//! or upgraded while its name, address, and kubeconfig stay the same.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::attachment::{AttachmentKey, QuotaCategory};
use crate::ids::{ClusterId, SessionId, TargetId};
use crate::link::ClusterIdentity;

/// The suite label of a report whose specs ran on several builds of Kubernetes. With it, the JUnit file shows this
/// even without the rest of its run.
pub const SEVERAL_BUILDS_LABEL: &str = "multibeam-several-builds";

/// Why such results cannot be certified.
pub const SEVERAL_BUILDS_REASON: &str = "its specs ran on different builds of Kubernetes";

/// The first line of the attachment. Release 0.7 takes it for the path of a file.
const HEADER: &[u8] = b"evidence/tested-clusters.json\n";

/// Every identity that a cluster of the run has had, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestedClusters {
    clusters: Vec<TestedCluster>,
}

/// One identity of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestedCluster {
    /// The cluster.
    pub cluster: ClusterId,
    /// Its UID and version.
    pub identity: ClusterIdentity,
    /// The sessions (Ginkgo runs) that were open while the cluster had this identity.
    pub sessions: BTreeSet<SessionId>,
}

impl TestedClusters {
    /// The attachment in which the ledger stores this record, for all targets of the run. No other file has its category.
    pub const KEY: AttachmentKey =
        AttachmentKey::File { target: TargetId(0), category: QuotaCategory::Records, id: 0 };

    /// Records that a cluster has this identity during these sessions. Returns whether any of that is new.
    pub fn record(
        &mut self,
        cluster: ClusterId,
        identity: &ClusterIdentity,
        sessions: impl IntoIterator<Item = SessionId>,
    ) -> bool {
        let before = self.version();
        let is_same =
            |known: &&mut TestedCluster| known.cluster == cluster && known.identity == *identity;
        match self.clusters.iter_mut().find(is_same) {
            Some(known) => known.sessions.extend(sessions),
            None => {
                let identity = identity.clone();
                let sessions = BTreeSet::from_iter(sessions);
                self.clusters.push(TestedCluster { cluster, identity, sessions });
            }
        }
        self.version() > before
    }

    /// All identities, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &TestedCluster> {
        self.clusters.iter()
    }

    /// The identities that clusters had during any of these sessions.
    pub fn during<'a>(
        &'a self,
        sessions: &'a BTreeSet<SessionId>,
    ) -> impl Iterator<Item = &'a TestedCluster> {
        self.iter().filter(|tested| !tested.sessions.is_disjoint(sessions))
    }

    /// The version of the attachment. It grows with each change.
    pub fn version(&self) -> u64 {
        self.iter().map(|tested| 1 + tested.sessions.len() as u64).sum()
    }

    /// The content of the attachment.
    pub fn encode(&self) -> Vec<u8> {
        [HEADER, &serde_json::to_vec(self).unwrap_or_default()].concat()
    }

    /// Reads the output of [`Self::encode`].
    ///
    /// # Errors
    /// If it is damaged.
    pub fn decode(content: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(content.strip_prefix(HEADER).unwrap_or(content))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_record_says_which_builds_each_session_has_seen() {
        let build = |version: &str| ClusterIdentity {
            uid: "u".to_owned(),
            git_version: version.to_owned(),
        };
        let mut tested = TestedClusters::default();
        for (version, session, is_new) in [
            ("v1", None, true),
            ("v1", Some(0), true),
            ("v1", Some(0), false),
            ("v2", Some(0), true),
            ("v2", Some(1), true),
        ] {
            assert_eq!(
                tested.record(ClusterId(0), &build(version), session.map(SessionId)),
                is_new
            );
        }
        let stored = concat!(
            "evidence/tested-clusters.json\n",
            r#"{"clusters":[{"cluster":0,"identity":{"uid":"u","git_version":"v1"},"sessions":[0]},"#,
            r#"{"cluster":0,"identity":{"uid":"u","git_version":"v2"},"sessions":[0,1]}]}"#
        );
        assert_eq!(tested.encode(), stored.as_bytes());
        let tested = TestedClusters::decode(stored.as_bytes()).unwrap();
        let builds = |session| tested.during(&[SessionId(session)].into()).count();
        assert_eq!([0, 1, 2].map(builds), [2, 1, 0]);
    }
}

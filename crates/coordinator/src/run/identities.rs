//! Records in the ledger which cluster, and which build of it, each session (one Ginkgo run) tests.

use std::collections::BTreeMap;

use multibeam_model::command::Decision;
use multibeam_model::link::ClusterIdentity;
use multibeam_model::record::RunRecord;
use multibeam_model::tested_clusters::TestedClusters;
use multibeam_model::{ClusterId, SessionId};

use super::ActiveRun;
use crate::attachments::UncompressedAttachment;
use crate::effects::Effect;

/// What is known about the identities of a run's clusters.
#[derive(Debug)]
pub(super) struct ClusterIdentities {
    tested: TestedClusters,
    /// The identity that was last reported to this coordinator.
    current: BTreeMap<ClusterId, ClusterIdentity>,
    open_sessions: BTreeMap<SessionId, ClusterId>,
}

impl ClusterIdentities {
    /// Continues from what the ledger had before a resume or a takeover.
    pub(super) fn new(tested: TestedClusters, prior: Option<&RunRecord>) -> Self {
        let sessions = prior.into_iter().flat_map(|record| &record.sessions);
        let open = sessions.filter(|(_, session)| session.closed.is_none());
        let open_sessions = open.map(|(id, session)| (*id, session.cluster)).collect();
        Self { tested, current: BTreeMap::new(), open_sessions }
    }
}

impl ActiveRun {
    /// Records what a worker has found. Warns if the suite has already run on something else under the same name.
    pub(super) fn record_cluster_identity(
        &mut self,
        cluster: ClusterId,
        identity: ClusterIdentity,
    ) {
        let name = self.cluster_name(cluster);
        let ClusterIdentity { uid, git_version } = &identity;
        let earlier = self.identities.tested.iter().filter(|earlier| {
            earlier.cluster == cluster
                && earlier.identity != identity
                && !earlier.sessions.is_empty()
        });
        let warning = earlier.last().map(|earlier| match &earlier.identity {
            earlier if earlier.git_version != *git_version => format!(
                "cluster {name} runs {git_version}, but ran {} earlier in this run; a target with results from both builds cannot be certified",
                earlier.git_version
            ),
            earlier => format!(
                "cluster {name} was replaced during this run: its kube-system namespace has the UID {uid} instead of {}",
                earlier.uid
            ),
        });
        warning.into_iter().for_each(|message| self.warn_once(message));
        self.identities.current.insert(cluster, identity);
        self.store_identity(cluster);
    }

    /// Notes a decision before it is queued, so that no session has results before its identity is stored.
    pub(super) fn track_session_identity(&mut self, decision: &Decision) {
        match *decision {
            Decision::OpenSession { session, cluster, .. } => {
                self.identities.open_sessions.insert(session, cluster);
                self.store_identity(cluster);
            }
            Decision::CloseSession { session, .. } => {
                self.identities.open_sessions.remove(&session);
            }
            _ => {}
        }
    }

    fn store_identity(&mut self, cluster: ClusterId) {
        let ClusterIdentities { tested, current, open_sessions } = &mut self.identities;
        let sessions = open_sessions.iter().filter(|(_, other)| **other == cluster);
        let sessions = sessions.map(|(session, _)| *session);
        if current.get(&cluster).is_some_and(|identity| tested.record(cluster, identity, sessions))
        {
            let subject = TestedClusters::KEY;
            let version = tested.version();
            let bytes = tested.encode();
            let attachments = vec![UncompressedAttachment { subject, version, bytes }];
            self.queue_effect(Effect { attachments, ..Effect::default() });
        }
    }
}

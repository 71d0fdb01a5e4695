//! Delays the processes of Kubernetes' suite while their cluster may still be starting, and builds the suite flags that
//! say how many nodes are usable and which unready nodes to tolerate.

use std::sync::{Arc, Mutex, PoisonError};

use multibeam_ginkgo::argv::given::{duration, value_of};
use multibeam_kubernetes::doctor::{StartupWaitResult, UserWaitFlags, wait_for_cluster_startup};
use multibeam_model::compat::runs_as_ginkgo;
use multibeam_model::run::SuiteSpec;
use multibeam_model::{ProcessId, SessionId};
use tokio::sync::OnceCell;

use super::probe::ProbeJob;
use crate::discover::file_contains_strings;

/// The flag for the number of nodes. Without it only process 1 counts them, and in all others a spec
/// that needs two nodes skips itself. Which specs run would be left to chance.
const NUM_NODES: &str = "num-nodes";

/// The largest node count that is passed to a process. From 100 nodes on, the suite would tolerate broken ones.
const MAX_NUM_NODES: usize = 99;

type SharedNodeWait = Arc<OnceCell<StartupWaitResult>>;

/// Caches the wait for nodes, and the resulting flags, for the latest session (one Ginkgo run on the cluster). All
/// processes of a session share one wait.
#[derive(Debug, Default)]
pub(super) struct NodeFlags(Mutex<Option<(SessionId, SharedNodeWait)>>);

impl NodeFlags {
    /// The wait that this process shares with its session. A restarted process 1 waits for the nodes again, so it gets
    /// a new one.
    fn for_process(&self, process: ProcessId) -> SharedNodeWait {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_restart = process.number.is_first() && process.incarnation > 1;
        last.take_if(|(session, _)| *session != process.session || is_restart);
        Arc::clone(&last.get_or_insert_with(|| (process.session, SharedNodeWait::default())).1)
    }
}

/// Parses the user-supplied suite flags that affect the wait for nodes.
#[must_use]
pub fn user_node_flags(suite: &SuiteSpec) -> UserWaitFlags {
    let value = |name| value_of(&suite.args, name);
    let number = |name| value(name).and_then(|text| text.parse().ok());
    UserWaitFlags {
        allowed_nodes: number("allowed-not-ready-nodes"),
        taints: value("non-blocking-taints"),
        timeout: value("node-schedulable-timeout").and_then(|text| duration(&text)),
        min_pods: number("minStartupPods"),
    }
}

/// Waits until a process can start, and returns its flags. `job` is `None` if there is no cluster.
pub(super) async fn wait_for_node_flags(job: Option<ProbeJob>) -> Vec<String> {
    // A suite that does not report its version may not support the flags.
    let supports_flags = |job: &ProbeJob| {
        job.target.catalog.suite_version.is_some() && !runs_as_ginkgo(&job.target.suite)
    };
    let Some(ProbeJob { target, cluster, remarks, process, .. }) = job.filter(supports_flags)
    else {
        return Vec::new();
    };
    let user_flags = user_node_flags(&target.suite);
    let flags = target.node_flags.for_process(process);
    let outcome = flags.get_or_init(|| async {
        let mut outcome =
            wait_for_cluster_startup(&cluster, &user_flags, |line| remarks.warn(line)).await;
        let needs_node_count = target.catalog.is_kubernetes()
            && value_of(&target.suite.args, NUM_NODES).is_none()
            && file_contains_strings(&target.binary, [NUM_NODES]).await == [true];
        if !needs_node_count {
            outcome.usable_nodes = 0;
        }
        outcome
    });
    let StartupWaitResult { mut flags, usable_nodes } = outcome.await.clone();
    if usable_nodes > 0 && !process.number.is_first() {
        flags.push(format!("--{NUM_NODES}={}", usable_nodes.min(MAX_NUM_NODES)));
    }
    flags
}

//! Delays the processes of Kubernetes' suite while their cluster may still be starting, and builds the suite flags that
//! say how many nodes are usable and which unready nodes to tolerate.

use std::sync::{Arc, Mutex, PoisonError};

use multibeam_ginkgo::argv::given::{last_flag_value, parse_go_duration};
use multibeam_kubernetes::doctor::{StartupWaitResult, UserWaitFlags, wait_for_cluster_startup};
use multibeam_model::run::SuiteSpec;
use multibeam_model::{ProcessId, SessionId};
use tokio::sync::OnceCell;

use super::probe::ProbeJob;
use crate::discover::BinaryTraits;

/// The suite flag for the number of nodes. Without the flag, only process 1 counts the nodes, and all other processes
/// skip the specs that need two nodes. Whether such a spec ran would then depend on which process got it.
const NUM_NODES: &str = "num-nodes";

/// The largest node count that is passed to a process. Given a count of 100 or more, the suite would tolerate broken
/// nodes.
const MAX_NUM_NODES: usize = 99;

type SharedNodeWait = Arc<OnceCell<StartupWaitResult>>;

/// Caches the wait for nodes, and the resulting flags, for the latest session (one Ginkgo run on the cluster). All
/// processes of a session share one wait, or that of its side session.
#[derive(Debug, Default)]
pub(super) struct NodeFlagsCache(Mutex<Option<(SessionId, SharedNodeWait)>>);

impl NodeFlagsCache {
    /// The cell for the result of the wait, which all processes of this session share. A restart of process 1 replaces
    /// the cell, so that the wait is repeated.
    fn for_process(&self, process: ProcessId) -> SharedNodeWait {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_restart = process.number.is_first() && process.incarnation > 1;
        last.take_if(|(session, _)| *session < process.session || is_restart);
        Arc::clone(&last.get_or_insert_with(|| (process.session, SharedNodeWait::default())).1)
    }
}

/// Parses the user-supplied suite flags that affect the wait for nodes.
pub fn user_node_flags(suite: &SuiteSpec) -> UserWaitFlags {
    let value = |name| last_flag_value(&suite.args, name);
    let number = |name| value(name).and_then(|text| text.parse().ok());
    UserWaitFlags {
        allowed_not_ready_nodes: number("allowed-not-ready-nodes"),
        non_blocking_taints: value("non-blocking-taints"),
        timeout: value("node-schedulable-timeout").and_then(|text| parse_go_duration(&text)),
        min_startup_pods: number("minStartupPods"),
    }
}

/// Waits until a process can start, and returns its flags. `job` only supplies the process, its target, and its
/// cluster, and is `None` if there is no cluster.
pub(super) async fn wait_for_node_flags(job: Option<ProbeJob>) -> Vec<String> {
    // A suite that does not report its version may not support the flags.
    let supports_flags = |job: &ProbeJob| {
        job.target.catalog.suite_version.is_some() && !job.target.suite.worker.runs_as_ginkgo
    };
    let Some(ProbeJob { target, cluster, notices, process, .. }) = job.filter(supports_flags)
    else {
        return Vec::new();
    };
    let user_flags = user_node_flags(&target.suite);
    let flags = target.node_flags.for_process(process);
    let outcome = flags.get_or_init(|| async {
        let mut outcome =
            wait_for_cluster_startup(&cluster, &user_flags, |line| notices.warn(line)).await;
        let needs_node_count = target.catalog.is_kubernetes()
            && last_flag_value(&target.suite.args, NUM_NODES).is_none()
            && BinaryTraits::read(&target.binary).await.takes_node_count;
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

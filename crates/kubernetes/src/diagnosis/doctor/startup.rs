//! Decides whether Kubernetes' suite can start on a cluster now, later, or never, and with which flags. No clock, no I/O.
//!
//! The suite waits 30 minutes for nodes that are not ready or have a taint, and then fails, unless flags tell it to
//! ignore them. Multibeam first waits for nodes that may still be starting, and then computes the flags that ignore the
//! remaining ones. If no node is usable, it passes no flags.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use jiff::Timestamp;
use multibeam_text::{count, with_hint};

use super::node::{CONTROL_PLANE_TAINT, NodeView};
use super::pod::PodView;
use super::{NO_WAIT_FOR_PODS, abbreviated_list};
use crate::leftovers::cleanup::{has_e2e_key_prefix, is_controller_taint};

/// How long to wait if no node is usable. Matches the suite's own timeout.
const WAIT_FOR_FIRST_NODE: Duration = Duration::from_mins(30);

/// How long to wait if only one node is usable. Conformance needs two.
const WAIT_FOR_SECOND_NODE: Duration = Duration::from_mins(10);

/// How long to wait for further nodes, and for the pods in kube-system.
const WAIT_FOR_OTHER_NODES_AND_PODS: Duration = Duration::from_mins(5);

/// How long to wait for a node whose kubelet has stopped reporting, as during a reboot.
const WAIT_FOR_UNRESPONSIVE_NODE: Duration = Duration::from_mins(2);

/// How long to wait for a node with an unknown taint, after another node became usable during the wait.
const WAIT_FOR_UNKNOWN_TAINT: Duration = Duration::from_mins(1);

/// Nodes that look permanently blocked end the wait early only during this initial period. After it, the wait runs
/// until its timeout.
const INITIAL_CHECK_PERIOD: Duration = Duration::from_mins(1);

/// Substrings of taint keys that are removed automatically once the node works. Cilium, cloud controllers, Cluster API,
/// Karpenter, and storage drivers set such taints.
const STARTUP_TAINT_KEYWORDS: [&str; 8] = [
    "not-ready",
    "notready",
    "uninitialized",
    "initializing",
    "unregistered",
    "startup",
    "bootstrap",
    "readiness",
];

/// The user's flags for the suite's startup wait. They override the flags that Multibeam computes.
#[derive(Clone, Debug, Default)]
pub struct UserWaitFlags {
    /// `--allowed-not-ready-nodes`.
    pub allowed_not_ready_nodes: Option<i64>,
    /// `--non-blocking-taints`.
    pub non_blocking_taints: Option<String>,
    /// `--node-schedulable-timeout`.
    pub timeout: Option<Duration>,
    /// `--minStartupPods`.
    pub min_startup_pods: Option<i64>,
}

/// Nodes or pods that may still be starting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PendingStartup {
    /// A human-readable list of the nodes or pods.
    pub(super) description: String,
    /// How much longer to wait.
    pub(super) remaining: Duration,
}

impl fmt::Display for PendingStartup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let minutes =
            usize::try_from(self.remaining.as_secs().div_ceil(60).max(1)).unwrap_or(usize::MAX);
        write!(f, "waiting up to {} for {}", count(minutes, "minute"), self.description)
    }
}

/// The nodes and pods that the suite checks before its first spec.
#[derive(Clone, Copy, Debug)]
pub(super) struct StartupState<'a> {
    pub(super) nodes: &'a [NodeView],
    /// All pods, or only those in kube-system.
    pub(super) pods: &'a [PodView],
    /// The server's time.
    pub(super) now: Timestamp,
    pub(super) user_flags: &'a UserWaitFlags,
    /// When a node last became usable during the wait.
    pub(super) last_progress: Option<Timestamp>,
}

impl<'a> StartupState<'a> {
    /// Returns the nodes that are still worth waiting for or, if there are none, the kube-system pods that are.
    /// `waited` is the time spent so far.
    pub(super) fn still_starting(&self, waited: Duration) -> Option<PendingStartup> {
        // A node looks permanently blocked once it has been unchanged for a long time, which the wait itself can bring
        // about. So give up on blocked nodes only at the start of the wait.
        if self.permanent_blocker().is_some()
            && (waited < INITIAL_CHECK_PERIOD || self.blocking_nodes().is_empty())
        {
            return None;
        }
        let nodes = self.starting_nodes(waited);
        let names =
            nodes.iter().map(|(node, _)| format!("{} ({})", node.name, node.unusable_reasons()));
        let names: Vec<String> = names.collect();
        match nodes.iter().map(|(_, remaining)| *remaining).max() {
            Some(remaining) => {
                Some(PendingStartup { description: abbreviated_list(&names), remaining })
            }
            None => self.starting_pods(waited),
        }
    }

    /// The nodes that are worth waiting for, each with its remaining wait time.
    pub(super) fn starting_nodes(&self, waited: Duration) -> Vec<(&'a NodeView, Duration)> {
        let usable = self.usable_node_count();
        let max_wait = self.user_flags.timeout.unwrap_or(WAIT_FOR_FIRST_NODE);
        let remaining = |node: &NodeView| {
            if node.taints.iter().any(|key| has_e2e_key_prefix(key)) {
                return None;
            }
            if usable == 0 {
                return max_wait.checked_sub(waited);
            }
            let limit = if !self.may_recover(node) {
                self.last_progress.map(|_| WAIT_FOR_UNKNOWN_TAINT)?
            } else if !node.ready && node.changed_at.is_none() {
                return None;
            } else if node.has_stopped_reporting {
                WAIT_FOR_UNRESPONSIVE_NODE
            } else if usable == 1 {
                WAIT_FOR_SECOND_NODE
            } else {
                WAIT_FOR_OTHER_NODES_AND_PODS
            };
            // Whenever another node becomes usable, the cluster is making progress, so this node's wait restarts. That
            // does not apply if this node's kubelet has stopped reporting.
            let spent = self.age(node.changed_at).max(waited);
            let spent =
                if node.has_stopped_reporting { spent } else { spent.min(self.since_progress()) };
            Some(limit.checked_sub(spent)?.min(max_wait.checked_sub(waited)?))
        };
        self.blocking_nodes()
            .into_iter()
            .filter_map(|node| Some((node, remaining(node)?)))
            .collect()
    }

    fn starting_pods(&self, waited: Duration) -> Option<PendingStartup> {
        if self.user_flags.min_startup_pods == Some(-1)
            || self.usable_node_count() == 0
            || self.has_stranded_pods()
        {
            return None;
        }
        let remaining = |pod: &'a PodView| {
            if pod.is_terminated() {
                return None;
            }
            let age = self.age(Some(pod.starting_since?));
            let spent = age
                .max(waited)
                .min(self.last_progress.map_or(Duration::MAX, |at| self.age(Some(at))));
            Some((pod.full_name(), WAIT_FOR_OTHER_NODES_AND_PODS.checked_sub(spent)?))
        };
        let (names, times): (Vec<String>, Vec<Duration>) =
            self.system_pods().filter_map(remaining).unzip();
        let remaining = times.into_iter().max()?;
        if self.user_flags_tolerate(names.len()) {
            return None;
        }
        Some(PendingStartup { description: abbreviated_list(&names), remaining })
    }

    /// Why the suite cannot start, however long it waits. A cluster without nodes is not reported, as that may be
    /// intentional.
    pub(super) fn permanent_blocker(&self) -> Option<String> {
        let blocking = self.blocking_nodes();
        let has_leftover_taint =
            |node: &&NodeView| node.ready && node.taints.iter().any(|key| has_e2e_key_prefix(key));
        let describe = |nodes: Vec<&NodeView>| {
            let names =
                nodes.iter().map(|node| format!("{} ({})", node.name, node.unusable_reasons()));
            abbreviated_list(&names.collect::<Vec<_>>())
        };
        let tainted: Vec<&NodeView> = blocking.iter().copied().filter(has_leftover_taint).collect();
        if !tainted.is_empty() {
            let nodes = describe(tainted);
            return Some(with_hint(
                format!(
                    "an earlier suite has left taints, for which the suite waits until it fails: {nodes}"
                ),
                "`multibeam clean` removes them",
            ));
        }
        let is_old = |since: Option<Timestamp>| self.age(since) > WAIT_FOR_FIRST_NODE;
        let has_new_pods = self
            .system_pods()
            .any(|pod| pod.starting_since.is_some() && !is_old(pod.starting_since));
        // A kubelet that has never reported is not expected to start.
        let is_stuck =
            |node: &&NodeView| is_old(node.changed_at) || !node.ready && node.changed_at.is_none();
        let nothing_is_starting =
            blocking.is_empty() || !has_new_pods && blocking.iter().all(is_stuck);
        (self.usable_node_count() == 0 && nothing_is_starting && !self.nodes.is_empty()).then(
            || {
                let nodes = describe(self.nodes.iter().collect());
                with_hint(
                    format!("no node can run test pods, and none is starting: {nodes}"),
                    "add a node, or make one usable",
                )
            },
        )
    }

    /// The flags with which the suite continues without the nodes that are not usable now.
    pub(super) fn suite_flags(&self) -> Vec<String> {
        if self.usable_node_count() == 0 {
            return Vec::new();
        }
        let mut flags = Vec::new();
        if self.user_flags.non_blocking_taints.is_none() {
            flags.extend(self.non_blocking_taints_flag());
        }
        let allowed = self.allowed_not_ready();
        if allowed > 0 && self.user_flags.allowed_not_ready_nodes.is_none() {
            flags.push(format!("--allowed-not-ready-nodes={allowed}"));
        }
        if self.user_flags.min_startup_pods.is_none() && self.has_stranded_pods() {
            flags.push(NO_WAIT_FOR_PODS.to_owned());
        }
        flags
    }

    pub(super) fn usable_node_count(&self) -> usize {
        self.nodes.iter().filter(|node| node.is_usable()).count()
    }

    /// The nodes for which the suite would wait.
    fn blocking_nodes(&self) -> Vec<&'a NodeView> {
        let non_blocking_taints =
            self.user_flags.non_blocking_taints.as_deref().unwrap_or(CONTROL_PLANE_TAINT);
        let blocks = |key: &String| non_blocking_taints.split(',').all(|other| other.trim() != key);
        let nodes = self.nodes.iter().filter(|node| !node.cordoned);
        let nodes: Vec<_> =
            nodes.filter(|node| !node.ready || node.taints.iter().any(blocks)).collect();
        if self.user_flags_tolerate(nodes.len()) { Vec::new() } else { nodes }
    }

    /// Whether the user's flags let the suite start although `unready_count` nodes or pods are not ready.
    fn user_flags_tolerate(&self, unready_count: usize) -> bool {
        usize::try_from(self.user_flags.allowed_not_ready_nodes.unwrap_or(0))
            .ok()
            .is_none_or(|allowed| unready_count <= allowed)
    }

    /// Whether the node may become usable without intervention. An unknown taint may be temporary while system pods
    /// start on the node.
    fn may_recover(&self, node: &NodeView) -> bool {
        let is_temporary = |key: &String| {
            is_controller_taint(key)
                || STARTUP_TAINT_KEYWORDS.iter().any(|word| key.to_lowercase().contains(word))
        };
        let is_starting_on_node = |pod: &PodView| {
            pod.node.as_ref() == Some(&node.name)
                && pod.starting_since.is_some()
                && !pod.is_terminated()
        };
        !node.ready
            || node.taints.iter().any(is_temporary)
            || self.system_pods().any(is_starting_on_node)
    }

    /// How long ago a node last became usable.
    fn since_progress(&self) -> Duration {
        let usable = self.nodes.iter().filter(|node| node.is_usable());
        let last = usable.filter_map(|node| node.changed_at).chain(self.last_progress).max();
        last.map_or(Duration::MAX, |last| self.age(Some(last)))
    }

    fn age(&self, since: Option<Timestamp>) -> Duration {
        since.and_then(|since| self.now.duration_since(since).try_into().ok()).unwrap_or_default()
    }

    fn system_pods(&self) -> impl Iterator<Item = &'a PodView> + use<'a> {
        self.pods.iter().filter(|pod| pod.namespace == "kube-system")
    }

    pub(super) fn not_ready_nodes(&self) -> BTreeSet<&'a str> {
        self.nodes.iter().filter(|node| !node.ready).map(|node| node.name.as_str()).collect()
    }

    /// Whether any kube-system pod is stuck because a node is not ready. Such a pod is either on the unready node, or
    /// unscheduled. The suite would wait ten minutes for it before starting.
    fn has_stranded_pods(&self) -> bool {
        let not_ready = self.not_ready_nodes();
        let mut pods = self.system_pods().filter(|pod| pod.phase != "Succeeded");
        !not_ready.is_empty()
            && pods.any(|pod| pod.node.as_deref().is_none_or(|node| not_ready.contains(node)))
    }

    /// Builds `--non-blocking-taints` from the taints of ready nodes. The flag overrides the default, so it includes
    /// the control plane taint. Taints left by suites are excluded, because they must be removed.
    fn non_blocking_taints_flag(&self) -> Option<String> {
        let nodes = self.nodes.iter().filter(|node| node.ready && !node.cordoned);
        let keys = nodes.flat_map(|node| &node.taints).map(String::as_str);
        let keys: BTreeSet<&str> =
            keys.filter(|key| !has_e2e_key_prefix(key) && *key != CONTROL_PLANE_TAINT).collect();
        let keys: Vec<&str> = keys.into_iter().collect();
        (!keys.is_empty())
            .then(|| format!("--non-blocking-taints={CONTROL_PLANE_TAINT},{}", keys.join(",")))
    }

    /// The value for `--allowed-not-ready-nodes`. The suite applies this one limit both to unready nodes (including
    /// cordoned ones) and to unready kube-system pods, so the value is the larger of the two counts.
    fn allowed_not_ready(&self) -> usize {
        let not_ready = self.not_ready_nodes();
        let is_stranded = |pod: &&PodView| {
            !pod.is_terminated() && pod.node.as_deref().is_some_and(|node| not_ready.contains(node))
        };
        not_ready.len().max(self.system_pods().filter(is_stranded).count())
    }
}

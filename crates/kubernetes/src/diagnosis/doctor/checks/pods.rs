//! The pod checks of `multibeam doctor`. They find pods that would block the suite's startup or its scheduler specs.

use jiff::SignedDuration;

use super::super::Severity;
use super::super::pod::PodView;
use super::{ClusterChecker, abbreviated_list, count};

/// How long a pod must be in a state before that is reported. Pods need a moment to start.
const GRACE_PERIOD: SignedDuration = SignedDuration::from_secs(60);

impl ClusterChecker<'_> {
    pub(super) fn check_pods(&mut self) {
        let Some(pods) = self.observed.pods.as_deref() else { return };
        let now = self.observed.now;
        let is_past_grace_period = |pod: &&PodView| {
            pod.changed_at.is_none_or(|since| now.duration_since(since) >= GRACE_PERIOD)
        };
        let pods: Vec<&PodView> = pods.iter().filter(is_past_grace_period).collect();
        self.check_pending_pods(&pods);
        self.check_system_pods(&pods);
    }

    fn check_pending_pods(&mut self, pods: &[&PodView]) {
        let waiting: Vec<&&PodView> =
            pods.iter().filter(|pod| pod.node.is_none() && !pod.is_terminated()).collect();
        let names: Vec<String> = waiting.iter().map(|pod| pod.full_name()).collect();
        if names.is_empty() {
            return;
        }
        let summary = format!(
            "{} no node: {}",
            count_has_or_have(names.len(), "pod"),
            abbreviated_list(&names)
        );
        let impact =
            "the scheduler specs wait 10 minutes for all pods to be scheduled, and then fail";
        let reason = waiting.iter().find_map(|pod| pod.unscheduled_reason.as_deref());
        let fix = match reason {
            Some(reason) => {
                format!("delete the pods, or add capacity; the scheduler says: {reason}")
            }
            None => "delete the pods, or add capacity".to_owned(),
        };
        self.add_finding("pending-pods", self.spec_failure_severity(), (summary, impact, fix));
    }

    /// Reports the pods in kube-system that are not ready. The suite waits for all of them before it starts.
    fn check_system_pods(&mut self, pods: &[&PodView]) {
        let not_ready_nodes = self.startup.not_ready_nodes();
        let system_pods = || pods.iter().filter(|pod| pod.namespace == "kube-system");
        let unready = system_pods().filter(|pod| {
            // Unscheduled pods and nodes that are not ready have separate findings.
            let on_ready_node =
                pod.node.as_deref().is_some_and(|node| !not_ready_nodes.contains(node));
            on_ready_node && !pod.ready && !pod.is_terminated()
        });
        let unready: Vec<String> = unready.map(|pod| pod.name.clone()).collect();
        if !unready.is_empty() {
            let summary = format!(
                "{} in kube-system not ready: {}",
                count(unready.len(), "pod"),
                abbreviated_list(&unready)
            );
            let impact =
                "the suite waits 10 minutes for them, and then fails before its first spec";
            let fix = "find out why with `kubectl -n kube-system describe pod NAME`".to_owned();
            self.add_finding("system-pods", Severity::Error, (summary, impact, fix));
        }
        let failed = system_pods().filter(|pod| pod.phase == "Failed" && !pod.has_controller);
        let failed: Vec<String> = failed.map(|pod| pod.name.clone()).collect();
        if !failed.is_empty() {
            let summary = format!("kube-system has failed pods: {}", abbreviated_list(&failed));
            let impact = "the suite waits 10 minutes for them each time it starts";
            let fix = "delete them".to_owned();
            self.add_finding("system-pods", Severity::Warning, (summary, impact, fix));
        }
    }
}

/// Formats a count with its noun and verb, such as `1 pod has` or `2 pods have`.
fn count_has_or_have(number: usize, noun: &str) -> String {
    format!("{} {}", count(number, noun), multibeam_text::plural(number, "has", "have"))
}

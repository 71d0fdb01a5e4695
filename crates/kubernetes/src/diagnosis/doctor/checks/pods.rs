//! The doctor's checks for pods that keep the suite or its scheduler specs waiting.

use jiff::SignedDuration;

use super::super::Severity;
use super::super::pod::PodView;
use super::{Report, count, some};

/// How long a pod must be in a state before that is reported. Pods need a moment to start.
const SETTLED: SignedDuration = SignedDuration::from_secs(60);

impl Report<'_> {
    pub(super) fn pods(&mut self) {
        let Some(pods) = self.seen.pods.as_deref() else { return };
        let now = self.seen.now;
        let settled =
            |pod: &&PodView| pod.since.is_none_or(|since| now.duration_since(since) >= SETTLED);
        let pods: Vec<&PodView> = pods.iter().filter(settled).collect();
        self.pending(&pods);
        self.system(&pods);
    }

    fn pending(&mut self, pods: &[&PodView]) {
        let waiting: Vec<&&PodView> =
            pods.iter().filter(|pod| pod.node.is_none() && !pod.is_over()).collect();
        let names: Vec<String> = waiting.iter().map(|pod| pod.full_name()).collect();
        if names.is_empty() {
            return;
        }
        let what = format!("{} no node: {}", have(names.len(), "pod"), some(&names));
        let why = "the scheduler specs wait 10 minutes for all pods to be scheduled, and then fail";
        let reason = waiting.iter().find_map(|pod| pod.unscheduled.as_deref());
        let todo = match reason {
            Some(reason) => {
                format!("delete the pods, or add capacity; the scheduler says: {reason}")
            }
            None => "delete the pods, or add capacity".to_owned(),
        };
        self.add("pending-pods", self.fatal(), (what, why, todo));
    }

    /// Reports the pods in kube-system that are not ready. The suite waits for all of them before it starts.
    fn system(&mut self, pods: &[&PodView]) {
        let lost = self.start.lost_nodes();
        let own = || pods.iter().filter(|pod| pod.namespace == "kube-system");
        let unready = own().filter(|pod| {
            // Pods without a node and lost nodes are other findings.
            let here = pod.node.as_deref().is_some_and(|node| !lost.contains(node));
            here && !pod.ready && !pod.is_over()
        });
        let unready: Vec<String> = unready.map(|pod| pod.name.clone()).collect();
        if !unready.is_empty() {
            let what = format!(
                "{} in kube-system not ready: {}",
                count(unready.len(), "pod"),
                some(&unready)
            );
            let why = "the suite waits 10 minutes for them, and then fails before its first spec";
            let todo = "find out why with `kubectl -n kube-system describe pod NAME`".to_owned();
            self.add("system-pods", Severity::Error, (what, why, todo));
        }
        let failed = own().filter(|pod| pod.phase == "Failed" && !pod.controlled);
        let failed: Vec<String> = failed.map(|pod| pod.name.clone()).collect();
        if !failed.is_empty() {
            let what = format!("kube-system has failed pods: {}", some(&failed));
            let why = "the suite waits 10 minutes for them each time it starts";
            let todo = "delete them".to_owned();
            self.add("system-pods", Severity::Warning, (what, why, todo));
        }
    }
}

/// `1 pod has`, `2 pods have`.
fn have(number: usize, what: &str) -> String {
    format!("{} {}", count(number, what), multibeam_text::plural(number, "has", "have"))
}

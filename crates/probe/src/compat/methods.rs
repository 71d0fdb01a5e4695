//! Keeps the released names of renamed methods working.

use std::time::Duration;

use serde_json::Value;

use crate::fault::Fault;
use crate::observation::{CheckPath, Observations};
use crate::tracker::{CheckRound, CheckTracker};

impl Fault {
    /// Whether the fault or its consequences break the spec with this text. `None` if that depends on whether and where
    /// the spec runs pods.
    #[must_use]
    pub fn breaks(&self, spec: &str) -> Option<bool> {
        self.breaks_spec(spec)
    }
}

impl Observations {
    /// The observations of a probe that could not start.
    #[must_use]
    pub fn none(reason: String) -> Self {
        Self::not_started(reason)
    }
}

impl CheckTracker {
    /// Records the output of a round, which ended `elapsed` after the previous one.
    pub fn heard(&mut self, round: CheckRound, output: &str, elapsed: Duration) {
        self.record_round_output(round, output, elapsed)
    }

    /// Notes that a check has not worked yet, and may only be slow.
    pub fn wait(&mut self, path: CheckPath, message: &str) {
        self.mark_pending(path, message)
    }

    /// Updates the start and readiness checks from the probe's pods and their events. `nodes` has the Node objects on
    /// which the pods are not running yet.
    pub fn see_pods(&mut self, pods: &Value, events: &Value, nodes: &[Value]) {
        self.update_from_pods(pods, events, nodes)
    }

    /// Updates the scheduling check from a pod list. `name` is the pod that kube-scheduler has to place.
    pub fn see_scheduling(&mut self, pods: &Value, name: &str) {
        self.update_scheduling_check(pods, name)
    }

    /// Updates the endpoint checks from a list of EndpointSlices.
    pub fn see_endpoints(&mut self, slices: &Value) {
        self.update_endpoint_checks(slices)
    }

    /// The next checks for the client on a node; `None` if there are none at the moment.
    #[must_use]
    pub fn round(&self, node: usize) -> Option<CheckRound> {
        self.next_round(node)
    }
}

//! Suspicions: checks that keep failing, but not yet for long enough to prove a fault.
//!
//! A suspicion only explains a spec that is late or has failed. It restricts no cluster.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::fault::Fault;
use crate::needs::Unmet;

/// The most that a slow cluster multiplies the time for which a check has to fail.
const MAX_STRETCH: u32 = 3;

/// What a probe suspects at one time. Faults that it has proven are among them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Suspicions {
    /// When they last held or were withdrawn, in milliseconds since 1970; 0 if there never were any.
    pub at: u64,
    /// Since when something has been suspected without a break, likewise.
    pub since: u64,
    /// Of pods, nodes, and the network.
    pub faults: Vec<Fault>,
    /// Of the other requirements of specs.
    pub unmet: Vec<Unmet>,
}

/// How sure a probe is that a check fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Certainty {
    /// The check has failed for half of the time that proves it.
    Suspected,
    /// Load cannot explain it.
    Proven,
}

impl Certainty {
    /// How long a check has to fail. If it waits for a part of the cluster to act, such as kube-proxy, `pod_start` is how
    /// long the probe's first pod has taken to start: load that delays the kubelet delays the other parts as well.
    #[must_use]
    pub fn failing_time(self, usual: Duration, pod_start: Duration) -> Duration {
        let proof = (2 * pod_start).clamp(usual, MAX_STRETCH * usual);
        match self {
            Self::Suspected => proof / 2,
            Self::Proven => proof,
        }
    }
}

impl Suspicions {
    /// Whether nothing is suspected.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.faults.is_empty() && self.unmet.is_empty()
    }

    /// Describes the first suspected fault that the spec with this name cannot pass with.
    #[must_use]
    pub fn against(&self, spec: &str) -> Option<&str> {
        let fault = self.faults.iter().find(|fault| fault.breaks(spec) == Some(true));
        let mut needs = self.unmet.iter().filter_map(Unmet::need);
        let need = || needs.find(|need| need.is_needed_by(spec)).map(|need| need.fault.as_str());
        fault.map(|fault| fault.what.as_str()).or_else(need)
    }
}

//! Tracks suspicions: cluster probe checks that keep failing, but not yet for long enough to prove a fault.
//!
//! A suspicion is only used to explain a spec that is late or has failed. It does not affect scheduling.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::fault::Fault;
use crate::needs::{Need, UnmetNeed};

/// On a slow cluster, a check must fail for longer before it counts, but at most by this factor.
const MAX_SLOW_CLUSTER_FACTOR: u32 = 3;

/// The problems that a probe currently suspects, including proven ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Suspicions {
    /// When the suspicions were last confirmed or withdrawn, in milliseconds since 1970; `None` if there never were
    /// any.
    #[serde(rename = "at")]
    pub updated_at: Option<u64>,
    /// Suspected faults of pods, nodes, and the network.
    pub faults: Vec<Suspicion<Fault>>,
    /// Other requirements of specs that are suspected to be unmet.
    pub unmet: Vec<Suspicion<UnmetNeed>>,
    /// Older files have one start time for all suspicions.
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<u64>,
}

/// One suspected fault or unmet requirement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspicion<T> {
    /// Since when the problem has been suspected continuously, in milliseconds since 1970.
    since: Option<u64>,
    /// The suspected problem.
    #[serde(flatten)]
    pub problem: T,
}

/// A problem that one part of the probe can find.
pub trait Problem: Clone {
    /// The suspicions of this type.
    fn list_in(suspicions: &mut Suspicions) -> &mut Vec<Suspicion<Self>>;

    /// Whether the same thing is broken on at least one of the same nodes.
    fn overlaps(&self, other: &Self) -> bool;

    /// Whether the same thing is broken on the same nodes.
    fn has_same_extent(&self, other: &Self) -> bool;
}

impl Problem for Fault {
    fn list_in(suspicions: &mut Suspicions) -> &mut Vec<Suspicion<Self>> {
        &mut suspicions.faults
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.kind == other.kind && share_a_node(&self.nodes, &other.nodes)
    }

    fn has_same_extent(&self, other: &Self) -> bool {
        self.what == other.what
    }
}

impl Problem for UnmetNeed {
    fn list_in(suspicions: &mut Suspicions) -> &mut Vec<Suspicion<Self>> {
        &mut suspicions.unmet
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.need_id == other.need_id && share_a_node(&self.nodes, &other.nodes)
    }

    fn has_same_extent(&self, other: &Self) -> bool {
        self.need_id == other.need_id && self.nodes == other.nodes
    }
}

/// An empty list stands for all nodes.
fn share_a_node(left: &[String], right: &[String]) -> bool {
    left.is_empty() || right.is_empty() || left.iter().any(|node| right.contains(node))
}

/// How sure a probe is that a check fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Certainty {
    /// The check has been failing for half as long as [`Self::Proven`] requires.
    Suspected,
    /// The check has failed for longer than load can explain.
    Proven,
}

impl Certainty {
    /// How long a check must keep failing to reach this certainty. The time grows with `pod_start`, the start-up time
    /// of the probe's first pod, because load that delays the kubelet also delays components such as kube-proxy.
    pub fn required_failure_time(self, base_threshold: Duration, pod_start: Duration) -> Duration {
        let time_to_prove =
            (2 * pod_start).clamp(base_threshold, MAX_SLOW_CLUSTER_FACTOR * base_threshold);
        match self {
            Self::Suspected => time_to_prove / 2,
            Self::Proven => time_to_prove,
        }
    }
}

impl Suspicions {
    /// Whether nothing is suspected.
    pub fn is_empty(&self) -> bool {
        self.faults.is_empty() && self.unmet.is_empty()
    }

    /// Replaces the suspicions of one type. Those that continue keep their start time.
    pub fn replace<T: Problem>(&mut self, problems: Vec<T>, now: u64) {
        if !(self.is_empty() && problems.is_empty()) {
            self.updated_at = Some(now);
        }
        let list = T::list_in(self);
        let suspicions = problems.into_iter().map(|problem| {
            let earlier = list.iter().find(|earlier| earlier.problem.overlaps(&problem));
            Suspicion { since: earlier.map_or(Some(now), |earlier| earlier.since), problem }
        });
        *list = suspicions.collect();
    }

    /// The problems of a list that were suspected by `deadline`, each with its start time.
    pub fn suspected_as_of<T: Problem>(
        &self,
        list: &[Suspicion<T>],
        deadline: u64,
    ) -> Vec<(u64, T)> {
        let since = |suspicion: &Suspicion<T>| suspicion.since.or(self.since).unwrap_or_default();
        let raised = list.iter().filter(|suspicion| since(suspicion) <= deadline);
        raised.map(|suspicion| (since(suspicion), suspicion.problem.clone())).collect()
    }

    /// Describes the first suspected problem that prevents the named spec from passing.
    pub fn blocker_for(&self, spec: &str) -> Option<&str> {
        let faults = self.faults.iter().map(|suspicion| &suspicion.problem);
        let needs = self.unmet.iter().filter_map(|suspicion| suspicion.problem.need());
        describe_spec_blocker(spec, faults, needs)
    }
}

/// Describes the first fault, or else the first unmet requirement, that prevents the named spec from passing.
pub fn describe_spec_blocker<'a>(
    spec: &str,
    faults: impl IntoIterator<Item = &'a Fault>,
    unmet: impl IntoIterator<Item = &'static Need>,
) -> Option<&'a str> {
    let fault = faults.into_iter().find(|fault| fault.breaks_spec(spec) == Some(true));
    let need = || unmet.into_iter().find(|need| need.is_needed_by(spec));
    fault.map(|fault| fault.what.as_str()).or_else(|| Some(need()?.fault_description.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_suspicion_has_its_own_start_time() {
        let [early, late] = ["host-ports", "webhooks"].map(|kind| UnmetNeed::new(kind, ""));
        let mut suspicions = Suspicions::default();
        suspicions.replace(Vec::<UnmetNeed>::new(), 5);
        assert_eq!(suspicions.updated_at, None);
        suspicions.replace(vec![early.clone()], 10);
        suspicions.replace(vec![early.clone(), late.clone()], 900);
        let mut suspicions: Suspicions =
            serde_json::from_str(&serde_json::to_string(&suspicions).unwrap()).unwrap();
        assert_eq!(suspicions.suspected_as_of(&suspicions.unmet, 899), [(10, early.clone())]);
        assert_eq!(
            suspicions.suspected_as_of(&suspicions.unmet, 900),
            [(10, early.clone()), (900, late.clone())]
        );

        suspicions.replace(vec![late.clone()], 910);
        suspicions.replace(vec![early, late.clone()], 920);
        assert_eq!(
            suspicions.suspected_as_of(&suspicions.unmet, 919),
            [(900, late)],
            "the other had a break"
        );
    }

    #[test]
    fn a_suspicion_starts_again_if_it_moves_to_other_nodes() {
        let mut suspicions = Suspicions::default();
        for (now, nodes, since) in [(10, "a", 10), (20, "a b", 10), (30, "c", 30), (40, "", 30)] {
            let nodes = nodes.split_whitespace().map(str::to_owned).collect();
            let unmet = UnmetNeed { nodes, ..UnmetNeed::new("host-ports", "") };
            suspicions.replace(vec![unmet.clone()], now);
            assert_eq!(suspicions.suspected_as_of(&suspicions.unmet, now), [(since, unmet)]);
        }
    }
}

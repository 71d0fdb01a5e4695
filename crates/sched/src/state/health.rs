//! Tracks the health of a target's clusters, from the results of spec groups and from cluster health probes. Health is
//! used only to rank clusters (`policy::availability`).
//!
//! | a cluster | is |
//! |---|---|
//! | fails or loses a few groups in a row | suspect until it passes one |
//! | fails far more groups than another in the same time | quarantined |
//! | loses a few groups in a row, one of which passes elsewhere | quarantined |
//! | fails its probe while another passes it | quarantined until the probes agree |

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use multibeam_model::{ClusterId, GroupId, Moment};

use crate::tuning::{
    MAX_RECENT_RESULTS, MAX_SUSPECT_WAIT, MIN_LOST_GROUPS, MIN_QUARANTINE_FAILURES,
    SIGNIFICANCE_FACTOR_PER_PASS, SIGNIFICANCE_LEVEL, SUSPECT_STREAK,
};

/// How an attempt to run a group ended. Skips, and failures that the user has listed as known, are not recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttemptOutcome {
    Passed,
    Failed,
    Lost,
}

/// The health of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum ClusterHealth {
    #[default]
    Healthy,
    /// The cluster gets one group at a time, and none before this moment. Otherwise a cluster that fails specs quickly
    /// would take most of the work.
    Suspect(Moment),
    /// The cluster only gets groups that no other can run. The string is the reason.
    Quarantined(String),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct HealthTracker {
    clusters: BTreeMap<ClusterId, Evidence>,
    /// The last results of all clusters, newest first, and whether each is a failure.
    recent: VecDeque<(ClusterId, bool)>,
}

#[derive(Clone, Debug, Default)]
struct Evidence {
    /// The number of failures and losses since a group last passed on the cluster.
    failure_streak: u32,
    /// Until when a suspect cluster waits for a result from another cluster.
    hold_until: Moment,
    /// The groups whose attempts were lost (ended without a result) since the cluster's last result.
    lost: BTreeSet<GroupId>,
    /// Whether one of the `lost` groups has passed elsewhere.
    is_to_blame: bool,
    /// The result of the last conclusive probe.
    probe: Option<Result<(), String>>,
    quarantine: Option<String>,
}

impl HealthTracker {
    pub(crate) fn note_probe(&mut self, cluster: ClusterId, result: Result<(), String>) {
        self.clusters.entry(cluster).or_default().probe = Some(result);
    }

    /// Records an outcome. Returns whether the health of a cluster may have changed.
    pub(crate) fn record_outcome(
        &mut self,
        id: ClusterId,
        group: GroupId,
        outcome: AttemptOutcome,
        now: Moment,
    ) -> bool {
        let has_suspect = |health: &Self| {
            health.clusters.values().any(|evidence| {
                evidence.failure_streak >= SUSPECT_STREAK && evidence.quarantine.is_none()
            })
        };
        let mut has_changed = has_suspect(self);
        for other in self.clusters.values_mut() {
            other.hold_until = other.hold_until.min(now);
            other.is_to_blame |= outcome == AttemptOutcome::Passed && other.lost.contains(&group);
        }
        let current = self.clusters.entry(id).or_default();
        current.failure_streak =
            if outcome == AttemptOutcome::Passed { 0 } else { current.failure_streak + 1 };
        current.hold_until = now + MAX_SUSPECT_WAIT;
        if outcome == AttemptOutcome::Lost {
            current.lost.insert(group);
        } else {
            current.lost = BTreeSet::new();
            current.is_to_blame = false;
            self.recent.push_front((id, outcome == AttemptOutcome::Failed));
            self.recent.truncate(MAX_RECENT_RESULTS);
        }
        for (id, evidence) in
            self.clusters.iter_mut().filter(|(_, evidence)| evidence.quarantine.is_none())
        {
            let losses =
                (evidence.is_to_blame && evidence.lost.len() >= MIN_LOST_GROUPS).then(|| {
                    format!(
                        "it lost {} specs in a row, and they can pass elsewhere",
                        evidence.lost.len()
                    )
                });
            evidence.quarantine = losses.or_else(|| describe_excess_failures(&self.recent, *id));
            has_changed |= evidence.quarantine.is_some();
        }
        has_changed || has_suspect(self)
    }

    pub(crate) fn cluster_health(&self, id: ClusterId) -> ClusterHealth {
        let Some(evidence) = self.clusters.get(&id) else { return ClusterHealth::Healthy };
        let works_elsewhere = || self.clusters.values().any(|other| other.probe == Some(Ok(())));
        if let Some(Err(error)) = &evidence.probe
            && works_elsewhere()
        {
            ClusterHealth::Quarantined(format!("its probe failed: {error}"))
        } else if let Some(reason) = &evidence.quarantine {
            ClusterHealth::Quarantined(reason.clone())
        } else if evidence.failure_streak >= SUSPECT_STREAK {
            ClusterHealth::Suspect(evidence.hold_until)
        } else {
            ClusterHealth::Healthy
        }
    }
}

/// The number of failures and of all results, per cluster.
type Counts = BTreeMap<ClusterId, (u32, u32)>;

fn add_to_counts(counts: &mut Counts, &(cluster, has_failed): &(ClusterId, bool)) {
    let (failed, total) = counts.entry(cluster).or_default();
    *failed += u32::from(has_failed);
    *total += 1;
}

/// Returns a reason for quarantine if a cluster fails too often to be explained by chance.
///
/// The test looks at ever longer periods of recent results, and stops at the first that is significant. In that period,
/// the cluster's failure rate must exceed two baselines: that of another cluster in the same period, and the combined
/// rate of the other cluster's results and this cluster's earlier results.
fn describe_excess_failures(recent: &VecDeque<(ClusterId, bool)>, id: ClusterId) -> Option<String> {
    if recent.iter().filter(|result| **result == (id, true)).count()
        < MIN_QUARANTINE_FAILURES as usize
    {
        return None;
    }
    let mut period = Counts::new();
    let mut overall = Counts::new();
    recent.iter().for_each(|result| add_to_counts(&mut overall, result));
    recent.iter().find_map(|result| {
        add_to_counts(&mut period, result);
        let (failed, total) =
            period.get(&id).copied().filter(|counts| counts.0 >= MIN_QUARANTINE_FAILURES)?;
        let is_unlikely =
            |other: &ClusterId| {
                let counts = overall[&id];
                let other_counts = overall[other];
                let remaining_counts =
                    (other_counts.0 + counts.0 - failed, other_counts.1 + counts.1 - total);
                let chance = probability_bound(failed, total, period[other])
                    .max(probability_bound(failed, total, remaining_counts));
                chance * SIGNIFICANCE_FACTOR_PER_PASS.powf((total - failed).into())
                    < SIGNIFICANCE_LEVEL
            };
        period.keys().filter(|other| **other != id).any(is_unlikely).then(|| {
            let specs = if failed == total { "in a row".to_owned() } else { format!("of {total}") };
            format!("{failed} specs {specs} failed there while other clusters passed theirs")
        })
    })
}

/// The Chernoff bound on the probability of `failed` failures in `total` results, given a baseline of
/// `(failures, results)`. One pass and one failure are added to the baseline, so that a small sample cannot yield an
/// extreme rate.
fn probability_bound(failed: u32, total: u32, baseline_counts: (u32, u32)) -> f64 {
    let rate = f64::from(failed) / f64::from(total);
    let baseline = f64::from(baseline_counts.0 + 1) / f64::from(baseline_counts.1 + 2);
    if rate <= baseline {
        return 1.0;
    }
    (baseline / rate).powf(failed.into())
        * ((1.0 - baseline) / (1.0 - rate)).powf((total - failed).into())
}

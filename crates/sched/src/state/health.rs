//! The health of a target's clusters, from outcomes and probes alone. It only ranks clusters (`policy::availability`).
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
    LOST_GROUPS, MAX_CHANCE, MAX_HOLD, MIN_FAILURES, PASS_CREDIT, RECENT_RESULTS, SUSPECT_STREAK,
};

/// What became of an attempt. Skips and known failures are no outcomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Passed,
    Failed,
    Lost,
}

/// The state of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Standing {
    #[default]
    Healthy,
    /// A sick cluster asks for work fastest. So it gets one group at a time, the next one not before this moment.
    Suspect(Moment),
    /// It only gets what no other cluster can run, for this reason.
    Quarantined(String),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Health {
    clusters: BTreeMap<ClusterId, Evidence>,
    /// The last results of all clusters, newest first, and whether each is a failure.
    recent: VecDeque<(ClusterId, bool)>,
}

#[derive(Clone, Debug, Default)]
struct Evidence {
    /// Failures and losses since the last pass.
    streak: u32,
    /// The end of the wait for a result of another cluster.
    next_trial: Moment,
    /// The groups lost since the last result, and whether one of them has passed elsewhere.
    lost: BTreeSet<GroupId>,
    is_to_blame: bool,
    /// The result of the last conclusive probe.
    probe: Option<Result<(), String>>,
    quarantine: Option<String>,
}

impl Health {
    pub(crate) fn note_probe(&mut self, cluster: ClusterId, result: Result<(), String>) {
        self.clusters.entry(cluster).or_default().probe = Some(result);
    }

    /// Returns whether that may change the state of a cluster.
    pub(crate) fn note(&mut self, id: ClusterId, group: GroupId, is: Outcome, now: Moment) -> bool {
        let is_alert = |health: &Self| {
            health
                .clusters
                .values()
                .any(|of| of.streak >= SUSPECT_STREAK && of.quarantine.is_none())
        };
        let mut has_changed = is_alert(self);
        for other in self.clusters.values_mut() {
            other.next_trial = other.next_trial.min(now);
            other.is_to_blame |= is == Outcome::Passed && other.lost.contains(&group);
        }
        let own = self.clusters.entry(id).or_default();
        own.streak = if is == Outcome::Passed { 0 } else { own.streak + 1 };
        own.next_trial = now + MAX_HOLD;
        if is == Outcome::Lost {
            own.lost.insert(group);
        } else {
            (own.lost, own.is_to_blame) = (BTreeSet::new(), false);
            self.recent.push_front((id, is == Outcome::Failed));
            self.recent.truncate(RECENT_RESULTS);
        }
        for (id, of) in self.clusters.iter_mut().filter(|(_, of)| of.quarantine.is_none()) {
            let losses = (of.is_to_blame && of.lost.len() >= LOST_GROUPS).then(|| {
                format!("it lost {} specs in a row, and they can pass elsewhere", of.lost.len())
            });
            of.quarantine = losses.or_else(|| unlikely_failures(&self.recent, *id));
            has_changed |= of.quarantine.is_some();
        }
        has_changed || is_alert(self)
    }

    pub(crate) fn standing(&self, id: ClusterId) -> Standing {
        let Some(own) = self.clusters.get(&id) else { return Standing::Healthy };
        let works_elsewhere = || self.clusters.values().any(|other| other.probe == Some(Ok(())));
        match (&own.probe, &own.quarantine) {
            (Some(Err(fault)), _) if works_elsewhere() => {
                Standing::Quarantined(format!("its probe failed: {fault}"))
            }
            (_, Some(reason)) => Standing::Quarantined(reason.clone()),
            _ if own.streak >= SUSPECT_STREAK => Standing::Suspect(own.next_trial),
            _ => Standing::Healthy,
        }
    }
}

/// How many results are failures, of how many.
type Counts = BTreeMap<ClusterId, (u32, u32)>;

fn count(counts: &mut Counts, &(cluster, has_failed): &(ClusterId, bool)) {
    let (failed, all) = counts.entry(cluster).or_default();
    (*failed, *all) = (*failed + u32::from(has_failed), *all + 1);
}

/// The failures of a cluster in the shortest recent period in which they cannot be chance: neither at the rate of
/// another cluster in that period, nor at the rate of all other results of the two.
fn unlikely_failures(recent: &VecDeque<(ClusterId, bool)>, id: ClusterId) -> Option<String> {
    if recent.iter().filter(|result| **result == (id, true)).count() < MIN_FAILURES as usize {
        return None;
    }
    let (mut period, mut general) = (Counts::new(), Counts::new());
    recent.iter().for_each(|result| count(&mut general, result));
    recent.iter().find_map(|result| {
        count(&mut period, result);
        let (failed, all) = period.get(&id).copied().filter(|own| own.0 >= MIN_FAILURES)?;
        let is_unlikely = |other: &ClusterId| {
            let (own, there) = (general[&id], general[other]);
            let rest = (there.0 + own.0 - failed, there.1 + own.1 - all);
            let chance = chance(failed, all, period[other]).max(chance(failed, all, rest));
            chance * PASS_CREDIT.powf((all - failed).into()) < MAX_CHANCE
        };
        period.keys().filter(|other| **other != id).any(is_unlikely).then(|| {
            let specs = if failed == all { "in a row".to_owned() } else { format!("of {all}") };
            format!("{failed} specs {specs} failed there while other clusters passed theirs")
        })
    })
}

/// An upper bound (Chernoff's) for the chance of so many failures at the rate of another cluster. That gets one more
/// pass and one more failure, so that few results prove nothing.
fn chance(failed: u32, all: u32, other: (u32, u32)) -> f64 {
    let (rate, usual) =
        (f64::from(failed) / f64::from(all), f64::from(other.0 + 1) / f64::from(other.1 + 2));
    if rate <= usual {
        return 1.0;
    }
    (usual / rate).powf(failed.into()) * ((1.0 - usual) / (1.0 - rate)).powf((all - failed).into())
}

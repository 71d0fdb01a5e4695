//! The table of a target with several clusters: what each can be asked for. Every full pass computes it again.
//!
//! Health only ranks clusters. A group goes to the best of those that can take it now: one that is not quarantined,
//! and then one that has not lost it. So the worst cluster still gets what no other can run.

use std::collections::BTreeMap;

use multibeam_model::{ClusterId, Moment, TargetId};

use super::{Refusal, refuse_if};
use crate::state::group::Group;
use crate::state::health::Standing;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::target::{Sampled, Target};
use crate::tuning::PREPARE_LIMIT;

/// A target with one cluster has no rows, and nothing is refused there.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Table(BTreeMap<ClusterId, Row>);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Row {
    reach: Reach,
    standing: Standing,
    /// Since when it has had no prepared worker, and until when one is waited for.
    absence: Option<(Moment, Moment)>,
    /// Set while it is suspect and a healthy cluster can give results: when it gets its next group.
    throttle: Option<Moment>,
    /// Whether some group of the pool is not for it.
    is_restricted: bool,
}

/// When a cluster can run groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Reach {
    /// It has a worker that is prepared or is preparing.
    Now,
    /// Its API server, its worker, or its before-suite is waited for. Only offers wait with it.
    #[default]
    Later,
    Never,
}

impl Table {
    pub(crate) fn new(clusters: &[ClusterId]) -> Self {
        Self(clusters.iter().map(|id| (*id, Row::default())).collect())
    }

    /// The clusters that offers wait for.
    pub(crate) fn reachable(&self) -> impl Iterator<Item = ClusterId> {
        self.0.iter().filter(|(_, row)| row.reach != Reach::Never).map(|(id, _)| *id)
    }

    pub(crate) fn standing(&self, id: ClusterId) -> &Standing {
        self.0.get(&id).map_or(&Standing::Healthy, |row| &row.standing)
    }

    /// Whether a cluster is quarantined, and another one can do its work.
    pub(crate) fn is_set_aside(&self, id: ClusterId) -> bool {
        self.is_quarantined(id) && self.present().any(|other| !self.is_quarantined(other))
    }

    /// Whether the others can leave any group of the pool to a cluster.
    pub(crate) fn takes_any(&self, id: ClusterId) -> bool {
        self.0.get(&id).is_none_or(|row| !row.is_restricted && row.throttle.is_none())
    }

    pub(super) fn throttle(&self, id: ClusterId) -> Option<Moment> {
        self.0.get(&id)?.throttle
    }

    /// The moments at which a row may change by time alone.
    pub(crate) fn due(&self) -> impl Iterator<Item = Moment> {
        self.0
            .values()
            .flat_map(|row| [row.throttle, row.absence.map(|(_, until)| until)])
            .flatten()
    }

    fn present(&self) -> impl Iterator<Item = ClusterId> {
        self.0.iter().filter(|(_, row)| row.reach == Reach::Now).map(|(id, _)| *id)
    }

    fn is_quarantined(&self, id: ClusterId) -> bool {
        matches!(self.standing(id), Standing::Quarantined(_))
    }
}

impl Target {
    /// Whether a cluster may run a parallel group.
    pub(crate) fn admits(&self, group: &Group, cluster: ClusterId) -> Result<(), Refusal> {
        refuse_if(group.offer.is_some() && !group.waits_for(cluster), Refusal::NotOffered)?;
        refuse_if(!self.prefers(group, cluster), Refusal::Outranked)
    }

    /// The batches of the pool that a cluster may run, each with a sample.
    pub(crate) fn pool_for(&self, cluster: ClusterId) -> impl Iterator<Item = Sampled<'_>> {
        self.batches(&self.pool).filter(move |(sample, _)| self.admits(sample, cluster).is_ok())
    }

    /// Whether no better cluster can run a group. Serial twins share their filter, so they avoid the same clusters.
    pub(crate) fn prefers(&self, group: &Group, cluster: ClusterId) -> bool {
        let twin = group.plan.twin.filter(|_| self.has_lost_twin);
        let twins = || self.batches(&self.serial).filter(|(of, _)| of.plan.twin == twin);
        let has_lost = |id| {
            group.lost_on.contains(&id)
                || twin.is_some() && twins().any(|(of, _)| of.lost_on.contains(&id))
        };
        let rank = |id: ClusterId| (self.table.is_quarantined(id), has_lost(id));
        let has_answered = |id| group.offer.as_ref().is_some_and(|offer| offer.asked.contains(&id));
        let own = rank(cluster);
        own == (false, false) || !self.table.present().any(|id| !has_answered(id) && rank(id) < own)
    }

    /// Whether a group that was skipped or lost waits for this cluster.
    pub(crate) fn has_offer_for(&self, cluster: ClusterId) -> bool {
        let mut all = self.batches(&self.pool).chain(self.batches(&self.serial));
        all.any(|(of, _)| of.was_tried() && of.waits_for(cluster) && self.prefers(of, cluster))
    }

    pub(crate) fn mark_restricted(&mut self) {
        for id in self.clusters.clone() {
            let is_restricted = self.table.is_set_aside(id)
                || self.samples().any(|sample| self.admits(sample, id).is_err());
            self.table.0.entry(id).and_modify(|row| row.is_restricted = is_restricted);
        }
    }
}

impl Run {
    /// The table of a target as things stand, with no cluster marked as restricted.
    pub(crate) fn table(&self, id: TargetId) -> Table {
        let clusters = self.targets[&id].clusters.iter();
        let mut table = Table(clusters.map(|cluster| (*cluster, self.row(id, *cluster))).collect());
        let can_compare = table.present().any(|other| {
            *table.standing(other) == Standing::Healthy
                && self.session_on(other).is_none_or(|session| session.target == id)
        });
        for row in table.0.values_mut().filter(|_| can_compare) {
            if let Standing::Suspect(next_trial) = row.standing {
                row.throttle = Some(next_trial);
            }
        }
        table
    }

    fn row(&self, id: TargetId, cluster: ClusterId) -> Row {
        let (target, now) = (&self.targets[&id], self.now);
        let Some(state) = self.clusters.get(&cluster) else {
            return Row { reach: Reach::Never, ..Row::default() };
        };
        let workers = || self.workers_on(cluster).map(|(_, worker)| worker);
        let is_prepared = workers().any(|worker| worker.prepared.contains(&id));
        let preparing = (!is_prepared).then(|| {
            let able = workers().filter(|worker| !worker.refused.contains(&id));
            able.map(|worker| worker.since + PREPARE_LIMIT).filter(|until| now < *until).max()
        });
        let absence = preparing.map(|preparing| {
            let before = target.table.0.get(&cluster).and_then(|row| row.absence);
            let since = before.map_or(now, |(since, _)| since);
            (since, preparing.unwrap_or(since + self.limits.no_worker.min(self.limits.patience())))
        });
        let is_stalled = self.session_on(cluster).is_some_and(|session| {
            session.target == id
                && session.has_stalled
                && session.starting_since().is_some()
                && !session.processes.values().any(Process::has_asked)
        });
        let is_gone = absence.is_some_and(|(_, until)| until <= now);
        let reach = if is_gone || state.given_up || self.is_excluded(id, cluster) {
            Reach::Never
        } else if preparing == Some(None) || is_stalled || !state.is_ready() {
            Reach::Later
        } else {
            Reach::Now
        };
        Row { reach, standing: target.health.standing(cluster), absence, ..Row::default() }
    }
}

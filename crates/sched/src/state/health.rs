//! What the results of a target say about its clusters and workers. `policy::health` draws the conclusions.
//!
//! All of it follows from the assignments, seals, and losses in their order, so a new coordinator replays them from
//! the ledger. Workers tell it again what their probes have found, and the timers begin again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::record::{AttemptState, RunRecord};
use multibeam_model::{AttemptId, ClusterId, GroupId, LossCause, Moment, TargetId, WorkerId};

use crate::tuning::SUSPECT_STREAK;

/// The health of the clusters and workers of one target.
#[derive(Clone, Debug, Default)]
pub(crate) struct Health {
    /// Whether anything is recorded. It is not for a target with one cluster.
    pub(crate) is_watched: bool,
    pub(crate) clusters: BTreeMap<ClusterId, ClusterHealth>,
    pub(crate) workers: BTreeMap<WorkerId, WorkerHealth>,
    /// The groups without a final result that were skipped or lost somewhere.
    pub(crate) groups: BTreeMap<GroupId, Tried>,
    /// The attempts that may still be sealed.
    attempts: BTreeMap<AttemptId, Assigned>,
    /// Sealed attempts with skips, until it is decided whether they count.
    pub(crate) undecided: BTreeMap<AttemptId, Skip>,
    /// Those that the ledger was asked to reopen.
    pub(crate) reopening: BTreeMap<AttemptId, Skip>,
    /// Those that it has reopened. News of their seals may still come.
    pub(crate) reopened: BTreeSet<AttemptId>,
    /// The longest time that a process took from its start to the end of its before-suite.
    pub(crate) start_up: Option<Duration>,
    /// The longest time that a process 1 took from its last group to its end.
    pub(crate) wind_down: Option<Duration>,
    /// The workers that cannot prepare the target.
    pub(crate) refused: BTreeSet<WorkerId>,
    /// The clusters that can be counted on, as of the last full pass.
    pub(crate) roster: Roster,
}

/// One cluster's part in a target.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterHealth {
    pub(crate) counts: Counts,
    pub(crate) streak: Option<Streak>,
    /// How many groups that it skipped have run on another cluster.
    pub(crate) wrong_skips: u32,
    /// Since when it has had no worker for the target, if it has none.
    pub(crate) absent_since: Option<Moment>,
    pub(crate) probe: Probe,
    pub(crate) set_aside: Option<Fault>,
    /// Whether it was set aside until just now.
    pub(crate) is_restored: bool,
}

/// What the last probe of a cluster has found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Probe {
    #[default]
    Unknown,
    Works,
    Broken(String),
}

/// Why a cluster is set aside.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Fails,
    /// Its probe has failed. That proves nothing about specs that others skip.
    Probe,
    Skips,
    Stalls,
}

/// Groups that ran to their end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    pub(crate) passed: u32,
    pub(crate) failed: u32,
}

/// The groups that have failed on a cluster since its last pass.
#[derive(Clone, Debug, Default)]
pub(crate) struct Streak {
    pub(crate) length: u32,
    /// How many of them were assigned after the first had failed. Groups that run together may fail together.
    pub(crate) fresh: u32,
    /// The counts of all clusters at the first one.
    pub(crate) before: BTreeMap<ClusterId, Counts>,
    /// When it reached [`SUSPECT_STREAK`].
    pub(crate) suspect_since: Option<Moment>,
    /// Whether another cluster has had a result since the last one.
    pub(crate) is_answered: bool,
}

/// A worker that has lost groups since its last result.
#[derive(Clone, Debug)]
pub(crate) struct WorkerHealth {
    pub(crate) cluster: ClusterId,
    pub(crate) lost: BTreeSet<GroupId>,
    /// Whether one of them has passed elsewhere.
    pub(crate) is_to_blame: bool,
    pub(crate) is_set_aside: bool,
}

/// Where a group was tried.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tried {
    /// Its reopened attempts, oldest first.
    pub(crate) skips: Vec<Skip>,
    pub(crate) lost_on: BTreeSet<ClusterId>,
}

/// An attempt in which nothing failed, and specs skipped themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Skip {
    pub(crate) attempt: AttemptId,
    pub(crate) cluster: ClusterId,
    /// How many specs; `None` if its reports were not seen, so that there may be none.
    pub(crate) specs: Option<u32>,
}

#[derive(Clone, Debug)]
struct Assigned {
    cluster: ClusterId,
    worker: WorkerId,
    /// See [`Skip::specs`].
    skips: Option<u32>,
    /// How many results its cluster had then.
    results: u32,
}

/// Which clusters can be counted on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Roster {
    /// Those that skipped groups wait for: they have a worker, or may get one soon.
    pub(crate) awaited: BTreeSet<ClusterId>,
    /// Those that have a worker, or have just lost their last one.
    pub(crate) usable: BTreeSet<ClusterId>,
    /// Those that may not take every group of the pool.
    pub(crate) restricted: BTreeSet<ClusterId>,
}

impl Counts {
    pub(crate) fn total(self) -> u32 {
        self.passed + self.failed
    }
}

impl Skip {
    /// How many specs may have skipped themselves.
    pub(crate) fn at_most(&self) -> u32 {
        self.specs.unwrap_or(u32::MAX)
    }
}

impl Health {
    /// The health of a target with these clusters, after what a ledger has recorded.
    pub(crate) fn watch(
        target: TargetId,
        clusters: &[ClusterId],
        past: Option<&RunRecord>,
        now: Moment,
    ) -> Self {
        let mut health = Self::default();
        if clusters.len() > 1 {
            health.is_watched = true;
            health.clusters = clusters.iter().map(|id| (*id, ClusterHealth::default())).collect();
            past.into_iter().for_each(|record| health.replay(target, record, now));
        }
        health
    }

    fn replay(&mut self, target: TargetId, record: &RunRecord, now: Moment) {
        let mut steps = Vec::new();
        for (id, attempt) in record.attempts().filter(|(id, _)| id.target == target) {
            let last_report = attempt.received.values().map(|report| report.payload.index).max();
            let end = last_report.unwrap_or_default().max(attempt.handed_out);
            steps.extend([(attempt.handed_out, false, id, attempt), (end, true, id, attempt)]);
        }
        steps.sort_by_key(|(index, is_end, id, _)| (*index, *is_end, *id));
        for (_, is_end, id, attempt) in steps {
            let Some(session) = record.sessions.get(&attempt.process.session) else { continue };
            match &attempt.state {
                _ if !is_end => self.assign(id, session.cluster, attempt.worker.clone()),
                AttemptState::Lost(cause) => self.lose(id, cause),
                state if *state == AttemptState::Sealed || attempt.is_reopened() => {
                    (0..attempt.own_skips()).for_each(|_| self.note_skip(id));
                    self.seal(id, attempt.has_failed(), now);
                    if attempt.is_reopened()
                        && let Some(skip) = self.undecided.remove(&id)
                    {
                        self.reopen(skip);
                    }
                }
                _ => self.lose_sight_of(id),
            }
        }
    }

    /// Whether a result is not final yet.
    pub(crate) fn is_deciding(&self) -> bool {
        !self.undecided.is_empty() || !self.reopening.is_empty()
    }

    pub(crate) fn assign(&mut self, attempt: AttemptId, cluster: ClusterId, worker: WorkerId) {
        if let Some(health) = self.clusters.get(&cluster) {
            let results = health.counts.total();
            self.attempts.insert(attempt, Assigned { cluster, worker, skips: Some(0), results });
        }
    }

    /// A selected spec of an attempt was reported as skipped.
    pub(crate) fn note_skip(&mut self, attempt: AttemptId) {
        if let Some(Assigned { skips: Some(skips), .. }) = self.attempts.get_mut(&attempt) {
            *skips += 1;
        }
    }

    /// Reports of an attempt may reach the ledger without news of them.
    pub(crate) fn lose_sight_of(&mut self, attempt: AttemptId) {
        if let Some(assigned) = self.attempts.get_mut(&attempt) {
            assigned.skips = None;
        }
    }

    /// An attempt never ran.
    pub(crate) fn forget(&mut self, attempt: AttemptId) {
        self.attempts.remove(&attempt);
    }

    pub(crate) fn lose(&mut self, attempt: AttemptId, cause: &LossCause) {
        self.lose_sight_of(attempt);
        // A worker or a cluster that is gone gets no work anyway.
        let is_here = matches!(cause, LossCause::ProcessDied { .. } | LossCause::Hung { .. });
        if let Some(Assigned { cluster, worker, .. }) =
            self.attempts.get(&attempt).filter(|_| is_here)
        {
            self.groups.entry(attempt.group).or_default().lost_on.insert(*cluster);
            let new = || WorkerHealth {
                cluster: *cluster,
                lost: BTreeSet::new(),
                is_to_blame: false,
                is_set_aside: false,
            };
            self.workers.entry(worker.clone()).or_insert_with(new).lost.insert(attempt.group);
        }
    }

    /// Counts a result. Returns the earlier skips of its group that it has shown to be a matter of their clusters.
    pub(crate) fn seal(&mut self, attempt: AttemptId, failed: bool, now: Moment) -> Vec<Skip> {
        let Some(Assigned { cluster, worker, skips, results }) = self.attempts.remove(&attempt)
        else {
            return Vec::new();
        };
        if self.workers.get(&worker).is_some_and(|health| !health.is_set_aside) {
            self.workers.remove(&worker);
        }
        let result = Skip { attempt, cluster, specs: if failed { Some(0) } else { skips } };
        if result.specs != Some(0) {
            self.undecided.insert(attempt, result);
            return Vec::new();
        }
        self.count(cluster, failed, results, now);
        if !failed {
            for health in self.workers.values_mut() {
                health.is_to_blame |= health.lost.contains(&attempt.group);
            }
        }
        self.conclude(result)
    }

    fn count(&mut self, id: ClusterId, failed: bool, results_when_assigned: u32, now: Moment) {
        let before = self.clusters.iter().map(|(id, health)| (*id, health.counts)).collect();
        for streak in self.clusters.values_mut().filter_map(|health| health.streak.as_mut()) {
            streak.is_answered = true;
        }
        let Some(health) = self.clusters.get_mut(&id) else { return };
        health.is_restored |= health.set_aside.take_if(|fault| *fault == Fault::Skips).is_some();
        if !failed {
            health.counts.passed += 1;
            health.streak = None;
            return;
        }
        let streak = health.streak.get_or_insert_with(|| Streak { before, ..Streak::default() });
        streak.fresh += u32::from(results_when_assigned > health.counts.total() - streak.length);
        streak.length += 1;
        streak.is_answered = false;
        if streak.length == SUSPECT_STREAK {
            streak.suspect_since = Some(now);
        }
        health.counts.failed += 1;
    }

    /// A result is final. Returns the skips on other clusters that went further.
    pub(crate) fn conclude(&mut self, result: Skip) -> Vec<Skip> {
        let mut skips = self.groups.remove(&result.attempt.group).unwrap_or_default().skips;
        skips.retain(|skip| {
            skip.cluster != result.cluster && skip.specs.unwrap_or(1) > result.at_most()
        });
        for skip in &skips {
            if let Some(health) = self.clusters.get_mut(&skip.cluster) {
                health.wrong_skips += 1;
            }
        }
        skips
    }

    /// The ledger has withdrawn a result.
    pub(crate) fn reopen(&mut self, skip: Skip) {
        self.reopened.insert(skip.attempt);
        self.groups.entry(skip.attempt.group).or_default().skips.push(skip);
    }

    /// Keeps what is set aside, and draws no further conclusions.
    pub(crate) fn freeze(&mut self) {
        self.is_watched = false;
        self.groups.clear();
        self.undecided.clear();
        self.reopening.clear();
        self.attempts.clear();
    }
}

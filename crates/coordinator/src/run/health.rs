//! Acts on what the scheduler finds out about the health of clusters, and shows it.
//!
//! A skip may be withdrawn, so watchers see it only when it counts.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::event::What;
use multibeam_model::{AttemptId, ClusterId, Moment, TargetId, WorkerId};
use multibeam_sched::{Input, Notice};

use super::ActiveRun;
use crate::effects::{Effect, Reopened};

/// How many different reasons for skips are shown in warnings.
const MAX_REASONS: usize = 10;

/// The skips that may not count, and those that did not.
#[derive(Debug, Default)]
pub(super) struct Skips {
    /// The events that are held back.
    held: BTreeMap<AttemptId, Vec<What>>,
    /// The attempts that the ledger was asked to reopen.
    reopening: BTreeSet<AttemptId>,
    /// Why each reopened attempt skipped its first spec.
    reasons: BTreeMap<AttemptId, String>,
    /// The reasons that were shown, with their targets and clusters.
    shown: BTreeSet<(TargetId, ClusterId, String)>,
}

impl Skips {
    pub(super) fn hold(&mut self, attempt: AttemptId, done: What) {
        self.held.entry(attempt).or_default().push(done);
    }
}

impl ActiveRun {
    /// Shows that an attempt counts, unless the ledger is asked to reopen it.
    pub(super) fn show_seal(&mut self, attempt: AttemptId) {
        if self.skips.reopening.contains(&attempt) || self.skips.reasons.contains_key(&attempt) {
            return;
        }
        for what in self.skips.held.remove(&attempt).unwrap_or_default() {
            self.show(what);
        }
        self.show(What::AttemptSealed { attempt });
        self.measurements.sealed(attempt);
    }

    /// Forgets the skips of an attempt that was lost, or whose reports are shown from the ledger.
    pub(super) fn drop_skips(&mut self, attempt: AttemptId) {
        self.skips.held.remove(&attempt);
    }

    pub(super) fn act_on_notices(&mut self) {
        for notice in self.scheduler.take_notices() {
            match notice {
                Notice::Reopen { attempt } => {
                    self.skips.reopening.insert(attempt);
                    self.effect(Effect { reopens: vec![attempt], ..Effect::default() });
                }
                Notice::RanElsewhere { attempt, cluster } => self.warn_of_skip(attempt, cluster),
                Notice::NotOffered { target, cluster } => self.warn_once(format!(
                    "specs of target {} skipped themselves, and could not be tried on cluster {}",
                    self.target_name(target),
                    self.cluster_name(cluster)
                )),
                Notice::Restored { target, cluster } => self.restore_cluster(target, cluster),
                Notice::SetAside { target, cluster, worker, reason } => {
                    self.set_aside(target, cluster, worker, &reason);
                }
            }
        }
    }

    /// Takes the ledger's answers to the requests to reopen attempts.
    pub(crate) fn reopened(&mut self, answers: Vec<(AttemptId, Reopened)>, now: Moment) {
        if answers.is_empty() {
            return;
        }
        for (attempt, answer) in answers {
            self.skips.reopening.remove(&attempt);
            if answer == Reopened::Yes {
                let held = self.skips.held.remove(&attempt).into_iter().flatten().next();
                let reason = match held {
                    Some(What::SpecDone { message, .. }) => {
                        message.lines().next().unwrap_or_default().to_owned()
                    }
                    _ => String::new(),
                };
                self.skips.reasons.insert(attempt, reason);
                self.measurements.lost(attempt);
            } else {
                self.show_seal(attempt);
            }
            if answer == Reopened::NotSupported {
                self.warn_once("specs that skip themselves are not tried on other clusters (hint: upgrade all aggregators)".to_owned());
            }
            self.scheduler.reopened(attempt, answer == Reopened::Yes);
        }
        self.schedule(Input::Tick, now);
    }

    fn warn_of_skip(&mut self, attempt: AttemptId, cluster: ClusterId) {
        let reason = self.skips.reasons.get(&attempt).cloned().unwrap_or_default();
        let because = if reason.is_empty() { String::new() } else { format!(": {reason}") };
        let shown = &mut self.skips.shown;
        if shown.len() < MAX_REASONS && shown.insert((attempt.target, cluster, reason)) {
            self.warn_once(format!(
                "the clusters of target {} are not interchangeable: {} skipped \"{}\", which another one ran{because}",
                self.target_name(attempt.target),
                self.cluster_name(cluster),
                self.first_spec(attempt)
            ));
        }
    }

    /// Shows and records that a cluster gets work again.
    fn restore_cluster(&mut self, target: TargetId, cluster: ClusterId) {
        let here = self.workers.iter().filter(|(_, of)| **of == cluster);
        let mut workers = Vec::from_iter(here.map(|(worker, _)| worker.clone()));
        let Some(state) = self.target_mut(target) else { return };
        state.set_aside.remove(&(cluster, None));
        workers.retain(|worker| !state.mismatched.contains(worker));
        for worker in workers {
            self.no_longer_refused(target, &worker);
        }
        let (target, cluster) = (self.target_name(target), self.cluster_name(cluster));
        self.warn_once(format!("for target {target}, cluster {cluster} is no longer set aside"));
    }

    /// Shows and records that the workers of a cluster, or one of them, get no more work.
    fn set_aside(
        &mut self,
        target: TargetId,
        cluster: ClusterId,
        worker: Option<WorkerId>,
        reason: &str,
    ) {
        let mut who = format!("cluster {}", self.cluster_name(cluster));
        if let Some(state) = self.target_mut(target) {
            state.set_aside.insert((cluster, worker.clone()));
        }
        let mut workers: Vec<WorkerId> = Vec::from_iter(worker);
        if let Some(worker) = workers.first() {
            who = format!("worker {worker} of {who}");
        } else {
            let here = self.workers.iter().filter(|(_, of)| **of == cluster);
            workers.extend(here.map(|(worker, _)| worker.clone()));
        }
        let reason = format!("set aside: {reason}");
        self.warn_once(format!("for target {}, {who} is {reason}", self.target_name(target)));
        for worker in workers {
            self.note_refusal(target, &worker, cluster, reason.clone());
        }
    }
}

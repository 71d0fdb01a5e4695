//! Ends targets whose work is done, or that have no usable cluster or worker. A session is one Ginkgo run on one
//! cluster.

use multibeam_model::{ClusterId, NotRunCause, TargetId};

use crate::messages::Output;
use crate::state::cluster::{Cluster, Worker};
use crate::state::run::Run;
use crate::state::target::{Exclusion, HaltMode, Target};
use crate::tuning::PREPARE_TIMEOUT;

impl Run {
    /// Ends the targets that are done or stopped and have no session any more.
    pub(super) fn end_targets(&mut self) {
        let awaiting_teardown =
            self.targets.keys().copied().filter(|id| self.awaits_teardown_session(*id));
        let busy_targets: Vec<_> =
            self.sessions.values().map(|session| session.target).chain(awaiting_teardown).collect();
        for (&id, target) in &mut self.targets {
            let is_over = target.halt_mode().is_some() || target.is_finished();
            if target.ended.is_none()
                && is_over
                && !busy_targets.contains(&id)
                && !self.unconfirmed_attempts.contains_target(id)
            {
                let (verdict, cause) = target.final_verdict(self.certified);
                target.ended = Some(verdict);
                self.outputs.push(Output::TargetEnded { target: id, verdict, cause });
            }
        }
    }

    /// Whether a cluster should get a session that only runs the suite's teardown. It should if the suite did not
    /// complete there, or if the suite still has to complete somewhere and the affected clusters are unavailable.
    pub(super) fn needs_teardown_session(&self, id: TargetId, cluster: ClusterId) -> bool {
        self.target(id).filter(|target| target.may_need_teardown_session()).is_some_and(|target| {
            let needs_any_cluster = || {
                target.is_active()
                    && !target.is_finished()
                    && !self.awaits_teardown_session(id)
                    && self.sessions_of(id).next().is_none()
            };
            self.can_use_cluster(id, cluster)
                && (target.unfinished_suites.clusters.contains(&cluster) || needs_any_cluster())
        })
    }

    /// Whether the target should wait for a teardown session: a cluster on which the suite did not complete has a
    /// worker that is ready, or is still preparing.
    fn awaits_teardown_session(&self, id: TargetId) -> bool {
        self.target(id).filter(|target| target.may_need_teardown_session()).is_some_and(|target| {
            self.workers.values().any(|worker| {
                target.unfinished_suites.clusters.contains(&worker.cluster)
                    && self.can_use_cluster(id, worker.cluster)
                    && (worker.prepared_targets.contains(&id)
                        || self.now < worker.joined_at + PREPARE_TIMEOUT)
            })
        })
    }

    /// Stops targets that cannot run: at once if all their clusters are permanently unusable, or after a timeout if
    /// they only lack a worker.
    pub(super) fn give_up_targets(&mut self) {
        for id in self.targets.keys().copied().collect::<Vec<_>>() {
            let target = &self.targets[&id];
            if !target.is_active() || target.is_finished() {
                continue;
            }
            let cause = self.no_cluster_cause(target);
            let is_disrupted = || target.clusters.iter().any(|cluster| self.is_disrupted(*cluster));
            let has_worker = cause.is_none() && (self.has_worker(id, target) || is_disrupted());
            let now = self.now;
            let limit = self.limits.no_worker;
            let target = self.target_mut(id);
            if let Some(cause) = cause {
                // `Drain` only stops new assignments. Running processes are stopped separately, in a way that depends
                // on why their cluster is unusable.
                target.stop(HaltMode::Drain, cause);
            } else if has_worker {
                target.no_worker_since = None;
            } else if *target.no_worker_since.get_or_insert(now) + limit <= now {
                let secs = limit.as_secs();
                let text = format!("no worker could run {} for {secs} s", target.name);
                target.stop(HaltMode::Interrupt, NotRunCause::NoCluster(text));
            }
        }
    }

    /// Why none of a target's clusters can run it any more. `None` if at least one still can.
    fn no_cluster_cause(&self, target: &Target) -> Option<NotRunCause> {
        let mut skip_reasons = Vec::new();
        let mut before_suite_reasons = Vec::new();
        let mut other_reasons = Vec::new();
        for id in &target.clusters {
            let cluster = self.clusters.get(id)?;
            let describe = |reason: &str| format!("{}: {reason}", cluster.name);
            match target.excluded_clusters.get(id) {
                Some(Exclusion::BeforeSuite(reason)) => before_suite_reasons.push(describe(reason)),
                Some(Exclusion::Skipped(reason)) => skip_reasons.push(describe(reason)),
                Some(Exclusion::Refused(reason)) => other_reasons.push(describe(reason)),
                None if cluster.given_up => {
                    other_reasons.push(describe(match cluster.unready_reason.as_str() {
                        "" => "its API server was unavailable",
                        reason => reason,
                    }))
                }
                None => return None,
            }
        }
        if other_reasons.is_empty() && before_suite_reasons.is_empty() && !skip_reasons.is_empty() {
            let certified =
                if self.certified { ", and a certified run has to run its specs" } else { "" };
            let text = format!("the suite skipped itself{certified}: {}", skip_reasons.join("; "));
            return Some(NotRunCause::Refused(text));
        }
        before_suite_reasons.extend(skip_reasons);
        if other_reasons.is_empty() && !before_suite_reasons.is_empty() {
            return Some(NotRunCause::BeforeSuiteFailed(before_suite_reasons.join("; ")));
        }
        other_reasons.extend(before_suite_reasons);
        Some(NotRunCause::NoCluster(other_reasons.join("; ")))
    }

    /// Whether a usable cluster of a target has a worker that can run it, or may soon be able to.
    fn has_worker(&self, id: TargetId, target: &Target) -> bool {
        let can_run = |worker: &Worker| {
            if target.prepared {
                worker.prepared_targets.contains(&id)
            } else {
                self.now < worker.joined_at + PREPARE_TIMEOUT
            }
        };
        self.workers.values().any(|worker| {
            target.clusters.contains(&worker.cluster)
                && !self.is_cluster_excluded(id, worker.cluster)
                && self.clusters.get(&worker.cluster).is_some_and(Cluster::is_usable)
                && can_run(worker)
        })
    }
}

//! Invariants that the simulation checks while specs run, and at the end of a run.

use multibeam_model::outcome::Verdict;
use multibeam_model::{AttemptId, ClusterId, NotRunCause, ProcessId, SessionId, TargetId};

use super::ledger::State;
use super::world::World;

impl World {
    /// Records the start of an attempt, and checks that it overlaps with nothing that it must not.
    pub(crate) fn check_attempt_start(&mut self, process: ProcessId, attempt: AttemptId) {
        self.started.insert(attempt);
        let losses = self.ledger.losses(attempt.target, attempt.group);
        let allowed = self.scenario.config.limits.attempts as usize;
        let is_offer = self.ledger.is_offer(attempt.target, attempt.group);
        assert!(
            losses < allowed || self.ledger.resumed || is_offer,
            "{attempt} begins after {losses} losses"
        );
        let plan = self.scenario.groups[&attempt.target][&attempt.group].plan.clone();
        let sim_process = &self.processes[&process];
        let cluster = self.sessions[&process.session].1;
        let worker = sim_process.worker.clone();
        let conflicts = self.ledger.conflicting_attempts(attempt, process);
        let is_sealed = conflicts.iter().any(|state| matches!(state, State::Sealed { .. }));
        assert!(!is_sealed, "{attempt} begins after its seal");
        assert!(!(plan.avoid_first && process.number.is_first()), "{attempt} on process 1");
        for (dead, lost_attempt) in &self.leftovers {
            let same = (lost_attempt.target, lost_attempt.group) == (attempt.target, attempt.group);
            let is_same_group_and_cluster = same && self.sessions[&dead.session].1 == cluster;
            assert!(
                !is_same_group_and_cluster,
                "{attempt} begins among what {dead} has left there of {lost_attempt}"
            );
        }
        let must_run_alone = self.is_last_attempt(attempt);
        for (other, other_attempt) in self.running.clone() {
            if other == process || self.sessions[&other.session].1 != cluster {
                continue;
            }
            let serial = self.scenario.groups[&other_attempt.target][&other_attempt.group]
                .plan
                .needs_exclusive_cluster();
            let is_listed =
                |attempt: AttemptId| self.overlapping.get(&attempt.target) == Some(&attempt.group);
            let may_overlap = attempt.target == other_attempt.target
                && (is_listed(attempt) && !serial
                    || is_listed(other_attempt) && !plan.needs_exclusive_cluster());
            if may_overlap {
                self.cover("overlapped");
            } else {
                assert!(
                    !plan.needs_exclusive_cluster(),
                    "serial {attempt} begins while {other_attempt} runs"
                );
                assert!(!serial, "{attempt} begins while serial {other_attempt} runs");
            }
            let same = self.processes[&other].worker == worker;
            assert!(
                !(same && must_run_alone),
                "last {attempt} begins while {other_attempt} runs there"
            );
            let other_must_run_alone = self.is_last_attempt(other_attempt);
            assert!(
                !(same && other_must_run_alone),
                "{attempt} begins while last {other_attempt} runs there"
            );
        }
        if must_run_alone {
            self.cover("ran alone");
        }
        if plan.serial {
            self.cover("serial");
        }
        self.running.insert(process, attempt);
        self.check_concurrency(cluster);
        let busy = self.running.keys().filter(|p| self.processes[p].worker == worker).count();
        assert!(busy <= self.workers[&worker].slots as usize, "more specs than slots");
    }

    /// No more specs run on a cluster at once than the run file allows.
    fn check_concurrency(&mut self, cluster: ClusterId) {
        let concurrency = self.scenario.config.limits.concurrency.clone();
        let on_cluster =
            self.running.iter().filter(|(p, _)| self.sessions[&p.session].1 == cluster);
        let plans: Vec<_> =
            on_cluster.map(|(_, a)| &self.scenario.groups[&a.target][&a.group].plan).collect();
        let limit = concurrency.per_cluster.unwrap_or(u32::MAX) as usize;
        assert!(plans.len() <= limit, "{} specs on a cluster", plans.len());
        let mut full = false;
        for (n, rule) in (0..).zip(&concurrency.by_tag) {
            let tagged = plans.iter().filter(|plan| plan.tag_limits.contains(&n)).count();
            assert!(tagged <= rule.at_once as usize, "{tagged} specs of rule {n} on a cluster");
            full |= tagged == rule.at_once as usize && plans.len() > tagged;
        }
        if full {
            self.cover("others beside a full tag limit");
        }
    }

    fn is_last_attempt(&self, attempt: AttemptId) -> bool {
        let losses = self.ledger.losses(attempt.target, attempt.group);
        // Another attempt of an offer may be lost after this one was assigned.
        losses + 1 >= self.scenario.config.limits.attempts as usize
            && !self.ledger.is_offer(attempt.target, attempt.group)
    }

    pub(crate) fn ended_spec(&mut self, process: ProcessId) {
        self.running.remove(&process);
    }

    /// Records that a dead process's spec has left resources in the cluster, until a clean-up.
    pub(crate) fn leave_behind(&mut self, process: ProcessId) {
        let attempt = self.running.remove(&process);
        if let Some(attempt) = attempt.filter(|_| self.scenario.config.limits.cleanup) {
            self.leftovers.insert(process, attempt);
        }
    }

    pub(crate) fn target_and_cluster(&self, session: SessionId) -> (TargetId, ClusterId) {
        self.sessions[&session]
    }

    pub(crate) fn check_end(&mut self) {
        assert!(self.ledger.open.is_empty(), "sessions stay open");
        assert_eq!(self.ended.len(), self.scenario.config.targets.len());
        let mut worst = Verdict::Passed;
        for (&target, (verdict, cause)) in &self.ended {
            worst = worst.max(*verdict);
            let mut unfinished = 0;
            let mut failed = false;
            let mut given_up = false;
            for &group in self.scenario.groups[&target].keys() {
                let sealed = self.ledger.is_sealed(target, group);
                failed |= sealed == Some(true);
                let is_given_up =
                    self.ledger.given_up.contains_key(&(target, group)) && sealed.is_none();
                given_up |= is_given_up;
                unfinished += u32::from(sealed.is_none() && !is_given_up);
            }
            if unfinished > 0 {
                assert!(
                    cause.is_some(),
                    "target {target} left {unfinished} groups without a cause"
                );
                assert!(*verdict >= Verdict::Incomplete);
            } else if given_up || failed {
                assert!(*verdict >= Verdict::Failed);
            }
            if *verdict == Verdict::Passed {
                assert!(unfinished == 0 && !failed && !given_up, "passed, but not all did");
            }
        }
        assert_eq!(self.verdict, Some(worst));
        let causes: Vec<_> = self.ended.values().filter_map(|(_, cause)| cause.clone()).collect();
        for cause in causes {
            self.cover(match cause {
                NotRunCause::FailFast => "cause: fail-fast",
                NotRunCause::Aborted => "cause: aborted",
                NotRunCause::BeforeSuiteFailed(_) => "cause: before-suite",
                NotRunCause::NoCluster(_) => "cause: no cluster",
                NotRunCause::Refused(_) => "cause: refused",
                NotRunCause::Cancelled => "cause: cancelled",
            });
        }
        if worst == Verdict::Passed {
            self.cover("passed");
        }
    }
}

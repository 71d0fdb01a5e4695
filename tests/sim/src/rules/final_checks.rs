//! Checks at the end: the report has every selected spec once, and includes everything that was sealed.

use std::collections::BTreeMap;

use multibeam_ledger::merge::{MergedEntry, PlannedGroup, merge_target_reports};
use multibeam_model::command::{Change, Command};
use multibeam_model::outcome::Verdict;
use multibeam_model::record::{AttemptState, RunRecord};
use multibeam_model::{NotRunCause, SpecIndex, SpecState, TargetId};

use super::run_id;
use crate::world::World;

impl World {
    pub(crate) fn check_end(&mut self) {
        let Some(record) = self.rules.state.run(&run_id()) else {
            return self.rules.record_violation("the run is not in the ledger".to_owned());
        };
        for n in 0..self.nodes.len() {
            self.check_node(n);
        }
        for attempt in self.rules.acknowledged.clone() {
            if !self.rules.sealed.contains_key(&attempt) {
                self.rules.record_violation(format!(
                    "{attempt} was acknowledged as sealed, but is not sealed"
                ));
            }
        }
        for attempt in self.rules.sealed.keys().copied().collect::<Vec<_>>() {
            self.rules.check_still_sealed(attempt);
        }
        for (attempt, _) in record.live_attempts() {
            self.rules.record_violation(format!("{attempt} is live after the end"));
        }
        for (session, state) in &record.sessions {
            if state.closed.is_none() {
                self.rules.record_violation(format!("session {session} is open after the end"));
            }
        }
        for target in self.setting.groups.keys().copied().collect::<Vec<_>>() {
            self.check_target(&record, target);
            self.check_published_status(&record, target);
        }
    }

    /// Checks that a node has applied the whole run, and has its payloads.
    fn check_node(&mut self, n: usize) {
        let expected = self.over_since.map_or(0, |(_, expected)| expected);
        let Some(node) = &self.nodes[n].node else {
            return self
                .rules
                .record_violation(format!("node {} is not running at the end", n + 1));
        };
        let applied = node.ledger().applied_index();
        if applied < expected {
            let violation = format!(
                "node {} has only applied {applied} of {expected} entries long after all faults were repaired",
                n + 1
            );
            return self.rules.record_violation(violation);
        }
        if node.ledger().run(&run_id()) != self.rules.state.run(&run_id()) {
            self.rules
                .record_violation(format!("node {} has a different record of the run", n + 1));
        }
        self.check_payloads(n);
    }

    fn check_target(&mut self, record: &RunRecord, target: TargetId) {
        let planned = self.setting.planned(target);
        let merged = merge_target_reports(record, target, &planned);
        let mut counted: BTreeMap<SpecIndex, u32> = BTreeMap::new();
        for item in &merged.items {
            match item {
                // Suites never skip themselves here. If one did, its specs would be missing.
                MergedEntry::SuiteNode { .. }
                | MergedEntry::FailedProcess { .. }
                | MergedEntry::Skipped { .. } => {}
                MergedEntry::Spec { spec, attempt, payload, .. } => {
                    *counted.entry(*spec).or_default() += 1;
                    self.check_report(*attempt, *spec, payload.index);
                }
                MergedEntry::Interrupted { spec, .. } => *counted.entry(*spec).or_default() += 1,
                MergedEntry::NotRun { spec, .. } => *counted.entry(*spec).or_default() += 1,
            }
        }
        for spec in planned.iter().flat_map(|group| &group.selected) {
            let count = counted.remove(spec).unwrap_or(0);
            if count != 1 {
                self.rules.record_violation(format!(
                    "spec {spec} of target {target} is in the report {count} times"
                ));
            }
        }
        if let Some(spec) = counted.keys().next() {
            self.rules.record_violation(format!("spec {spec} of target {target} was not selected"));
        }
        let Some(end) = record.targets.get(&target).and_then(|target| target.end.clone()) else {
            return self.rules.record_violation(format!("target {target} has not ended"));
        };
        // The steps after a lost one do not run either.
        let is_lost = |group: &&PlannedGroup| {
            let unfinished =
                |stored| record.unfinished_attempt(&record.targets[&target], stored, false);
            record
                .group(target, group.id)
                .and_then(unfinished)
                .is_some_and(|last| !last.was_stopped())
        };
        let lost = Vec::from_iter(planned.iter().filter(is_lost).flat_map(|group| &group.selected));
        let is_left_out = |item: &&MergedEntry| matches!(item, MergedEntry::NotRun { spec, .. } if !lost.contains(&spec));
        let count = merged.items.iter().filter(is_left_out).count();
        if count > 0 {
            let excused = match end.cause {
                Some(NotRunCause::NoCluster(_)) => !self.setting.is_calm(),
                Some(NotRunCause::Cancelled) => self.cancelled,
                _ => false,
            };
            if !excused {
                let violation =
                    format!("{count} specs of target {target} were not run: {:?}", end.cause);
                self.rules.record_violation(violation);
            }
            self.counts.count("specs not run");
        }
        // A coordinator adds the failures of lost attempts to the verdict when it stores that.
        let is_sealed =
            |id| record.attempt(id).is_some_and(|stored| stored.state == AttemptState::Sealed);
        let has_failed = merged.items.iter().any(|item| {
            matches!(item, MergedEntry::Spec { attempt, state, .. } if state.is_failure() && is_sealed(*attempt))
        });
        if end.verdict == Verdict::Passed && (has_failed || merged.interrupted + merged.not_run > 0)
        {
            self.rules
                .record_violation(format!("target {target} passed, but not all of its specs did"));
        }
        if end.verdict == Verdict::Incomplete && end.cause.is_none() && merged.succeeded() {
            self.rules.record_violation(format!(
                "target {target} is incomplete, but all of its specs ran"
            ));
        }
        if merged.interrupted > 0 {
            self.counts.count("specs interrupted and not run again");
        }
        self.check_attempts(record, target);
        self.check_guarantees(record, target, &merged.items, end.verdict);
    }

    /// Checks that no failure is dropped, and that a skip counts only if every cluster has skipped the spec.
    fn check_guarantees(
        &mut self,
        record: &RunRecord,
        target: TargetId,
        items: &[MergedEntry],
        verdict: Verdict,
    ) {
        let clusters = self.setting.shape.targets[target.0 as usize].clusters.len();
        let setting = &self.setting;
        let can_try_all =
            setting.fault_count == 0 && !setting.isolates_a_worker() && !setting.has_old_ledger;
        for item in items {
            let (spec, attempt, state) = match *item {
                MergedEntry::Spec { spec, attempt, state, .. } => (spec, attempt, state),
                MergedEntry::Interrupted { spec, attempt, .. } => {
                    (spec, attempt, SpecState::Interrupted)
                }
                _ => continue,
            };
            let Some(group) = record.group(target, attempt.group) else { continue };
            let mut reports = group.attempts.iter().flat_map(|attempt| attempt.received.values());
            let has_failed = reports.any(|stored| {
                stored.spec == spec && stored.state == SpecState::Failed && !stored.cluster_lost
            });
            if has_failed && !state.is_failure() {
                self.rules.record_violation(format!(
                    "spec {spec} of target {target} failed, but is {state}"
                ));
            }
            let tried = record.clusters_with_result(group).len();
            if state == SpecState::Skipped && tried < clusters && verdict <= Verdict::Failed {
                self.counts.count("skip not tried on a cluster");
                if can_try_all {
                    let violation =
                        format!("spec {spec} is skipped on only {tried} of {clusters} clusters");
                    self.rules.record_violation(violation);
                }
            }
        }
    }

    /// Checks that watchers see what the report says.
    fn check_published_status(&mut self, record: &RunRecord, target: TargetId) {
        let counted = self.ledger_counts(record, target);
        let all_active =
            self.coordinators.iter().filter_map(|coordinator| coordinator.active_state.as_ref());
        let finished = all_active.filter(|active_state| active_state.published.ended);
        for status in
            finished.map(|active_state| &active_state.published.status.targets[target.0 as usize])
        {
            self.counts.count("end shown");
            let (states, lost) = (&status.states, status.lost_attempts);
            if (states, lost) != (&counted.states, counted.lost_attempts) {
                let violation = format!(
                    "target {target} is shown with {states:?} and {lost} lost, but its report has {:?} and {}",
                    counted.states, counted.lost_attempts
                );
                return self.rules.record_violation(violation);
            }
        }
    }

    /// Checks that the report is the one that the process of this attempt has sent.
    fn check_report(&mut self, attempt: multibeam_model::AttemptId, spec: SpecIndex, index: u64) {
        let data = self.nodes[0].disk.entry(index).map(|entry| Command::decode(&entry.data));
        let Some(Ok(Command::Run { change: Change::Report(report), .. })) = data else {
            return self.rules.record_violation(format!("there is no report at {index}"));
        };
        let sent = self.rules.shipped.get(&(report.attempt, report.ordinal));
        if report.attempt != attempt || report.spec != spec || sent != Some(&report.payload) {
            self.rules.record_violation(format!("the report at {index} is not that of {attempt}"));
        }
    }

    /// Checks that the number of losses is bounded, and that a group has at most one result for each cluster.
    fn check_attempts(&mut self, record: &RunRecord, target: TargetId) {
        let Some(groups) = record.targets.get(&target).map(|target| &target.groups) else { return };
        for (id, group) in groups {
            let count = |state: fn(&AttemptState) -> bool| {
                group.attempts.iter().filter(|attempt| state(&attempt.state)).count()
            };
            let lost = count(|state| matches!(state, AttemptState::Lost(_)));
            let max_losses = self.rules.max_attempts + self.rules.takeovers
                // Concurrent retries of skipped specs may all be lost.
                + if group.has_skips() { self.setting.shape.clusters.len() as u32 - 1 } else { 0 };
            if lost > max_losses as usize {
                self.rules.record_violation(format!("group {id} was lost {lost} times"));
            }
            let sealed = count(|state| *state == AttemptState::Sealed);
            if sealed > if group.has_skips() { record.clusters_with_result(group).len() } else { 1 }
            {
                self.rules.record_violation(format!("group {id} is sealed twice"));
            } else if sealed > 1 {
                self.counts.count("results from several clusters");
            }
            if lost > 0 && group.sealed().is_some() {
                self.counts.count("sealed after a loss");
            }
            if group.given_up.is_some() {
                self.counts.count("group given up");
            }
            if group.attempts.iter().any(|attempt| !attempt.late.is_empty()) {
                self.counts.count("report after a loss");
            }
        }
    }
}

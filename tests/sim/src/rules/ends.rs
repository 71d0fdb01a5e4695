//! Checks at the end: the report has every selected spec once, and includes everything that was sealed.

use std::collections::BTreeMap;

use multibeam_ledger::merge::{Item, merge};
use multibeam_model::command::{Change, Command};
use multibeam_model::outcome::Verdict;
use multibeam_model::record::{AttemptState, RunRecord};
use multibeam_model::{Cause, SpecIndex, SpecState, TargetId};

use super::run_id;
use crate::world::World;

impl World {
    pub(crate) fn check_end(&mut self) {
        let Some(record) = self.rules.state.run(&run_id()).cloned() else {
            return self.rules.breaks("the run is not in the ledger".to_owned());
        };
        for n in 0..self.nodes.len() {
            self.check_node(n);
        }
        for attempt in self.rules.acknowledged.clone() {
            if !self.rules.sealed.contains_key(&attempt) {
                self.rules
                    .breaks(format!("{attempt} was acknowledged as sealed, but is not sealed"));
            }
        }
        for attempt in self.rules.sealed.keys().copied().collect::<Vec<_>>() {
            self.rules.still_sealed(attempt);
        }
        for (attempt, _) in record.live() {
            self.rules.breaks(format!("{attempt} is live after the end"));
        }
        for (session, state) in &record.sessions {
            if state.closed.is_none() {
                self.rules.breaks(format!("session {session} is open after the end"));
            }
        }
        for target in self.setting.groups.keys().copied().collect::<Vec<_>>() {
            self.check_target(&record, target);
            self.check_shown(&record, target);
        }
    }

    /// Checks that a node has everything.
    fn check_node(&mut self, n: usize) {
        let known = self.over_since.map_or(0, |(_, known)| known);
        let Some(node) = &self.nodes[n].node else {
            return self.rules.breaks(format!("node {} is not running at the end", n + 1));
        };
        let applied = node.ledger().applied();
        if applied < known {
            let why = format!(
                "node {} has only applied {applied} of {known} entries long after all faults were repaired",
                n + 1
            );
            return self.rules.breaks(why);
        }
        if node.ledger().run(&run_id()) != self.rules.state.run(&run_id()) {
            self.rules.breaks(format!("node {} has a different record of the run", n + 1));
        }
        self.check_payloads(n);
    }

    fn check_target(&mut self, record: &RunRecord, target: TargetId) {
        let planned = self.setting.planned(target);
        let merged = merge(record, target, &planned);
        let mut counted: BTreeMap<SpecIndex, u32> = BTreeMap::new();
        for item in &merged.items {
            match item {
                // Suites never skip themselves here. If one did, its specs would be missing.
                Item::SuiteNode { .. } | Item::FailedProcess { .. } | Item::Skipped { .. } => {}
                Item::Spec { spec, attempt, payload, .. } => {
                    *counted.entry(*spec).or_default() += 1;
                    self.check_report(*attempt, *spec, payload.index);
                }
                Item::Interrupted { spec, .. } => *counted.entry(*spec).or_default() += 1,
                Item::NotRun { spec, .. } => *counted.entry(*spec).or_default() += 1,
            }
        }
        for spec in planned.iter().flat_map(|group| &group.selected) {
            let count = counted.remove(spec).unwrap_or(0);
            if count != 1 {
                self.rules.breaks(format!(
                    "spec {spec} of target {target} is in the report {count} times"
                ));
            }
        }
        if let Some(spec) = counted.keys().next() {
            self.rules.breaks(format!("spec {spec} of target {target} was not selected"));
        }
        let Some(end) = record.targets.get(&target).and_then(|target| target.end.clone()) else {
            return self.rules.breaks(format!("target {target} has not ended"));
        };
        if merged.not_run > 0 {
            let excused = match end.cause {
                Some(Cause::NoCluster(_)) => !self.setting.is_calm(),
                Some(Cause::Cancelled) => self.cancelled,
                _ => false,
            };
            if !excused {
                let count = merged.not_run;
                let why = format!("{count} specs of target {target} were not run: {:?}", end.cause);
                self.rules.breaks(why);
            }
            self.seen.count("specs not run");
        }
        // A coordinator adds the failures of lost attempts to the verdict when it stores that.
        let is_sealed = |id| record.attempt(id).is_some_and(|of| of.state == AttemptState::Sealed);
        let has_failed = merged.items.iter().any(|item| {
            matches!(item, Item::Spec { attempt, state, .. } if state.is_failure() && is_sealed(*attempt))
        });
        if end.verdict == Verdict::Passed && (has_failed || merged.interrupted + merged.not_run > 0)
        {
            self.rules.breaks(format!("target {target} passed, but not all of its specs did"));
        }
        if end.verdict == Verdict::Incomplete && end.cause.is_none() && merged.succeeded() {
            self.rules.breaks(format!("target {target} is incomplete, but all of its specs ran"));
        }
        if merged.interrupted > 0 {
            self.seen.count("specs interrupted and not run again");
        }
        self.check_attempts(record, target);
        self.check_guarantees(record, target, &merged.items, end.verdict);
    }

    /// Checks that no failure is dropped, and that a skip counts only if every cluster has skipped the spec.
    fn check_guarantees(
        &mut self,
        record: &RunRecord,
        target: TargetId,
        items: &[Item],
        verdict: Verdict,
    ) {
        let clusters = self.setting.shape.targets[target.0 as usize].clusters.len();
        let setting = &self.setting;
        let can_ask_all = setting.troubles == 0 && !setting.has_cut() && !setting.has_old_ledger;
        for item in items {
            let (spec, attempt, state) = match *item {
                Item::Spec { spec, attempt, state, .. } => (spec, attempt, state),
                Item::Interrupted { spec, attempt, .. } => (spec, attempt, SpecState::Interrupted),
                _ => continue,
            };
            let Some(group) = record.group(target, attempt.group) else { continue };
            let mut reports = group.attempts.iter().flat_map(|attempt| attempt.received.values());
            let has_failed = reports
                .any(|of| of.spec == spec && of.state == SpecState::Failed && !of.cluster_lost);
            if has_failed && !state.is_failure() {
                self.rules.breaks(format!("spec {spec} of target {target} failed, but is {state}"));
            }
            let asked = record.clusters_with_result(group).len();
            if state == SpecState::Skipped && asked < clusters && verdict <= Verdict::Failed {
                self.seen.count("skip not tried on a cluster");
                if can_ask_all {
                    let why =
                        format!("spec {spec} is skipped on only {asked} of {clusters} clusters");
                    self.rules.breaks(why);
                }
            }
        }
    }

    /// Checks that watchers see what the report says.
    fn check_shown(&mut self, record: &RunRecord, target: TargetId) {
        let counted = self.counted(record, target);
        let all_active =
            self.coordinators.iter().filter_map(|coordinator| coordinator.active_state.as_ref());
        let shown = all_active.filter(|active_state| active_state.shown.ended);
        for status in
            shown.map(|active_state| &active_state.shown.status.targets[target.0 as usize])
        {
            self.seen.count("end shown");
            let (states, lost) = (&status.states, status.lost_attempts);
            if (states, lost) != (&counted.states, counted.lost_attempts) {
                let why = format!(
                    "target {target} is shown with {states:?} and {lost} lost, but its report has {:?} and {}",
                    counted.states, counted.lost_attempts
                );
                return self.rules.breaks(why);
            }
        }
    }

    /// Checks that the report is the one that the process of this attempt has sent.
    fn check_report(&mut self, attempt: multibeam_model::AttemptId, spec: SpecIndex, index: u64) {
        let data = self.nodes[0].disk.entry(index).map(|entry| Command::decode(&entry.data));
        let Some(Ok(Command::Run { change: Change::Report(report), .. })) = data else {
            return self.rules.breaks(format!("there is no report at {index}"));
        };
        let sent = self.rules.shipped.get(&(report.attempt, report.ordinal));
        if report.attempt != attempt || report.spec != spec || sent != Some(&report.payload) {
            self.rules.breaks(format!("the report at {index} is not that of {attempt}"));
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
            let most = self.rules.attempts + self.rules.takeovers
                // Offers that run at the same time may all be lost.
                + if group.has_skips() { self.setting.shape.clusters.len() as u32 - 1 } else { 0 };
            if lost > most as usize {
                self.rules.breaks(format!("group {id} was lost {lost} times"));
            }
            let sealed = count(|state| *state == AttemptState::Sealed);
            if sealed > if group.has_skips() { record.clusters_with_result(group).len() } else { 1 }
            {
                self.rules.breaks(format!("group {id} is sealed twice"));
            } else if sealed > 1 {
                self.seen.count("results from several clusters");
            }
            if lost > 0 && group.sealed().is_some() {
                self.seen.count("sealed after a loss");
            }
            if group.given_up.is_some() {
                self.seen.count("group given up");
            }
            if group.attempts.iter().any(|attempt| !attempt.late.is_empty()) {
                self.seen.count("report after a loss");
            }
        }
    }
}

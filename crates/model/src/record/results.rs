//! Decides which reports count as results. A group of specs can run several times (attempts), and each spec gets the
//! report with the highest precedence among all attempts. A session is one Ginkgo run on one cluster.

use std::collections::{BTreeMap, BTreeSet};

use super::{AttemptRecord, AttemptState, GroupRecord, NodeRecord, ReportRecord, RunRecord};
use crate::command::SuiteNode;
use crate::ending::{InterruptCause, SpecEnding};
use crate::ids::{ClusterId, ProcessId, SessionId, SpecIndex};
use crate::outcome::{LossCause, SpecState};

/// The first ledger format in which a group with self-skipped specs can be retried on other clusters, even
/// concurrently. This format number only enables the behavior: no log entry is encoded with it.
pub const SKIP_RETRY_FORMAT: u8 = 6;

impl LossCause {
    /// Whether the spec or its cluster may have caused the loss, rather than an outage or a stop.
    pub fn is_crash_or_hang(&self) -> bool {
        matches!(self, Self::ProcessDied { .. } | Self::Hung { .. })
    }
}

impl ReportRecord {
    /// Whether the spec skipped itself.
    pub fn is_self_skip(&self) -> bool {
        self.state == SpecState::Skipped && self.explained
    }

    /// A sort key for the reports of one spec. From highest to lowest: failed fatally (crashed, interrupted, or
    /// aborted), failed, passed, prevented from running, self-skipped. A fatal failure ranks first because it fails the
    /// run even if the user has listed the spec as a known failure.
    pub fn precedence(&self) -> impl Ord + use<> {
        let is_fatal =
            !self.explained || matches!(self.state, SpecState::Interrupted | SpecState::Aborted);
        let failure = self.state.is_failure().then_some(is_fatal);
        (failure, self.state == SpecState::Passed, !self.is_self_skip())
    }
}

impl AttemptRecord {
    /// Whether all the attempt's reports count. They do if the attempt completed (`Sealed`), even if a coordinator of
    /// version 0.6 [reopened](crate::reopen) it afterwards.
    pub fn counts_as_result(&self) -> bool {
        self.state == AttemptState::Sealed || self.is_reopened()
    }

    /// The reports that count. For a completed attempt, these are all reports. For any other attempt, only real
    /// failures count: those that were not caused by a cluster outage or by stopping the process.
    fn counted_reports(&self) -> impl Iterator<Item = &ReportRecord> {
        let is_result = self.counts_as_result();
        let is_hung = matches!(self.state, AttemptState::Lost(LossCause::Hung { .. }));
        self.received.values().filter(move |report| {
            if is_result {
                return true;
            }
            match report.ending() {
                SpecEnding::Finished => report.state.is_failure() && !report.cluster_lost,
                SpecEnding::Interrupted(InterruptCause::SpecTimeout) => true,
                // Workers before 0.8 do not say that a spec has timed out.
                SpecEnding::Interrupted(InterruptCause::Other) => is_hung,
                _ => false,
            }
        })
    }
}

impl GroupRecord {
    /// The report with the highest precedence for each spec, together with its attempt. In a tie, the earliest report
    /// wins.
    pub fn best_reports(&self) -> BTreeMap<SpecIndex, (&AttemptRecord, &ReportRecord)> {
        let mut best = BTreeMap::new();
        for attempt in &self.attempts {
            for report in attempt.counted_reports() {
                let current = best.entry(report.spec).or_insert((attempt, report));
                if report.precedence() > current.1.precedence() {
                    *current = (attempt, report);
                }
            }
        }
        best
    }

    /// All failures of a spec that count, each with its attempt. [`Self::best_reports`] has one of them.
    pub fn failures_of(
        &self,
        spec: SpecIndex,
    ) -> impl Iterator<Item = (&AttemptRecord, &ReportRecord)> {
        self.attempts.iter().filter_map(move |attempt| {
            let report = attempt.counted_reports().find(|report| report.spec == spec)?;
            report.state.is_failure().then_some((attempt, report))
        })
    }

    /// Whether specs skipped themselves in one of the group's results.
    pub fn has_skips(&self) -> bool {
        self.first_with_skips().is_some()
    }

    /// The specs that skipped themselves and have not run on any other cluster since.
    pub fn unresolved_skips(&self) -> BTreeSet<SpecIndex> {
        let Some(first) = self.first_with_skips() else { return BTreeSet::new() };
        let best = self.best_reports();
        let skips = first.received.values().filter(|report| report.is_self_skip());
        skips
            .map(|record| record.spec)
            .filter(|spec| best[spec].1.state == SpecState::Skipped)
            .collect()
    }

    fn first_with_skips(&self) -> Option<&AttemptRecord> {
        self.attempts
            .iter()
            .find(|attempt| attempt.counts_as_result() && attempt.self_skip_count() > 0)
    }
}

impl RunRecord {
    /// The cluster of an attempt.
    pub fn cluster_of(&self, attempt: &AttemptRecord) -> Option<ClusterId> {
        self.sessions.get(&attempt.process.session).map(|session| session.cluster)
    }

    /// The clusters on which a group has a result.
    pub fn clusters_with_result(&self, group: &GroupRecord) -> BTreeSet<ClusterId> {
        let results = group.attempts.iter().filter(|attempt| attempt.counts_as_result());
        results.filter_map(|attempt| self.cluster_of(attempt)).collect()
    }

    /// Whether an earlier session already completed the same target's suite on this session's cluster.
    pub fn repeats_suite(&self, id: SessionId) -> bool {
        let Some(session) = self.sessions.get(&id) else { return false };
        self.sessions.range(..id).any(|(_, earlier)| {
            (earlier.target, earlier.cluster) == (session.target, session.cluster)
                && earlier.has_completed_suite()
        })
    }

    /// Whether a session that was never closed has a suite-node failure that counts toward the verdict.
    ///
    /// In a session that ran no specs, two kinds of failure are ignored, because they cannot happen under plain Ginkgo:
    /// an interrupted suite node, and any failure after an earlier session has completed the suite on the same cluster.
    pub fn has_counted_failure(&self, id: SessionId) -> bool {
        let has_attempts = self.attempts().any(|(_, attempt)| attempt.process.session == id);
        self.counted_suite_nodes(id).any(|(.., node)| {
            node.state.is_failure()
                && (has_attempts || node.state != SpecState::Interrupted && !self.repeats_suite(id))
        })
    }

    /// The session's suite-node reports that count toward the verdict. The failure of a process ([`SuiteNode::END`]) is
    /// ignored if the process ran no specs and belongs to a lost session that repeats the suite. Plain Ginkgo would
    /// have started the suite only once.
    pub fn counted_suite_nodes(
        &self,
        id: SessionId,
    ) -> impl Iterator<Item = (ProcessId, u32, &NodeRecord)> {
        self.sessions.get(&id).into_iter().flat_map(move |session| {
            session.suite_nodes_for_verdict().filter(move |(process, ordinal, _)| {
                *ordinal != SuiteNode::END
                    || session.closed != Some(true)
                    || !self.repeats_suite(id)
                    || self.attempts().any(|(_, attempt)| attempt.process == *process)
            })
        })
    }
}

impl super::SessionRecord {
    /// Whether Ginkgo's process 1 completed the suite. If that process was restarted, its latest incarnation decides.
    pub fn has_completed_suite(&self) -> bool {
        let first = self.processes.iter().rfind(|(id, _)| id.number.is_first());
        first.is_some_and(|(_, process)| process.ended == Some(true))
    }
}

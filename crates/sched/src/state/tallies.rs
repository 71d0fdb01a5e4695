//! Tallies the spec states of each attempt of a multi-cluster target, until all of the attempt's reports have arrived.
//! An attempt is one execution of a group (a single spec or an Ordered container).

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::record::{AttemptRecord, RunRecord};
use multibeam_model::{AttemptId, ClusterId, SessionId, SpecIndex, SpecState, TargetId};

use super::health::AttemptOutcome;

#[derive(Clone, Debug, Default)]
pub(crate) struct AttemptTallies {
    /// The specs that the user expects to fail. Their failures do not count against a cluster's health.
    known_failures: BTreeSet<SpecIndex>,
    open: BTreeMap<AttemptId, Tally>,
    /// The attempts from before a takeover or a resume, ordered by their last reports. They are replayed when the
    /// target's plan arrives.
    pub(crate) recovered_attempts: Vec<(AttemptId, ClusterId, AttemptRecord)>,
    /// Whether specs without a report count as passed, as they do in a forecast.
    pub(crate) assumes_specs_pass: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Tally {
    pub(crate) cluster: ClusterId,
    pub(crate) session: SessionId,
    states: BTreeMap<SpecIndex, SpecState>,
    /// The specs that skipped themselves.
    pub(crate) skipped: BTreeSet<SpecIndex>,
}

impl Tally {
    pub(crate) fn has_run(&self, spec: SpecIndex) -> bool {
        self.states.get(&spec).is_some_and(|state| *state != SpecState::Skipped)
    }
}

impl AttemptTallies {
    pub(crate) fn new(
        target: TargetId,
        known_failures: BTreeSet<SpecIndex>,
        record: Option<&RunRecord>,
    ) -> Self {
        let mut recovered_attempts: Vec<_> = record
            .into_iter()
            .flat_map(|record| {
                let attempts = record.attempts().filter(|(id, _)| id.target == target);
                attempts.filter_map(|(id, attempt)| {
                    Some((id, record.cluster_of(attempt)?, attempt.clone()))
                })
            })
            .collect();
        recovered_attempts.sort_by_key(|(.., attempt)| {
            let reports = attempt.received.values().map(|report| report.payload.index);
            reports.fold(attempt.handed_out, u64::max)
        });
        Self { known_failures, recovered_attempts, ..Self::default() }
    }

    pub(crate) fn open(&mut self, attempt: AttemptId, cluster: ClusterId, session: SessionId) {
        let states = BTreeMap::new();
        let skipped = BTreeSet::new();
        self.open.insert(attempt, Tally { cluster, session, states, skipped });
    }

    pub(crate) fn note_state(&mut self, attempt: AttemptId, spec: SpecIndex, state: SpecState) {
        self.open.entry(attempt).and_modify(|tally| _ = tally.states.insert(spec, state));
    }

    pub(crate) fn note_skip(&mut self, attempt: AttemptId, spec: SpecIndex) {
        self.open.entry(attempt).and_modify(|tally| _ = tally.skipped.insert(spec));
    }

    /// Adds the ledger's reports of an attempt.
    pub(crate) fn note_record(&mut self, attempt: AttemptId, record: &AttemptRecord) {
        for report in record.received.values() {
            self.note_state(attempt, report.spec, report.state);
            if report.is_self_skip() {
                self.note_skip(attempt, report.spec);
            }
        }
    }

    /// Whether fewer than `expected_reports` reports of an attempt were tallied. This can happen because events are
    /// lost in a coordinator failover.
    pub(crate) fn lacks_reports(&self, attempt: AttemptId, expected_reports: u32) -> bool {
        let is_incomplete = |tally: &Tally| tally.states.len() < expected_reports as usize;
        !self.assumes_specs_pass && self.open.get(&attempt).is_some_and(is_incomplete)
    }

    pub(crate) fn has_only_skips(&self, attempt: AttemptId) -> bool {
        self.open
            .get(&attempt)
            .is_some_and(|tally| !tally.states.keys().any(|spec| tally.has_run(*spec)))
    }

    /// Removes an attempt's tally, and returns it with the outcome that counts toward its cluster's health.
    pub(crate) fn close(&mut self, attempt: AttemptId) -> Option<(Tally, Option<AttemptOutcome>)> {
        let tally = self.open.remove(&attempt)?;
        let mut states = tally.states.iter();
        let outcome = if states.any(|(spec, spec_state)| {
            spec_state.is_failure() && !self.known_failures.contains(spec)
        }) {
            Some(AttemptOutcome::Failed)
        } else {
            let has_passed = tally.states.values().any(|state| *state == SpecState::Passed);
            (has_passed || self.assumes_specs_pass).then_some(AttemptOutcome::Passed)
        };
        Some((tally, outcome))
    }
}

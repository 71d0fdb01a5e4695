//! The serial part of process 1. The process does not ask for serial groups. Once it is told that the others have
//! finished, it goes through the whole serial list in suite order, runs what its filters select, and reports the rest
//! as skipped. So the n-th report belongs to the n-th serial spec.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_ginkgo::protocol::Answer;
use multibeam_ginkgo::spec::SpecHeader;
use multibeam_model::AttemptId;

use super::convert::is_own_failure;
use super::reports::{Placed, Running};
use super::{Expected, SuiteMap};

/// The serial share of one process.
#[derive(Debug)]
pub(super) struct Serial {
    map: Arc<SuiteMap>,
    /// The share by index in the serial list, once the serial part may begin.
    share: Option<BTreeMap<usize, Share>>,
    /// Whether the process was told that it may begin.
    begun: bool,
    /// Where the next report belongs: the index of the serial group, and of the spec in it.
    cursor: (usize, usize),
    /// The group of the share whose start was reported last.
    last_place: Option<usize>,
    /// How many specs outside of the share have run under another name.
    pub(super) renamed: usize,
    /// The place of a group that runs although it has a result.
    pub(super) stand_in: Option<usize>,
}

#[derive(Debug)]
struct Share {
    attempt: AttemptId,
    failed: bool,
    /// Whether a spec has failed by itself. The group then counts even if Ginkgo passes over its rest.
    keeps_results: bool,
    /// Whether nothing of the group counts, because a selected spec was skipped.
    void: bool,
}

impl Serial {
    pub(super) fn new(map: Arc<SuiteMap>) -> Self {
        Self {
            map,
            share: None,
            begun: false,
            cursor: (0, 0),
            last_place: None,
            renamed: 0,
            stand_in: None,
        }
    }

    /// The others have finished, and these attempts are in the ledger.
    pub(super) fn begin(&mut self, attempts: Vec<AttemptId>) {
        let places = attempts.into_iter().filter_map(|attempt| {
            let place = self.map.serial_place(attempt.group)?;
            Some((place, Share { attempt, failed: false, keeps_results: false, void: false }))
        });
        self.share = Some(places.collect());
    }

    /// The answer to `/have-nonprimary-procs-finished`. The process also asks in its after-suite.
    pub(super) fn others_finished(&mut self) -> Answer {
        if !self.may_begin() {
            return Answer::TooEarly;
        }
        self.begun = true;
        Answer::Ok
    }

    /// Whether the others have finished.
    pub(super) fn may_begin(&self) -> bool {
        self.share.is_some()
    }

    pub(super) fn has_begun(&self) -> bool {
        self.begun
    }

    /// Whether the process is going through the serial list.
    pub(super) fn is_in_list(&self) -> bool {
        self.begun && self.cursor.0 < self.map.serial.len()
    }

    /// Whether a group of the share is still to come.
    pub(super) fn is_running(&self) -> bool {
        let share = self.share.as_ref().filter(|_| self.begun);
        share.is_some_and(|share| share.range(self.cursor.0..).next().is_some())
    }

    /// The rest of the serial list, if the next report is one of the share.
    pub(super) fn unreported(&self) -> impl Iterator<Item = &Expected> {
        let (group, at) = self.cursor;
        let is_own = self.share.as_ref().is_some_and(|share| share.contains_key(&group));
        let groups = self.map.serial.get(group..).filter(|_| is_own).unwrap_or_default();
        groups.iter().flatten().skip(at)
    }

    /// The group of the share that it runs, unless that no longer counts.
    pub(super) fn running(&self) -> Option<Running<'_>> {
        let (group, at) = self.cursor;
        let share = self.share.as_ref().filter(|_| self.begun)?.get(&group)?;
        Running::new(share.attempt, &self.map.serial[group], at).filter(|_| !share.void)
    }

    /// Whether the process's last report has ended a group.
    pub(super) fn is_between_groups(&self) -> bool {
        self.cursor.1 == 0
    }

    /// The attempts of the share that have no report yet.
    pub(super) fn unreported_attempts(&self) -> Vec<AttemptId> {
        let next = self.cursor.0 + usize::from(!self.is_between_groups());
        self.share
            .iter()
            .flat_map(|share| share.range(next..))
            .map(|(_, own)| own.attempt)
            .collect()
    }

    /// Finds out where a spec report belongs, and moves on.
    pub(super) fn place(&mut self, header: &SpecHeader, is_stopped: bool) -> Placed {
        let (group, at) = self.cursor;
        let Some(expected) = self.map.serial.get(group).and_then(|specs| specs.get(at)) else {
            return Placed::Mismatch(format!(
                "{} was reported after the end of the serial list",
                header.key()
            ));
        };
        if !self.map.is_report_of(expected, &header.key()) {
            return Placed::Mismatch(format!(
                "serial spec {} should have been next, but {} was reported",
                expected.key,
                header.key()
            ));
        }
        if !expected.selected
            && let Some(mismatch) = Placed::ran_unselected(header)
        {
            return mismatch;
        }
        self.cursor =
            if at + 1 < self.map.serial[group].len() { (group, at + 1) } else { (group + 1, 0) };
        let Some(share) = self.share.as_mut().and_then(|share| share.get_mut(&group)) else {
            if !expected.selected {
                return Placed::Unselected;
            } else if header.was_passed_over() || self.has_twin(expected) {
                return Placed::Ignored;
            } else if expected.key != header.key() && !is_own_failure(header) {
                // No filter can exclude a spec whose name changes. Its failure is not ignored: it may be one of the share.
                self.renamed += 1;
                return Placed::Ignored;
            } else if is_stopped && !is_own_failure(header) {
                // A process may begin its next serial spec before it notices its interrupt.
                return Placed::Ignored;
            }
            return Placed::Mismatch(format!(
                "serial spec {} ran although it is not in this process's share",
                expected.key
            ));
        };
        if share.void {
            return Placed::Ignored;
        }
        let ordinal = u32::try_from(at).expect("a group has fewer than 2^32 specs");
        share.keeps_results |= is_own_failure(header);
        if expected.selected && header.was_passed_over() && !share.keeps_results {
            share.void = true;
            return Placed::NotRun { attempt: share.attempt, ordinal };
        }
        Placed::Report { attempt: share.attempt, ordinal, expected: expected.clone() }
    }

    /// The next group of the share, which begins now. Returned only once.
    pub(super) fn next_started(&mut self) -> Option<AttemptId> {
        let share = self.share.as_ref().filter(|_| self.begun)?;
        let (place, next) = share.range(self.cursor.0..).find(|(_, next)| !next.void)?;
        let last_place = self.last_place.replace(*place);
        (last_place != Some(*place)).then_some(next.attempt)
    }

    /// Ignores the rest of a group.
    pub(super) fn lose(&mut self, attempt: AttemptId) {
        if let Some(share) = self.find(attempt) {
            share.void = true;
        }
    }

    pub(super) fn note_failure(&mut self, attempt: AttemptId) {
        if let Some(share) = self.find(attempt) {
            share.failed = true;
        }
    }

    /// Whether a spec of the attempt has failed so far.
    pub(super) fn failed(&mut self, attempt: AttemptId) -> bool {
        self.find(attempt).is_some_and(|share| share.failed)
    }

    /// Whether the share has a spec of the same text. No filter can tell them apart, so a spec may run again together
    /// with its twin although it has a result.
    fn has_twin(&self, expected: &Expected) -> bool {
        let groups = self.share.iter().flat_map(BTreeMap::keys).chain(&self.stand_in);
        groups.flat_map(|place| &self.map.serial[*place]).any(|s| s.key.text == expected.key.text)
    }

    fn find(&mut self, attempt: AttemptId) -> Option<&mut Share> {
        let place = self.map.serial_place(attempt.group)?;
        self.share.as_mut()?.get_mut(&place).filter(|share| share.attempt == attempt)
    }
}

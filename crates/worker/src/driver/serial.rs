//! Tracks the serial groups of Ginkgo's process 1, which does not request them one by one. Once told that the other
//! processes have finished, it walks the whole serial list in suite order, runs what its filters select, and reports
//! the rest as skipped. So the n-th report belongs to the n-th serial spec.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_ginkgo::protocol::Answer;
use multibeam_ginkgo::spec::SpecHeader;
use multibeam_model::AttemptId;

use super::convert::is_non_interrupt_failure;
use super::reports::{ReportMatch, RunningGroup};
use super::{ExpectedSpec, SuiteMap};

/// A process's progress through its share: the serial groups assigned to it.
#[derive(Debug)]
pub(super) struct SerialGroups {
    suite_map: Arc<SuiteMap>,
    /// The assigned groups by index in the serial list; `None` until the serial phase may start.
    share: Option<BTreeMap<usize, AssignedGroup>>,
    /// Whether the process was told that it may start.
    started: bool,
    /// Where the next report belongs: the index of the serial group, and of the spec in it.
    cursor: (usize, usize),
    /// The group of the share whose start was reported last.
    last_started: Option<usize>,
    /// How many unassigned specs have run anyway, because their names changed after discovery and so escaped the skip
    /// filters.
    pub(super) renamed_spec_count: usize,
    /// The index of a group that runs redundantly, so that the process selects at least one spec.
    pub(super) filler_group: Option<usize>,
}

#[derive(Debug)]
struct AssignedGroup {
    attempt: AttemptId,
    failed: bool,
    /// Whether nothing of the group counts, because a selected spec was skipped.
    is_discarded: bool,
}

impl SerialGroups {
    pub(super) fn new(map: Arc<SuiteMap>) -> Self {
        Self {
            suite_map: map,
            share: None,
            started: false,
            cursor: (0, 0),
            last_started: None,
            renamed_spec_count: 0,
            filler_group: None,
        }
    }

    /// Assigns the serial groups, which allows the serial phase to start. Called once the other processes have
    /// finished, and the ledger has recorded these attempts.
    pub(super) fn assign(&mut self, attempts: Vec<AttemptId>) {
        let groups = attempts.into_iter().filter_map(|attempt| {
            let index = self.suite_map.serial_index(attempt.group)?;
            Some((index, AssignedGroup { attempt, failed: false, is_discarded: false }))
        });
        self.share = Some(groups.collect());
    }

    /// The answer to `/have-nonprimary-procs-finished`. The process also asks in its after-suite.
    pub(super) fn answer_others_finished(&mut self) -> Answer {
        if !self.may_start() {
            return Answer::TooEarly;
        }
        self.started = true;
        Answer::Ok
    }

    /// Whether the other processes have finished.
    pub(super) fn may_start(&self) -> bool {
        self.share.is_some()
    }

    pub(super) fn has_started(&self) -> bool {
        self.started
    }

    /// Whether the process is going through the serial list.
    pub(super) fn is_walking_serial_list(&self) -> bool {
        self.started && self.cursor.0 < self.suite_map.serial.len()
    }

    /// Whether the serial phase has started, and an assigned group is running or still to come.
    pub(super) fn is_running(&self) -> bool {
        self.started
            && self
                .share
                .as_ref()
                .is_some_and(|share| share.range(self.cursor.0..).next().is_some())
    }

    /// The rest of the serial list, if the next expected report belongs to an assigned group.
    pub(super) fn unreported_specs(&self) -> impl Iterator<Item = &ExpectedSpec> {
        let (group, spec_index) = self.cursor;
        let is_assigned = self.share.as_ref().is_some_and(|share| share.contains_key(&group));
        let groups =
            if is_assigned { self.suite_map.serial.get(group..).unwrap_or_default() } else { &[] };
        groups.iter().flatten().skip(spec_index)
    }

    /// The assigned group that the process is running, unless it was discarded.
    pub(super) fn running_group(&self) -> Option<RunningGroup<'_>> {
        if !self.started {
            return None;
        }
        let (group, spec_index) = self.cursor;
        let assigned = self.share.as_ref()?.get(&group)?;
        if assigned.is_discarded {
            return None;
        }
        RunningGroup::new(assigned.attempt, &self.suite_map.serial[group], spec_index)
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
            .map(|(_, assigned)| assigned.attempt)
            .collect()
    }

    /// Matches a spec report to the next expected spec, and advances. A failure explains the skips in `held_back`.
    pub(super) fn match_report(
        &mut self,
        header: &SpecHeader,
        held_back: Option<AttemptId>,
        is_stopped: bool,
    ) -> ReportMatch {
        let (group, spec_index) = self.cursor;
        let Some(expected) =
            self.suite_map.serial.get(group).and_then(|specs| specs.get(spec_index))
        else {
            return ReportMatch::Mismatch(format!(
                "{} was reported after the end of the serial list",
                header.key()
            ));
        };
        if !self.suite_map.is_report_of(expected, &header.key()) {
            return ReportMatch::Mismatch(format!(
                "serial spec {} should have been next, but {} was reported",
                expected.key,
                header.key()
            ));
        }
        if !expected.selected
            && let Some(mismatch) = ReportMatch::mismatch_if_ran(header)
        {
            return mismatch;
        }
        self.cursor = if spec_index + 1 < self.suite_map.serial[group].len() {
            (group, spec_index + 1)
        } else {
            (group + 1, 0)
        };
        let Some(share) = self.share.as_mut().and_then(|share| share.get_mut(&group)) else {
            if !expected.selected {
                return ReportMatch::Unselected;
            } else if header.was_skipped_without_running()
                || self.has_assigned_spec_with_same_text(expected)
            {
                return ReportMatch::Ignored;
            } else if expected.key != header.key() && !is_non_interrupt_failure(header) {
                // The spec's name has changed since discovery, so the skip filter missed it. If it had failed, it would
                // not be ignored, because the report might really belong to an assigned spec.
                self.renamed_spec_count += 1;
                return ReportMatch::Ignored;
            } else if is_stopped && !is_non_interrupt_failure(header) {
                // A process may start its next serial spec before it notices its interrupt.
                return ReportMatch::Ignored;
            }
            return ReportMatch::Mismatch(format!(
                "serial spec {} ran although it is not in this process's share",
                expected.key
            ));
        };
        if share.is_discarded {
            return ReportMatch::Ignored;
        }
        let ordinal = u32::try_from(spec_index).expect("a group has fewer than 2^32 specs");
        if expected.selected
            && header.was_skipped_without_running()
            && held_back != Some(share.attempt)
        {
            share.is_discarded = true;
            return ReportMatch::NotRun { attempt: share.attempt };
        }
        ReportMatch::Report { attempt: share.attempt, ordinal, expected: expected.clone() }
    }

    /// The next assigned group, which starts now. Each is returned only once.
    pub(super) fn take_starting_attempt(&mut self) -> Option<AttemptId> {
        if !self.started {
            return None;
        }
        let share = self.share.as_ref()?;
        let (index, next) = share.range(self.cursor.0..).find(|(_, next)| !next.is_discarded)?;
        let previous = self.last_started.replace(*index);
        (previous != Some(*index)).then_some(next.attempt)
    }

    /// Ignores the rest of a group.
    pub(super) fn discard(&mut self, attempt: AttemptId) {
        if let Some(assigned) = self.assigned_group_mut(attempt) {
            assigned.is_discarded = true;
        }
    }

    pub(super) fn mark_failed(&mut self, attempt: AttemptId) {
        if let Some(assigned) = self.assigned_group_mut(attempt) {
            assigned.failed = true;
        }
    }

    /// Whether a spec of the attempt has failed so far.
    pub(super) fn has_failed(&mut self, attempt: AttemptId) -> bool {
        self.assigned_group_mut(attempt).is_some_and(|assigned| assigned.failed)
    }

    /// Filters cannot tell specs with the same text apart, so an unassigned spec may run along with an assigned one.
    fn has_assigned_spec_with_same_text(&self, expected: &ExpectedSpec) -> bool {
        let groups = self.share.iter().flat_map(BTreeMap::keys).chain(&self.filler_group);
        groups
            .flat_map(|index| &self.suite_map.serial[*index])
            .any(|s| s.key.text == expected.key.text)
    }

    fn assigned_group_mut(&mut self, attempt: AttemptId) -> Option<&mut AssignedGroup> {
        let index = self.suite_map.serial_index(attempt.group)?;
        self.share.as_mut()?.get_mut(&index).filter(|assigned| assigned.attempt == attempt)
    }
}

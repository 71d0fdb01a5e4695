//! Tracks a suite process's parallel groups: answers Ginkgo's `/counter` requests for the next group, and matches spec
//! reports to groups. A group is one spec or one `Ordered` container, and an attempt is one execution of a group.

use std::collections::VecDeque;
use std::sync::Arc;

use multibeam_ginkgo::protocol::{Answer, NO_MORE_GROUPS};
use multibeam_ginkgo::spec::SpecHeader;
use multibeam_model::{AttemptId, GroupId};

use super::reports::{ReportMatch, RunningGroup};
use super::{ExpectedSpec, Output, SuiteMap, Ticket};

/// How `/counter` is answered.
#[derive(Debug)]
pub(super) enum CounterReply {
    /// The request is answered at once. Holds the attempt that starts with the answer, if any.
    Answer(Answer, Option<AttemptId>),
    /// The request is held until a group arrives. `wants_group` says that the coordinator must be asked for one.
    Held { wants_group: bool },
}

/// A group that the process runs.
#[derive(Debug)]
struct CurrentGroup {
    attempt: AttemptId,
    /// How many reports the group has so far.
    reported: u32,
    /// Whether a spec of the group has started. The sign is Ginkgo's abort poll, which precedes each spec that runs.
    has_started_spec: bool,
    failed: bool,
    /// Whether the group's remaining reports are ignored, because a selected spec was skipped or the cluster became
    /// unreachable.
    is_discarded: bool,
}

/// The running and queued parallel groups of one process.
#[derive(Debug, Default)]
pub(super) struct ParallelGroups {
    suite_map: Arc<SuiteMap>,
    queue: VecDeque<AttemptId>,
    current: Option<CurrentGroup>,
    held_request: Option<Ticket>,
    no_more_groups: bool,
    has_requested_group: bool,
    /// Groups without a selected spec. The process goes through them last, so that its reporting nodes see them.
    pub(super) unselected: VecDeque<GroupId>,
    /// Whether the process has reached the groups in `unselected`.
    is_at_unselected: bool,
    /// The groups of the empty marker specs that enable Kubernetes' invariant checks. They are queued in `unselected`,
    /// but do run.
    pub(super) invariant_markers: Vec<GroupId>,
}

impl ParallelGroups {
    pub(super) fn new(map: Arc<SuiteMap>) -> Self {
        Self { suite_map: map, ..Self::default() }
    }

    /// Whether another group may be queued.
    pub(super) fn can_queue(&self) -> bool {
        self.queue.is_empty() && !self.no_more_groups
    }

    /// Whether the process has asked for its first group.
    pub(super) fn has_started(&self) -> bool {
        self.has_requested_group
    }

    /// Whether the process runs a group, as far as is known.
    pub(super) fn is_running(&self) -> bool {
        self.current.as_ref().is_some_and(|current| {
            let group = self.suite_map.parallel_group(current.attempt.group).unwrap_or_default();
            (current.reported as usize) < group.len()
        })
    }

    pub(super) fn on_spec_started(&mut self) {
        if let Some(current) = &mut self.current {
            current.has_started_spec = true;
        }
    }

    /// The specs without a report in a group that the process is known to have started.
    pub(super) fn unreported_specs(&self) -> &[ExpectedSpec] {
        let started =
            self.current.as_ref().filter(|group| group.has_started_spec || group.reported > 0);
        let rest = started.and_then(|current| {
            self.suite_map.parallel_group(current.attempt.group)?.get(current.reported as usize..)
        });
        rest.unwrap_or_default()
    }

    /// The group that the process runs, unless its results are discarded.
    pub(super) fn running_group(&self) -> Option<RunningGroup<'_>> {
        let current = self.current.as_ref().filter(|current| !current.is_discarded)?;
        let group = self.suite_map.parallel_group(current.attempt.group)?;
        RunningGroup::new(current.attempt, group, current.reported as usize)
    }

    /// Whether the process has no group and will get no more.
    pub(super) fn is_finished(&self) -> bool {
        self.no_more_groups && self.queue.is_empty() && !self.is_running()
    }

    pub(super) fn on_counter_request(&mut self, ticket: Ticket) -> CounterReply {
        if let Some(current) = &self.current
            && current.reported == 0
            && !current.is_discarded
        {
            // The current group has no report yet, so this is a retry after a broken connection. Repeat the previous
            // answer.
            return CounterReply::Answer(Answer::counter(current.attempt.group.0), None);
        }
        match self.queue.pop_front() {
            Some(attempt) => {
                let (answer, attempt) = self.start(attempt);
                CounterReply::Answer(answer, Some(attempt))
            }
            None if self.no_more_groups => {
                self.current = None;
                CounterReply::Answer(self.next_unselected(), None)
            }
            None => {
                self.held_request = Some(ticket);
                CounterReply::Held {
                    wants_group: !std::mem::replace(&mut self.has_requested_group, true),
                }
            }
        }
    }

    /// Queues an attempt, or starts it at once if the process is waiting for one.
    pub(super) fn assign(&mut self, attempt: AttemptId) -> Option<(Ticket, Answer, AttemptId)> {
        match self.held_request.take() {
            Some(ticket) => {
                let (answer, attempt) = self.start(attempt);
                Some((ticket, answer, attempt))
            }
            None => {
                self.queue.push_back(attempt);
                None
            }
        }
    }

    /// Records that no more groups will be assigned. Returns the answer for the held `/counter` request, if there is
    /// one.
    pub(super) fn close_queue(&mut self) -> Option<Output> {
        self.no_more_groups = true;
        let ticket = self.held_request.take()?;
        self.current = None;
        Some(Output::Answer(ticket, self.next_unselected()))
    }

    fn next_unselected(&mut self) -> Answer {
        let Some(group) = self.unselected.pop_front() else { return self.no_more_groups_answer() };
        self.is_at_unselected = true;
        Answer::counter(group.0)
    }

    /// Takes an attempt out of the queue. Returns whether it was there.
    pub(super) fn remove_queued(&mut self, attempt: AttemptId) -> bool {
        let before = self.queue.len();
        self.queue.retain(|queued| *queued != attempt);
        self.queue.len() < before
    }

    /// Takes all attempts out of the queue.
    pub(super) fn drain_queue(&mut self) -> Vec<AttemptId> {
        self.unselected.clear();
        self.queue.drain(..).collect()
    }

    /// Matches a spec report to the next expected spec, and advances. A failure explains the skips in `held_back`.
    pub(super) fn match_report(
        &mut self,
        header: &SpecHeader,
        held_back: Option<AttemptId>,
    ) -> ReportMatch {
        if self.is_at_unselected && self.current.is_none() {
            let mut markers = self
                .invariant_markers
                .iter()
                .filter_map(|group| self.suite_map.parallel_group(*group)?.first());
            let is_marker = markers.any(|marker| marker.key == header.key());
            if is_marker {
                return ReportMatch::Unselected;
            }
            return ReportMatch::mismatch_if_ran(header).unwrap_or(ReportMatch::Unselected);
        }
        let Some(current) = self.current.as_mut() else {
            // An interrupted process may still report skipped specs after it was told that there are no more groups.
            return if header.was_skipped_without_running() {
                ReportMatch::Ignored
            } else {
                ReportMatch::Mismatch(format!(
                    "{} was reported although no group was handed out",
                    header.key()
                ))
            };
        };
        let attempt = current.attempt;
        let group = self.suite_map.parallel_group(attempt.group).unwrap_or_default();
        let Some(expected) = group.get(current.reported as usize) else {
            return ReportMatch::Mismatch(format!(
                "group {} gave more reports than its {} specs: {}",
                attempt.group,
                group.len(),
                header.key()
            ));
        };
        if !self.suite_map.is_report_of(expected, &header.key()) {
            return ReportMatch::Mismatch(format!(
                "group {} should have run {}, but {} was reported",
                attempt.group,
                expected.key,
                header.key()
            ));
        }
        let ordinal = current.reported;
        current.reported += 1;
        if current.is_discarded {
            return ReportMatch::Ignored;
        }
        if !expected.selected
            && let Some(mismatch) = ReportMatch::mismatch_if_ran(header)
        {
            return mismatch;
        }
        if expected.selected && header.was_skipped_without_running() && held_back != Some(attempt) {
            current.is_discarded = true;
            return ReportMatch::NotRun { attempt };
        }
        ReportMatch::Report { attempt, ordinal, expected: expected.clone() }
    }

    /// Ignores the rest of the running group.
    pub(super) fn discard_current(&mut self, attempt: AttemptId) {
        if let Some(current) = self.current.as_mut().filter(|c| c.attempt == attempt) {
            current.is_discarded = true;
        }
    }

    pub(super) fn mark_failed(&mut self, attempt: AttemptId) {
        if let Some(current) = self.current.as_mut().filter(|c| c.attempt == attempt) {
            current.failed = true;
        }
    }

    /// Whether a spec of the attempt has failed so far.
    pub(super) fn has_failed(&self, attempt: AttemptId) -> bool {
        self.current.as_ref().is_some_and(|c| c.attempt == attempt && c.failed)
    }

    fn start(&mut self, attempt: AttemptId) -> (Answer, AttemptId) {
        self.current = Some(CurrentGroup {
            attempt,
            reported: 0,
            has_started_spec: false,
            failed: false,
            is_discarded: false,
        });
        self.has_requested_group = true;
        if self.invariant_markers.contains(&attempt.group) {
            self.unselected.retain(|group| *group != attempt.group);
        }
        (Answer::counter(attempt.group.0), attempt)
    }

    pub(super) fn no_more_groups_answer(&self) -> Answer {
        Answer::counter(NO_MORE_GROUPS)
    }
}

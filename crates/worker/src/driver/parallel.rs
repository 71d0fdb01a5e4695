//! The parallel part of a process: `/counter`, and the reports of its groups.

use std::collections::VecDeque;
use std::sync::Arc;

use multibeam_ginkgo::protocol::{Answer, NO_GROUP};
use multibeam_ginkgo::spec::SpecHeader;
use multibeam_model::{AttemptId, GroupId};

use super::convert::is_own_failure;
use super::reports::{Placed, Running};
use super::{Expected, Output, SuiteMap, Ticket};

/// How `/counter` is answered.
#[derive(Debug)]
pub(super) enum Counter {
    /// The request is answered at once. Holds the attempt that begins with the answer, if any.
    Answer(Answer, Option<AttemptId>),
    /// When a group comes. `wants` says that the coordinator has to be asked for one.
    Held { wants: bool },
}

/// A group that the process runs.
#[derive(Debug)]
struct Current {
    attempt: AttemptId,
    /// How many reports the group has so far.
    reported: u32,
    /// Whether the process has asked whether to stop, which it does before each spec that it runs.
    active: bool,
    failed: bool,
    /// Whether a spec has failed by itself. The group then counts even if Ginkgo passes over its rest.
    keeps_results: bool,
    /// Whether the rest is ignored, because a selected spec was skipped or the cluster was lost.
    void: bool,
}

/// The groups of one process.
#[derive(Debug, Default)]
pub(super) struct Parallel {
    map: Arc<SuiteMap>,
    queue: VecDeque<AttemptId>,
    current: Option<Current>,
    held: Option<Ticket>,
    no_more: bool,
    asked: bool,
    /// Groups without a selected spec. The process goes through them last, so that its reporting nodes see them.
    pub(super) unselected: VecDeque<GroupId>,
    /// Whether the process has begun with the groups in `unselected`.
    is_at_unselected: bool,
    /// Those of these groups that are selected, and so run.
    pub(super) markers: Vec<GroupId>,
}

impl Parallel {
    pub(super) fn new(map: Arc<SuiteMap>) -> Self {
        Self { map, ..Self::default() }
    }

    /// Whether another group may be queued.
    pub(super) fn has_room(&self) -> bool {
        self.queue.is_empty() && !self.no_more
    }

    /// Whether the process has come to its first group.
    pub(super) fn has_begun(&self) -> bool {
        self.asked
    }

    /// Whether the process runs a group, as far as is known.
    pub(super) fn is_running(&self) -> bool {
        self.current.as_ref().is_some_and(|current| {
            let group = self.map.parallel_group(current.attempt.group).unwrap_or_default();
            (current.reported as usize) < group.len()
        })
    }

    pub(super) fn note_activity(&mut self) {
        if let Some(current) = &mut self.current {
            current.active = true;
        }
    }

    /// The specs without a report in a group that the process is known to have begun.
    pub(super) fn unreported(&self) -> &[Expected] {
        let begun = self.current.as_ref().filter(|group| group.active || group.reported > 0);
        let rest = begun.and_then(|current| {
            self.map.parallel_group(current.attempt.group)?.get(current.reported as usize..)
        });
        rest.unwrap_or_default()
    }

    /// The group that the process runs, unless that no longer counts.
    pub(super) fn running(&self) -> Option<Running<'_>> {
        let current = self.current.as_ref().filter(|current| !current.void)?;
        let group = self.map.parallel_group(current.attempt.group)?;
        Running::new(current.attempt, group, current.reported as usize)
    }

    /// Whether the process has no group and will get no more.
    pub(super) fn is_over(&self) -> bool {
        self.no_more && self.queue.is_empty() && !self.is_running()
    }

    pub(super) fn counter(&mut self, ticket: Ticket) -> Counter {
        if let Some(current) = &self.current
            && current.reported == 0
            && !current.void
        {
            // Go's client retries a request whose connection broke.
            return Counter::Answer(Answer::counter(current.attempt.group.0), None);
        }
        match self.queue.pop_front() {
            Some(attempt) => {
                let (answer, attempt) = self.start(attempt);
                Counter::Answer(answer, Some(attempt))
            }
            None if self.no_more => {
                self.current = None;
                Counter::Answer(self.next_unselected(), None)
            }
            None => {
                self.held = Some(ticket);
                Counter::Held { wants: !std::mem::replace(&mut self.asked, true) }
            }
        }
    }

    /// Queues an attempt, or begins it at once if the process waits for one.
    pub(super) fn hand_out(&mut self, attempt: AttemptId) -> Option<(Ticket, Answer, AttemptId)> {
        match self.held.take() {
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

    /// There are no more groups: the process is told so once its queue is empty.
    pub(super) fn no_more(&mut self) -> Option<Output> {
        self.no_more = true;
        let ticket = self.held.take()?;
        self.current = None;
        Some(Output::Answer(ticket, self.next_unselected()))
    }

    fn next_unselected(&mut self) -> Answer {
        let Some(group) = self.unselected.pop_front() else { return self.past_the_end() };
        self.is_at_unselected = true;
        Answer::counter(group.0)
    }

    /// Takes an attempt out of the queue. Returns whether it was there.
    pub(super) fn take_back(&mut self, attempt: AttemptId) -> bool {
        let before = self.queue.len();
        self.queue.retain(|queued| *queued != attempt);
        self.queue.len() < before
    }

    /// Takes all attempts out of the queue.
    pub(super) fn drop_queue(&mut self) -> Vec<AttemptId> {
        self.unselected.clear();
        self.queue.drain(..).collect()
    }

    /// Finds out where a spec report belongs.
    pub(super) fn place(&mut self, header: &SpecHeader) -> Placed {
        if self.is_at_unselected && self.current.is_none() {
            let mut markers =
                self.markers.iter().filter_map(|group| self.map.parallel_group(*group)?.first());
            let is_marker = markers.any(|marker| marker.key == header.key());
            return Placed::ran_unselected(header)
                .filter(|_| !is_marker)
                .unwrap_or(Placed::Unselected);
        }
        let Some(current) = self.current.as_mut() else {
            // After "no more" an interrupted process may still report skipped specs.
            return if header.was_passed_over() {
                Placed::Ignored
            } else {
                Placed::Mismatch(format!(
                    "{} was reported although no group was handed out",
                    header.key()
                ))
            };
        };
        let attempt = current.attempt;
        let group = self.map.parallel_group(attempt.group).unwrap_or_default();
        let Some(expected) = group.get(current.reported as usize) else {
            return Placed::Mismatch(format!(
                "group {} gave more reports than its {} specs: {}",
                attempt.group,
                group.len(),
                header.key()
            ));
        };
        if !self.map.is_report_of(expected, &header.key()) {
            return Placed::Mismatch(format!(
                "group {} should have run {}, but {} was reported",
                attempt.group,
                expected.key,
                header.key()
            ));
        }
        let ordinal = current.reported;
        current.reported += 1;
        if current.void {
            return Placed::Ignored;
        }
        if !expected.selected
            && let Some(mismatch) = Placed::ran_unselected(header)
        {
            return mismatch;
        }
        current.keeps_results |= is_own_failure(header);
        if expected.selected && header.was_passed_over() && !current.keeps_results {
            current.void = true;
            return Placed::NotRun { attempt, ordinal };
        }
        Placed::Report { attempt, ordinal, expected: expected.clone() }
    }

    /// Ignores the rest of the running group.
    pub(super) fn lose_current(&mut self, attempt: AttemptId) {
        if let Some(current) = self.current.as_mut().filter(|c| c.attempt == attempt) {
            current.void = true;
        }
    }

    pub(super) fn note_failure(&mut self, attempt: AttemptId) {
        if let Some(current) = self.current.as_mut().filter(|c| c.attempt == attempt) {
            current.failed = true;
        }
    }

    /// Whether a spec of the attempt has failed so far.
    pub(super) fn failed(&self, attempt: AttemptId) -> bool {
        self.current.as_ref().is_some_and(|c| c.attempt == attempt && c.failed)
    }

    fn start(&mut self, attempt: AttemptId) -> (Answer, AttemptId) {
        self.current = Some(Current {
            attempt,
            reported: 0,
            active: false,
            failed: false,
            keeps_results: false,
            void: false,
        });
        self.asked = true;
        if self.markers.contains(&attempt.group) {
            self.unselected.retain(|group| *group != attempt.group);
        }
        (Answer::counter(attempt.group.0), attempt)
    }

    pub(super) fn past_the_end(&self) -> Answer {
        Answer::counter(NO_GROUP)
    }
}

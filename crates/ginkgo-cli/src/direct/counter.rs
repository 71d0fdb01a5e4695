//! Decides which group (one spec, or an Ordered container) a Ginkgo process runs next: long groups first, and the
//! others in Ginkgo's order.
//!
//! A process asks for a group index, and stops when it gets one that is out of range. Ginkgo does not report the number
//! of groups, and the expected durations may come from an older version of the suite. A group is known to exist only
//! once a spec of that group, or of a later group, has been reported. Any higher index is a *guess*, and a wrong guess
//! stops its process early. So at least one process is never given an out-of-order guess. That process can take all
//! remaining indexes, and each group runs exactly once, even if the durations are wrong.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A group that takes less time than this keeps its place in Ginkgo's order.
pub(super) const MIN_LONG_GROUP_TIME: Duration = Duration::from_millis(25);

/// A group is long if it takes at least `total time / processes / LONG_GROUP_DIVISOR`.
const LONG_GROUP_DIVISOR: u32 = 50;

#[derive(Debug, Default)]
pub(super) struct GroupCounter {
    processes: usize,
    /// The long groups that are still to run, the longest first.
    long_groups: Vec<u32>,
    /// The short group with the highest index. It is the first guess: it finishes quickly, and its report proves that
    /// all lower indexes exist.
    last_short_group: Option<u32>,
    /// Every index below this one has been assigned.
    next_in_order: u32,
    /// The indexes that were handed out ahead of their turn.
    assigned_early: BTreeSet<u32>,
    /// The suite has at least this many groups.
    min_group_count: u32,
    /// The index most recently assigned to each process.
    index_by_process: BTreeMap<usize, u32>,
}

impl GroupCounter {
    /// A counter for groups with these expected durations. Without any, it counts from zero as Ginkgo does.
    pub(super) fn new(expected: &[Duration], processes: usize) -> Self {
        let total =
            expected.iter().fold(Duration::ZERO, |sum, duration| sum.saturating_add(*duration));
        let threshold = (total / LONG_GROUP_DIVISOR / processes as u32).max(MIN_LONG_GROUP_TIME);
        let (mut long_groups, short): (Vec<u32>, Vec<u32>) =
            (0..expected.len() as u32).partition(|index| expected[*index as usize] >= threshold);
        long_groups.sort_by_key(|index| Reverse(expected[*index as usize]));
        let last_short_group = if long_groups.is_empty() { None } else { short.last().copied() };
        Self { processes, long_groups, last_short_group, ..Self::default() }
    }

    /// The next index for a process.
    pub(super) fn assign_next_group(&mut self, process: usize) -> u32 {
        self.index_by_process.remove(&process);
        let index = self.next_early().unwrap_or(self.next_in_order);
        self.long_groups.retain(|long| *long != index);
        self.assigned_early.insert(index);
        while self.assigned_early.remove(&self.next_in_order) {
            self.next_in_order += 1;
        }
        self.index_by_process.insert(process, index);
        index
    }

    /// Notes that a process has reported a spec, which proves that its group exists. Returns the group's index.
    pub(super) fn confirm_current_group(&mut self, process: usize) -> Option<u32> {
        let index = *self.index_by_process.get(&process)?;
        self.min_group_count = self.min_group_count.max(index + 1);
        Some(index)
    }

    /// Falls back to Ginkgo's order. Called when a process stops asking for groups, because a process that stops before
    /// all long groups are assigned means that a guess was wrong or the run is failing.
    pub(super) fn stop_guessing(&mut self) {
        self.long_groups.clear();
        self.last_short_group = None;
    }

    /// The next index to assign ahead of Ginkgo's order, if any is safe to assign.
    fn next_early(&self) -> Option<u32> {
        let guesses =
            self.index_by_process.values().filter(|index| **index >= self.min_group_count).count();
        let mut may_guess = guesses + 1 < self.processes;
        if let Some(last_short_group) = self
            .last_short_group
            .filter(|last_short_group| *last_short_group >= self.min_group_count)
        {
            if may_guess
                && last_short_group >= self.next_in_order
                && !self.assigned_early.contains(&last_short_group)
            {
                return Some(last_short_group);
            }
            may_guess = false;
        }
        self.long_groups.iter().copied().find(|index| may_guess || *index < self.min_group_count)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Simulates a run in virtual time. Returns the groups that ran, and when the last one ended.
    fn simulate(
        expected: &[u64],
        actual: &[u64],
        processes: usize,
        reports_exits: bool,
    ) -> (Vec<u32>, u64) {
        let expected = Vec::from_iter(expected.iter().map(|ms| Duration::from_millis(*ms)));
        let mut counter = GroupCounter::new(&expected, processes);
        let mut free = BTreeSet::from_iter((0..processes).map(|process| (0, process)));
        let (mut ran, mut end) = (Vec::new(), 0);
        while let Some((now, process)) = free.pop_first() {
            end = now;
            counter.confirm_current_group(process);
            let index = counter.assign_next_group(process);
            if let Some(duration) = actual.get(index as usize) {
                ran.push(index);
                free.insert((now + duration, process));
            } else if reports_exits {
                counter.stop_guessing();
            }
        }
        (ran, end)
    }

    #[test]
    fn a_long_group_starts_early_wherever_it_is() {
        for position in [50, 99, 100] {
            let mut groups = vec![10; 101];
            groups[position] = 1000;
            assert!(simulate(&[], &groups, 2, true).1 >= 1250);
            assert!(simulate(&groups, &groups, 2, true).1 <= 1020, "{position}");
        }
    }

    proptest! {
        #[test]
        fn each_group_runs_once_whatever_was_expected(
            expected in prop::collection::vec(0..100u64, 0..20),
            real in prop::collection::vec(0..100u64, 0..20),
            processes in 2..6usize,
            is_told: bool,
        ) {
            let (mut ran, _) = simulate(&expected, &real, processes, is_told);
            ran.sort_unstable();
            prop_assert_eq!(ran, Vec::from_iter(0..real.len() as u32));
        }
    }
}

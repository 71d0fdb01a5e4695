//! Decides which group of specs a process runs next: long ones first, and the others in Ginkgo's order.
//!
//! A process asks for the index of a group, and ends when it gets one that its suite does not have. Nobody tells how many
//! groups there are, and the durations may be those of an older suite. So an index beyond all that were reported is a
//! guess, which can cost a process. One process always goes without a guess. That process takes every index that is left,
//! so each group runs exactly once, whatever the durations say.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A group that takes less time than this keeps its place in Ginkgo's order.
pub(super) const MIN_LONG: Duration = Duration::from_millis(25);

/// A group is long if it takes at least 1/`PARTS` of the work of a process.
const PARTS: u32 = 50;

#[derive(Debug, Default)]
pub(super) struct Counter {
    processes: usize,
    /// The long groups that are still to run, the longest first.
    long: Vec<u32>,
    /// The last of the short groups. It is the first guess, because its report soon proves that those before it exist.
    scout: Option<u32>,
    /// Every index below this one is handed out.
    next_in_order: u32,
    /// The indexes that were handed out ahead of their turn.
    early: BTreeSet<u32>,
    /// The suite has at least this many groups.
    proven: u32,
    /// The last index of each process.
    current: BTreeMap<usize, u32>,
}

impl Counter {
    /// A counter for groups with these expected durations. Without any, it counts from zero as Ginkgo does.
    pub(super) fn new(expected: &[Duration], processes: usize) -> Self {
        let all = expected.iter().fold(Duration::ZERO, |sum, took| sum.saturating_add(*took));
        let limit = (all / PARTS / processes as u32).max(MIN_LONG);
        let (mut long, short): (Vec<u32>, Vec<u32>) =
            (0..expected.len() as u32).partition(|index| expected[*index as usize] >= limit);
        long.sort_by_key(|index| Reverse(expected[*index as usize]));
        let scout = short.last().copied().filter(|_| !long.is_empty());
        Self { processes, long, scout, ..Self::default() }
    }

    /// The next index for a process.
    pub(super) fn next(&mut self, process: usize) -> u32 {
        self.current.remove(&process);
        let index = self.next_early().unwrap_or(self.next_in_order);
        self.long.retain(|long| *long != index);
        self.early.insert(index);
        while self.early.remove(&self.next_in_order) {
            self.next_in_order += 1;
        }
        self.current.insert(process, index);
        index
    }

    /// Notes that a process has reported a spec, which proves that its group exists. Returns the group's index.
    pub(super) fn confirm(&mut self, process: usize) -> Option<u32> {
        let index = *self.current.get(&process)?;
        self.proven = self.proven.max(index + 1);
        Some(index)
    }

    /// Falls back to Ginkgo's order, as a process will not ask again. If long groups are left, a guess was wrong or the run
    /// fails.
    pub(super) fn stop_guessing(&mut self) {
        self.long.clear();
        self.scout = None;
    }

    fn next_early(&self) -> Option<u32> {
        let guesses = self.current.values().filter(|index| **index >= self.proven).count();
        let mut may_guess = guesses + 1 < self.processes;
        if let Some(scout) = self.scout.filter(|scout| *scout >= self.proven) {
            if may_guess && scout >= self.next_in_order && !self.early.contains(&scout) {
                return Some(scout);
            }
            may_guess = false;
        }
        self.long.iter().copied().find(|index| may_guess || *index < self.proven)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Plays a run in virtual time. Returns the groups that ran, and when the last one ended.
    fn play(expected: &[u64], real: &[u64], processes: usize, is_told: bool) -> (Vec<u32>, u64) {
        let expected = Vec::from_iter(expected.iter().map(|ms| Duration::from_millis(*ms)));
        let mut counter = Counter::new(&expected, processes);
        let mut free = BTreeSet::from_iter((0..processes).map(|process| (0, process)));
        let (mut ran, mut end) = (Vec::new(), 0);
        while let Some((now, process)) = free.pop_first() {
            end = now;
            counter.confirm(process);
            let index = counter.next(process);
            if let Some(took) = real.get(index as usize) {
                ran.push(index);
                free.insert((now + took, process));
            } else if is_told {
                counter.stop_guessing();
            }
        }
        (ran, end)
    }

    #[test]
    fn a_long_group_starts_early_wherever_it_is() {
        for place in [50, 99, 100] {
            let mut groups = vec![10; 101];
            groups[place] = 1000;
            assert!(play(&[], &groups, 2, true).1 >= 1250);
            assert!(play(&groups, &groups, 2, true).1 <= 1020, "{place}");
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
            let (mut ran, _) = play(&expected, &real, processes, is_told);
            ran.sort_unstable();
            prop_assert_eq!(ran, Vec::from_iter(0..real.len() as u32));
        }
    }
}

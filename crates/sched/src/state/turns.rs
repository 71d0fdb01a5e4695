//! The order that the suite's priorities give to the parallel groups that wait.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::GroupId;

/// The turns of a target's groups. A lower turn begins first. Without priorities this holds nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Turns {
    /// Groups that are not listed have turn 0.
    by_group: BTreeMap<GroupId, u32>,
    /// The groups of the pool by turn, longest first.
    waiting: BTreeSet<(u32, Reverse<Duration>, GroupId)>,
}

impl Turns {
    pub(crate) fn new(by_group: BTreeMap<GroupId, u32>) -> Self {
        Self { by_group, waiting: BTreeSet::new() }
    }

    fn turn_of(&self, group: GroupId) -> u32 {
        self.by_group.get(&group).copied().unwrap_or_default()
    }

    pub(crate) fn enqueue(&mut self, group: GroupId, expected: Duration) {
        if !self.by_group.is_empty() {
            self.waiting.insert((self.turn_of(group), Reverse(expected), group));
        }
    }

    pub(crate) fn dequeue(&mut self, group: GroupId, expected: Duration) {
        self.waiting.remove(&(self.turn_of(group), Reverse(expected), group));
    }

    /// A suitable group whose turn comes before that of `group`. Of those with the earliest turn it is the
    /// longest that takes no longer than `most`, or else the shortest.
    pub(crate) fn before(
        &self,
        group: GroupId,
        most: Duration,
        suits: impl Fn(&GroupId) -> bool,
    ) -> Option<GroupId> {
        let start = |turn, time| (turn, Reverse(time), GroupId(0));
        let mut earlier = self.waiting.range(..start(self.turn_of(group), Duration::MAX));
        let (turn, ..) = *earlier.find(|(.., group)| suits(group))?;
        let fitting = self.waiting.range(start(turn, most)..start(turn + 1, Duration::MAX));
        let longer = self.waiting.range(start(turn, Duration::MAX)..start(turn, most));
        fitting.chain(longer.rev()).map(|(.., group)| *group).find(|group| suits(group))
    }

    /// Whether no group waits whose turn comes after that of `group`.
    pub(crate) fn is_last(&self, group: GroupId) -> bool {
        self.waiting.last().is_none_or(|(turn, ..)| *turn <= self.turn_of(group))
    }
}

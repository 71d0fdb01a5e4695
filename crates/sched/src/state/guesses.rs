//! The parallel groups that wait and whose duration is a guess.
//!
//! A long group that begins late delays the whole run, and the specs of one container tend to be
//! equally long. So among equal guesses, containers of which no group has ended come first. The
//! others follow in the order of their longest group so far.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::GroupId;

/// The guess for a group, the longest time in its container, and the group.
type Place = (Reverse<Duration>, Reverse<Duration>, GroupId);

/// The guessed groups of a target's pool, in the order in which they should begin.
#[derive(Clone, Debug, Default)]
pub(crate) struct Guesses {
    /// The container of each group. A group that is not listed learns nothing from others.
    containers: BTreeMap<GroupId, u32>,
    /// The time of the longest group that has ended, by container.
    longest: BTreeMap<u32, Duration>,
    /// The guesses for the groups that wait, by container.
    members: BTreeMap<u32, BTreeMap<GroupId, Duration>>,
    waiting: BTreeSet<Place>,
}

impl Guesses {
    pub(crate) fn new(containers: BTreeMap<GroupId, u32>) -> Self {
        Self { containers, ..Self::default() }
    }

    fn place(&self, group: GroupId, guess: Duration) -> Place {
        let container = self.containers.get(&group);
        let longest = container.and_then(|container| self.longest.get(container));
        (Reverse(guess), Reverse(longest.copied().unwrap_or(Duration::MAX)), group)
    }

    pub(crate) fn enqueue(&mut self, group: GroupId, guess: Duration) {
        self.waiting.insert(self.place(group, guess));
        if let Some(container) = self.containers.get(&group) {
            self.members.entry(*container).or_default().insert(group, guess);
        }
    }

    pub(crate) fn dequeue(&mut self, group: GroupId, guess: Duration) {
        self.waiting.remove(&self.place(group, guess));
        if let Some(container) = self.containers.get(&group) {
            self.members.entry(*container).or_default().remove(&group);
        }
    }

    /// Learns from a group that has its result. A lost attempt does not show how long it is.
    pub(crate) fn learn(&mut self, group: GroupId, took: Duration) {
        let Some(&container) = self.containers.get(&group) else { return };
        if self.longest.get(&container).is_some_and(|longest| *longest >= took) {
            return;
        }
        for (&member, &guess) in self.members.get(&container).into_iter().flatten() {
            self.waiting.remove(&self.place(member, guess));
            self.waiting.insert((Reverse(guess), Reverse(took), member));
        }
        self.longest.insert(container, took);
    }

    /// The groups whose guess is at most `most`.
    pub(crate) fn up_to(&self, most: Duration) -> impl Iterator<Item = GroupId> {
        let from = (Reverse(most), Reverse(Duration::MAX), GroupId(0));
        self.waiting.range(from..).map(|(.., group)| *group)
    }

    /// The suitable group that should begin instead of `group`, if that is one of the guessed ones.
    pub(crate) fn instead_of(
        &self,
        group: GroupId,
        expected: Duration,
        suits: impl Fn(&GroupId) -> bool,
    ) -> Option<GroupId> {
        let place = self.waiting.get(&self.place(group, expected))?;
        let earlier = self.waiting.range((place.0, Reverse(Duration::MAX), GroupId(0))..*place);
        earlier.map(|(.., group)| *group).find(suits)
    }

    pub(crate) fn len(&self) -> usize {
        self.waiting.len()
    }
}

//! The queue of waiting groups, in start order, split into batches of one [`GroupKind`]. A group is a single spec or an
//! Ordered container.
//!
//! Groups of one kind are eligible for the same processes. The scheduler therefore checks only one group per batch, and
//! its cost does not grow with the number of groups.
//!
//! Long groups come first. Ties between guessed durations are broken by Ginkgo container, because the specs of a
//! container tend to be equally long. Containers with no finished group come first, since they may be long. The rest
//! are ordered by their longest finished group.

use std::cell::Cell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use multibeam_model::GroupId;

use super::group::GroupKind;

thread_local! {
    /// How many pooled groups this thread has visited, in debug builds. Tests use it to check the cost of scheduling.
    pub static POOL_VISIT_COUNT: Cell<u64> = const { Cell::new(0) };
}

fn count_visit(rank: &GroupRank) -> GroupRank {
    if cfg!(debug_assertions) {
        POOL_VISIT_COUNT.set(POOL_VISIT_COUNT.get() + 1);
    }
    *rank
}

/// The sort key of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GroupRank {
    pub(crate) expected: Reverse<Duration>,
    longest_in_container: Reverse<Duration>,
    pub(crate) id: GroupId,
}

/// Groups of one kind. It is never empty.
#[derive(Clone, Debug, Default)]
pub(crate) struct GroupBatch {
    ranks: BTreeSet<GroupRank>,
    /// The ranks by priority, if the suite has priorities.
    by_priority: BTreeSet<(u32, GroupRank)>,
    /// The total expected duration of the groups.
    pub(crate) total_duration: Duration,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct GroupPool {
    batches: BTreeMap<Arc<GroupKind>, GroupBatch>,
    /// The kind, rank, and weighted duration of each group.
    entries: BTreeMap<GroupId, (Arc<GroupKind>, GroupRank, Duration)>,
    /// The sum of the expected durations, each multiplied by its group's load weight.
    pub(crate) weighted_time: Duration,
    /// The priority of each group, 0 by default. A lower number is more urgent.
    pub(crate) priorities: BTreeMap<GroupId, u32>,
    /// The container of each group. The rank of an unlisted group does not depend on other groups.
    containers: BTreeMap<GroupId, u32>,
    /// For each container: the duration of its longest finished group, and all its groups.
    members: BTreeMap<u32, (Option<Duration>, Vec<GroupId>)>,
}

impl GroupRank {
    /// The first possible rank of a group with this expected duration.
    fn first(expected: Duration) -> Self {
        let longest_in_container = Reverse(Duration::MAX);
        Self { expected: Reverse(expected), longest_in_container, id: GroupId(0) }
    }
}

impl GroupBatch {
    pub(crate) fn len(&self) -> usize {
        self.ranks.len()
    }

    /// The groups that are expected to take at most `max_duration`, in order.
    pub(crate) fn groups_no_longer_than(
        &self,
        max_duration: Duration,
    ) -> impl Iterator<Item = GroupRank> {
        self.ranks.range(GroupRank::first(max_duration)..).map(count_visit)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = GroupId> {
        self.ranks.iter().map(|rank| count_visit(rank).id)
    }

    /// Finds a group that satisfies `is_eligible` and is more urgent than `priority`. Among the most urgent such
    /// groups, picks the longest within `max_duration`, or else the shortest. Also returns a key for comparing the
    /// choices of several batches, where lower is better.
    pub(crate) fn best_with_higher_priority(
        &self,
        priority: u32,
        max_duration: Duration,
        is_eligible: impl Fn(&GroupRank) -> bool,
    ) -> Option<((u32, Duration), GroupRank)> {
        let first_key_of = |priority| (priority, GroupRank::first(Duration::MAX));
        let (priority, _) = *self
            .by_priority
            .range(..first_key_of(priority))
            .find(|(_, rank)| is_eligible(rank))?;
        let fitting = self
            .by_priority
            .range((priority, GroupRank::first(max_duration))..first_key_of(priority + 1));
        let longer = self
            .by_priority
            .range(first_key_of(priority)..(priority, GroupRank::first(max_duration)));
        let (_, rank) = *fitting.chain(longer.rev()).find(|(_, rank)| is_eligible(rank))?;
        Some(((priority, rank.expected.0.saturating_sub(max_duration)), rank))
    }
}

impl GroupPool {
    pub(crate) fn set_containers(&mut self, containers: BTreeMap<GroupId, u32>) {
        containers
            .iter()
            .for_each(|(id, container)| self.members.entry(*container).or_default().1.push(*id));
        self.containers = containers;
    }

    /// Adds a group that is not in the pool.
    pub(super) fn insert(
        &mut self,
        id: GroupId,
        kind: Arc<GroupKind>,
        expected: Duration,
        weighted_time: Duration,
    ) {
        let container = if kind.has_guessed_duration { self.containers.get(&id) } else { None };
        let longest = container
            .and_then(|container_id| self.members[container_id].0)
            .unwrap_or(Duration::MAX);
        let rank =
            GroupRank { expected: Reverse(expected), longest_in_container: Reverse(longest), id };
        let priority = (!self.priorities.is_empty()).then(|| self.priority_of(id));
        let entry = self.batches.entry(kind);
        self.entries.insert(id, (Arc::clone(entry.key()), rank, weighted_time));
        let batch = entry.or_default();
        batch.ranks.insert(rank);
        batch.by_priority.extend(priority.map(|priority| (priority, rank)));
        batch.total_duration += expected;
        self.weighted_time += weighted_time;
    }

    /// Removes a group, and returns the values that were passed to [`Self::insert`].
    pub(super) fn remove(&mut self, id: GroupId) -> Option<(Arc<GroupKind>, Duration, Duration)> {
        let (kind, rank, weighted_time) = self.entries.remove(&id)?;
        let priority = self.priority_of(id);
        let batch = self.batches.get_mut(&kind)?;
        batch.ranks.remove(&rank);
        batch.by_priority.remove(&(priority, rank));
        batch.total_duration -= rank.expected.0;
        self.weighted_time -= weighted_time;
        if batch.ranks.is_empty() {
            self.batches.remove(&kind);
        }
        Some((kind, rank.expected.0, weighted_time))
    }

    /// Records a finished group's duration, and reranks the groups of the same container whose durations are guessed.
    /// Do not call this for a lost attempt, whose true duration is unknown.
    pub(crate) fn record_duration(&mut self, id: GroupId, duration: Duration) {
        let container = self.containers.get(&id).and_then(|entry| self.members.get_mut(entry));
        let Some((longest, members)) = container.filter(|entry| entry.0 < Some(duration)) else {
            return;
        };
        *longest = Some(duration);
        let is_guess =
            |id: &GroupId| self.entries.get(id).is_some_and(|entry| entry.0.has_guessed_duration);
        for id in members.iter().copied().filter(is_guess).collect::<Vec<_>>() {
            if let Some((kind, expected, weighted_time)) = self.remove(id) {
                self.insert(id, kind, expected, weighted_time);
            }
        }
    }

    pub(crate) fn batches(&self) -> impl Iterator<Item = (&GroupKind, &GroupBatch)> {
        self.batches.iter().map(|(kind, batch)| (&**kind, batch))
    }

    /// How many groups are of these kinds.
    pub(crate) fn count(&self, predicate: impl Fn(&GroupKind) -> bool) -> usize {
        self.batches().filter(|(kind, _)| predicate(kind)).map(|(_, batch)| batch.len()).sum()
    }

    /// All groups, in no order.
    pub(crate) fn ranks(&self) -> impl Iterator<Item = GroupRank> {
        self.entries.values().map(|(_, rank, _)| count_visit(rank))
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(crate) fn contains(&self, id: GroupId) -> bool {
        self.entries.contains_key(&id)
    }

    /// How long all groups should take together.
    pub(crate) fn total_duration(&self) -> Duration {
        self.batches.values().map(|batch| batch.total_duration).sum()
    }

    /// How long the longest group should take.
    pub(crate) fn longest_duration(&self) -> Duration {
        let firsts = self.batches.values().filter_map(|batch| batch.ranks.first());
        firsts.map(|rank| rank.expected.0).max().unwrap_or_default()
    }

    pub(crate) fn priority_of(&self, id: GroupId) -> u32 {
        self.priorities.get(&id).copied().unwrap_or_default()
    }

    /// Whether no group is less urgent than this one.
    pub(crate) fn has_lowest_priority(&self, id: GroupId) -> bool {
        let mut lasts = self.batches.values().filter_map(|batch| batch.by_priority.last());
        lasts.all(|(priority, _)| *priority <= self.priority_of(id))
    }
}

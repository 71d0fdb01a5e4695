//! Computes the order in which a suite runs its specs, by Ginkgo's own rules.
//!
//! A *group* is one spec, or all specs of an Ordered container. Process 1 of a parallel run reports two lists: the
//! parallel groups, and the serial specs without their grouping. Two things remain unknown: how a single process would
//! interleave the lists, and the order with other seeds. Both follow from how Ginkgo orders specs: it sorts the groups
//! by location and text, and shuffles them with the seed. So a guess about which serial containers are Ordered is right
//! if it reproduces both lists.

mod ranks;
mod shuffle;
mod subsets;
mod timings;

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use self::ranks::dense_ranks;
pub use self::shuffle::permutation;
use self::subsets::index_subsets;
pub use self::timings::GroupTimings;
use crate::probe::{ListedSpec, ProbeOutcome};
use crate::serial::AdjacentSpecPairs;
use crate::spec::{CodeLocation, SpecHeader};

/// Limit on the total number of groups sorted while testing guesses. It allows 128 guesses for a suite of Kubernetes'
/// size, and all guesses for a small one.
const MAX_GROUPS_SORTED: usize = 1 << 20;

/// A node in the suite's spec tree: the ancestor of `spec` at `depth`, where 1 is the outermost node. A depth of
/// `usize::MAX` means the spec itself.
#[derive(Debug, Clone, Copy)]
pub struct Node<'a> {
    spec: &'a SpecHeader,
    depth: usize,
}

/// Ginkgo's unit of shuffling: a spec, or all specs of an Ordered container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Group {
    /// The group's position after sorting. Groups with the same locations and texts share a rank.
    rank: usize,
    /// The rank of the outermost node around the group.
    outermost: usize,
    /// The highest priority of its specs.
    priority: Option<i64>,
    serial: bool,
    /// The index of the group's first spec among all that were reported.
    first: usize,
    length: usize,
}

impl Group {
    fn spec_range(&self) -> Range<usize> {
        self.first..self.first + self.length
    }
}

/// A suite's spec order, as observed by one probe (a run that lists the specs without running them).
#[derive(Clone, Debug)]
pub(crate) struct ObservedOrder<'a> {
    seed: i64,
    randomize_all: bool,
    /// All reported specs: those of the parallel groups, then the serial specs.
    listed: Vec<&'a ListedSpec>,
    parallel: Vec<Group>,
    serial: Vec<Group>,
    /// The serial containers that might be Ordered, because their specs were reported consecutively.
    containers: BTreeMap<Node<'a>, Group>,
}

/// Why the probes do not reveal the order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderInferenceError {
    /// A probe with another order is needed.
    Open,
    /// The suite does not follow Ginkgo's rules.
    Unknown,
}

/// The serial containers of a suite that are Ordered.
pub type OrderedContainers<'a> = BTreeSet<Node<'a>>;

impl<'a> ObservedOrder<'a> {
    /// Analyses what a probe reported.
    ///
    /// Ginkgo reports priorities only since 2.33.1, but Kubernetes v1.36 already prioritizes its slow specs. So if the
    /// reported priorities cannot reproduce the observed order, this gives priority to the specs labeled `Slow`, and
    /// keeps that assumption if it reproduces the order.
    pub(crate) fn from_probe(probe: &'a ProbeOutcome) -> Self {
        let is_slow = |spec: &SpecHeader| spec.labels().iter().any(|label| label == "Slow");
        let is_reproducible =
            |order: &Self| guess_ordered_containers(std::slice::from_ref(order)).is_ok();
        let reported = Self::as_reported(probe);
        if !probe.specs().any(|listed| is_slow(&listed.header)) || is_reproducible(&reported) {
            return reported;
        }
        let mut slow_first = reported.clone();
        let Self { listed, parallel, serial, containers, .. } = &mut slow_first;
        for group in parallel.iter_mut().chain(serial).chain(containers.values_mut()) {
            let specs = listed[group.spec_range()].iter();
            group.priority = specs.map(|listed| is_slow(&listed.header).into()).max();
        }
        if is_reproducible(&slow_first) { slow_first } else { reported }
    }

    /// Splits the probe's specs into groups and ranks the groups, using the priorities that Ginkgo reported.
    fn as_reported(probe: &'a ProbeOutcome) -> Self {
        let config = &probe.suite.header.suite_config;
        let listed: Vec<&ListedSpec> = probe.specs().collect();
        let first_serial = listed.len() - probe.serial.len();
        let leaf_node = |index: usize| Node { spec: &listed[index].header, depth: usize::MAX };

        let mut parallel = Vec::with_capacity(probe.parallel.len());
        let mut first = 0;
        for group in &probe.parallel {
            let node = match &group[..] {
                [_] => leaf_node(first),
                specs => Node { depth: shared_depth(specs), ..leaf_node(first) },
            };
            parallel.push((node, first, group.len()));
            first += group.len();
        }
        let serial: Vec<_> =
            (first_serial..listed.len()).map(|index| (leaf_node(index), index, 1)).collect();
        let containers = serial_containers(&listed, first_serial);

        let all_nodes = parallel.iter().chain(&serial).chain(&containers);
        let ranks = dense_ranks(
            &all_nodes.flat_map(|(node, ..)| [*node, node.outermost()]).collect::<Vec<_>>(),
        );
        let mut ranks = ranks.into_iter();
        let mut group = |(_, first, length): (Node<'a>, usize, usize)| Group {
            rank: ranks.next().unwrap_or_default(),
            outermost: ranks.next().unwrap_or_default(),
            priority: listed[first..first + length]
                .iter()
                .map(|listed| listed.header.spec_priority)
                .max(),
            serial: first >= first_serial,
            first,
            length,
        };
        Self {
            seed: config.random_seed,
            randomize_all: config.randomize_all_specs,
            parallel: parallel.into_iter().map(&mut group).collect(),
            serial: serial.into_iter().map(&mut group).collect(),
            containers: containers
                .into_iter()
                .map(|container| (container.0, group(container)))
                .collect(),
            listed,
        }
    }

    /// The seed, and whether all groups were shuffled.
    pub(crate) fn shuffle_settings(&self) -> (i64, bool) {
        (self.seed, self.randomize_all)
    }

    /// The priority of each parallel group, or `None` if shuffling with these priorities does not reproduce the
    /// observed order.
    pub(crate) fn consistent_priorities(&self) -> Option<Vec<i64>> {
        let is_reproducible = if self.randomize_all {
            guess_ordered_containers(std::slice::from_ref(self)).is_ok()
        } else {
            self.arrange_if_consistent(&self.containers.keys().copied().collect()).is_some()
        };
        is_reproducible
            .then(|| self.parallel.iter().map(|group| group.priority.unwrap_or_default()).collect())
    }

    /// The order in which a single process would run the specs, as positions in [`ProbeOutcome::specs`].
    ///
    /// # Errors
    /// [`OrderInferenceError`] if the set of Ordered containers is needed but unknown, or contradicts the reported
    /// order.
    pub(crate) fn single_process_order(
        &self,
        ordered: &Result<OrderedContainers<'_>, OrderInferenceError>,
    ) -> Result<Vec<usize>, OrderInferenceError> {
        if self.parallel.is_empty() || self.serial.is_empty() {
            return Ok((0..self.listed.len()).collect());
        }
        let groups = if self.randomize_all {
            let ordered = ordered.as_ref().map_err(|error| *error)?;
            self.arrange_if_consistent(ordered)
        } else {
            // If only outermost nodes are shuffled, it makes no difference which containers are Ordered.
            self.arrange_if_consistent(&self.containers.keys().copied().collect())
        };
        Ok(groups.ok_or(OrderInferenceError::Unknown)?.iter().flat_map(Group::spec_range).collect())
    }

    /// The specs that would follow each other if all groups were shuffled with `seed`.
    ///
    /// # Errors
    /// [`OrderInferenceError`] if `ordered` is unknown.
    pub(crate) fn neighbours(
        &self,
        ordered: &Result<OrderedContainers<'_>, OrderInferenceError>,
        seed: i64,
    ) -> Result<AdjacentSpecPairs, OrderInferenceError> {
        let ordered = ordered.as_ref().map_err(|error| *error)?;
        Ok(self.neighbours_among(&sort_and_shuffle(self.groups(ordered), seed, true)))
    }

    /// The specs that would follow each other if only outermost nodes were shuffled.
    pub(crate) fn neighbours_in_containers(&self, seed: i64) -> AdjacentSpecPairs {
        // It makes no difference which containers are Ordered.
        let ordered = self.containers.keys().copied().collect();
        self.neighbours_among(&sort_and_shuffle(self.groups(&ordered), seed, false))
    }

    /// The first spec of each parallel group if all groups were shuffled with `seed`. `None` if that depends on
    /// priorities, or on which containers are Ordered.
    pub(crate) fn shuffled_first_specs(&self, seed: i64) -> Option<Vec<&'a SpecHeader>> {
        let groups = self.groups(&OrderedContainers::new());
        let is_predictable =
            self.containers.is_empty() && groups.iter().all(|member| member.priority == Some(0));
        let parallel =
            sort_and_shuffle(groups, seed, true).into_iter().filter(|group| !group.serial);
        is_predictable.then(|| parallel.map(|group| &self.listed[group.first].header).collect())
    }

    fn neighbours_among(&self, groups: &[Group]) -> AdjacentSpecPairs {
        AdjacentSpecPairs::of(
            groups.iter().flat_map(Group::spec_range).map(|index| &self.listed[index].header),
        )
    }

    /// The groups in the order that a single process would have with another seed: whether each is serial, and
    /// its positions in [`ProbeOutcome::specs`].
    pub(crate) fn shuffled_groups(
        &self,
        ordered: &OrderedContainers<'_>,
        seed: i64,
    ) -> impl Iterator<Item = (bool, Range<usize>)> {
        let groups = sort_and_shuffle(self.groups(ordered), seed, self.randomize_all);
        groups.into_iter().map(|group| (group.serial, group.spec_range()))
    }

    /// The groups in reported order, with the serial specs of each container in `ordered` merged into one group.
    fn groups(&self, ordered: &OrderedContainers<'_>) -> Vec<Group> {
        let mut by_first_spec: BTreeMap<usize, Group> = BTreeMap::new();
        for (_, group) in self.containers.iter().filter(|(node, _)| ordered.contains(node)) {
            let longest = by_first_spec.entry(group.first).or_insert(*group);
            if longest.length < group.length {
                *longest = *group;
            }
        }
        let mut groups = self.parallel.clone();
        let mut next = 0;
        while let Some(single) = self.serial.get(next) {
            let group = by_first_spec.get(&single.first).unwrap_or(single);
            groups.push(*group);
            next += group.length;
        }
        groups
    }

    /// Sorts and shuffles the groups as a single process would, assuming that the containers in `ordered` are Ordered.
    /// Returns `None` if the result contradicts the reported order.
    fn arrange_if_consistent(&self, ordered: &OrderedContainers<'_>) -> Option<Vec<Group>> {
        let groups = self.groups(ordered);
        let (parallel, serial) = groups.split_at(self.parallel.len());
        let mut parallel = parallel.iter();
        let mut serial = serial.iter();
        let arranged = sort_and_shuffle(groups.clone(), self.seed, self.randomize_all);
        let listed = arranged.iter().map(|group| {
            let next = if group.serial { serial.next() } else { parallel.next() };
            next.filter(|next| next.rank == group.rank).copied()
        });
        listed.collect()
    }
}

/// All guesses about which serial containers are Ordered that are consistent with every order. Guesses with more
/// containers come first. The list is never empty.
///
/// # Errors
/// [`OrderInferenceError::Open`] if another probe is needed, and [`OrderInferenceError::Unknown`] if no guess is
/// consistent and more probes would not help.
pub(crate) fn guess_ordered_containers<'a>(
    orders: &[ObservedOrder<'a>],
) -> Result<Vec<OrderedContainers<'a>>, OrderInferenceError> {
    // If only outermost nodes are shuffled, any guess fits.
    let mut orders = orders.iter().filter(|order| order.randomize_all);
    let first = orders.next().ok_or(OrderInferenceError::Open)?;
    let others: Vec<&ObservedOrder<'_>> = orders.collect();
    let is_in_every_order =
        |node: &&Node<'_>| others.iter().all(|other| other.containers.contains_key(*node));
    let candidates: Vec<Node<'_>> =
        first.containers.keys().filter(is_in_every_order).copied().collect();

    let mut valid_guesses: Vec<(OrderedContainers<'_>, Vec<Group>)> = Vec::new();
    let max_guesses = MAX_GROUPS_SORTED / first.listed.len().max(1);
    for excluded_indices in index_subsets(candidates.len()).take(max_guesses.max(1)) {
        let unless_excluded = |(index, node): (usize, &Node<'a>)| {
            (!excluded_indices.contains(&index)).then_some(*node)
        };
        let guess: OrderedContainers<'_> =
            candidates.iter().enumerate().filter_map(unless_excluded).collect();
        let Some(groups) = first.arrange_if_consistent(&guess) else {
            continue;
        };
        // Two guesses give the same groups if they differ only in a container that is nested in an Ordered container.
        let is_duplicate =
            valid_guesses.iter().any(|(_, earlier_groups)| *earlier_groups == groups);
        if !is_duplicate && others.iter().all(|order| order.arrange_if_consistent(&guess).is_some())
        {
            valid_guesses.push((guess, groups));
        }
    }
    let error = if others.is_empty() && !candidates.is_empty() {
        OrderInferenceError::Open
    } else {
        OrderInferenceError::Unknown
    };
    if valid_guesses.is_empty() {
        Err(error)
    } else {
        Ok(valid_guesses.into_iter().map(|(guess, _)| guess).collect())
    }
}

/// Ginkgo's `OrderSpecs`: sorts groups, and shuffles them one by one or by their outermost nodes. Groups
/// with a high priority come first.
fn sort_and_shuffle(mut groups: Vec<Group>, seed: i64, randomize_all: bool) -> Vec<Group> {
    groups.sort_by_key(|group| group.rank);
    if randomize_all {
        let mut shuffled: Vec<Group> =
            permutation(seed, groups.len()).into_iter().map(|index| groups[index]).collect();
        shuffled.sort_by_key(|group| Reverse(group.priority));
        return shuffled;
    }
    let mut slot_by_rank: BTreeMap<usize, usize> = BTreeMap::new();
    let mut outermost: Vec<Vec<Group>> = Vec::new();
    for group in groups {
        let slot = *slot_by_rank.entry(group.outermost).or_insert(outermost.len());
        if slot == outermost.len() {
            outermost.push(Vec::new());
        }
        outermost[slot].push(group);
    }
    let mut shuffled: Vec<&Vec<Group>> =
        permutation(seed, outermost.len()).into_iter().map(|index| &outermost[index]).collect();
    shuffled.sort_by_key(|groups| Reverse(groups.iter().map(|group| group.priority).max()));
    shuffled.into_iter().flatten().copied().collect()
}

/// Containers whose specs are all serial and consecutive, each with its first spec's index and its spec count. Of
/// several containers with the same specs, only the innermost is returned.
fn serial_containers<'a>(
    listed: &[&'a ListedSpec],
    first_serial: usize,
) -> Vec<(Node<'a>, usize, usize)> {
    let containers_of = |index: usize| {
        let spec = &listed[index].header;
        (1..=spec.container_hierarchy_texts.len()).map(move |depth| Node { spec, depth })
    };
    let mut members: BTreeMap<Node<'_>, Vec<usize>> = BTreeMap::new();
    for index in first_serial..listed.len() {
        for node in containers_of(index) {
            members.entry(node).or_default().push(index);
        }
    }
    for node in (0..first_serial).flat_map(containers_of) {
        members.remove(&node);
    }
    let mut by_range: BTreeMap<(usize, usize), Node<'_>> = BTreeMap::new();
    for (node, specs) in members {
        if specs.len() > 1 && specs[specs.len() - 1] - specs[0] == specs.len() - 1 {
            // Inner containers are sorted after outer ones, and replace them.
            by_range.insert((specs[0], specs.len()), node);
        }
    }
    by_range.into_iter().map(|((first, length), node)| (node, first, length)).collect()
}

/// How many containers all specs of a group have in common.
fn shared_depth(specs: &[ListedSpec]) -> usize {
    let container_count = |listed: &ListedSpec| listed.header.container_hierarchy_texts.len();
    let max_depth = specs.iter().map(container_count).min().unwrap_or_default();
    let is_shared = |depth: &usize| {
        let has_same_node = |listed: &'_ ListedSpec| -> bool {
            let node_of = |spec| Node { spec, depth: *depth };
            node_of(&listed.header) == node_of(&specs[0].header)
        };
        specs.iter().all(has_same_node)
    };
    (1..=max_depth).rev().find(is_shared).unwrap_or(usize::MAX)
}

impl<'a> Node<'a> {
    fn outermost(self) -> Self {
        Self { depth: 1, ..self }
    }

    fn locations(self) -> impl Iterator<Item = &'a CodeLocation> {
        let Self { spec, depth } = self;
        let leaf = std::iter::once(&spec.leaf_node_location);
        spec.container_hierarchy_locations.iter().chain(leaf).take(depth)
    }

    fn texts(self) -> impl Iterator<Item = &'a str> {
        let Self { spec, depth } = self;
        let leaf = std::iter::once(&spec.leaf_node_text);
        spec.container_hierarchy_texts.iter().chain(leaf).map(String::as_str).take(depth)
    }
}

/// Nodes are compared by their locations, then by their depth, then by their texts.
impl Ord for Node<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.locations().cmp(other.locations()).then_with(|| self.texts().cmp(other.texts()))
    }
}

impl PartialOrd for Node<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Node<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

#[cfg(test)]
mod tests;

impl Eq for Node<'_> {}

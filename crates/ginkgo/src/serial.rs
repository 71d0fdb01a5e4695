//! Infers which of a Ginkgo suite's serial specs must run together on one cluster.
//!
//! Reports do not say whether a spec belongs to an Ordered container, but the order of the suite shows it:
//! the specs of an Ordered container follow one another in the same order with every seed, while all others
//! are shuffled one by one. So two serial specs are kept together if the second follows the first in
//! *every* known order, in the same outermost container.
//!
//! This rule never splits an Ordered container, but may keep unrelated specs together by chance. Among n unrelated
//! specs, each of the roughly n adjacent pairs survives a shuffle with a probability of about 1/n. So about one false
//! pair is left after one extra shuffle, and usually none after two. A false pair only makes the distribution of specs
//! across clusters slightly less even.

use std::collections::BTreeSet;

use crate::spec::{SpecHeader, SpecKey};

/// Pairs of specs in the same outermost container, where the second directly follows the first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdjacentSpecPairs(BTreeSet<(SpecKey, SpecKey)>);

impl AdjacentSpecPairs {
    /// Collects the adjacent pairs in an order of specs.
    pub fn of<'a>(order: impl IntoIterator<Item = &'a SpecHeader>) -> Self {
        let mut pairs = BTreeSet::new();
        let mut previous: Option<&SpecHeader> = None;
        for spec in order {
            if let Some(previous) = previous.filter(|previous| share_container(previous, spec)) {
                pairs.insert((previous.key(), spec.key()));
            }
            previous = Some(spec);
        }
        Self(pairs)
    }

    /// Keeps only the pairs that are also adjacent in `other`.
    pub fn intersect(&mut self, other: &Self) {
        self.0.retain(|pair| other.0.contains(pair));
    }

    /// Whether no pairs are left. Then nothing has to stay together, and further orders cannot change that.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Finds the *stable* pairs of specs: those that are adjacent in every shuffled order. Two extra orders are usually
/// enough, because a false pair then remains with a probability of only about 1/n for n specs. The search continues, up
/// to a limit, while each new order still removes pairs.
#[derive(Debug)]
pub struct StablePairSearch {
    pairs: AdjacentSpecPairs,
    /// How many further orders were compared.
    orders_compared: i64,
    /// Whether the last comparison removed pairs.
    changed: bool,
}

impl StablePairSearch {
    const MAX_ORDERS: i64 = 4;

    /// Starts with the pairs of the orders that are already known.
    pub fn new(pairs: AdjacentSpecPairs) -> Self {
        Self { pairs, orders_compared: 0, changed: true }
    }

    /// The number of the next order to compare, from 1; `None` if no more are needed.
    pub fn next_order_number(&self) -> Option<i64> {
        let needs_more = !self.pairs.is_empty()
            && self.orders_compared < Self::MAX_ORDERS
            && (self.orders_compared < 2 || self.changed);
        needs_more.then_some(self.orders_compared + 1)
    }

    /// Keeps only the pairs that are also adjacent in `order`.
    pub fn retain_adjacent_in(&mut self, order: &AdjacentSpecPairs) {
        let before = self.pairs.0.len();
        self.pairs.intersect(order);
        self.changed = self.pairs.0.len() != before;
        self.orders_compared += 1;
    }

    /// The pairs that are left.
    pub fn pairs(self) -> AdjacentSpecPairs {
        self.pairs
    }
}

fn share_container(a: &SpecHeader, b: &SpecHeader) -> bool {
    match (a.container_hierarchy_locations.first(), b.container_hierarchy_locations.first()) {
        (Some(location_a), Some(location_b)) => {
            location_a == location_b
                && a.container_hierarchy_texts.first() == b.container_hierarchy_texts.first()
        }
        _ => false,
    }
}

/// Splits the serial list into groups that must run on one cluster. Two neighbours share a group if they are in
/// `stable_pairs`, or have the same text. Each group is a contiguous range of indexes into `serial`, because process 1
/// runs that list in order. So non-adjacent specs with the same text are in different groups, and the scheduler is
/// responsible for keeping those groups together.
pub fn groups<'a>(
    serial: impl IntoIterator<Item = &'a SpecHeader>,
    stable_pairs: &AdjacentSpecPairs,
) -> Vec<Vec<usize>> {
    let keys: Vec<_> = serial.into_iter().map(SpecHeader::key).enumerate().collect();
    let chunks = keys.chunk_by(|(_, a), (_, b)| {
        a.text == b.text || stable_pairs.0.contains(&(a.clone(), b.clone()))
    });
    chunks.map(|specs| specs.iter().map(|(position, _)| *position).collect()).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;
    use crate::spec::CodeLocation;

    fn spec(container: u32, text: &str) -> SpecHeader {
        SpecHeader {
            container_hierarchy_texts: vec!["c".into()],
            container_hierarchy_locations: vec![CodeLocation { file: "f".into(), line: container }],
            leaf_node_text: text.into(),
            leaf_node_type: "It".into(),
            ..SpecHeader::default()
        }
    }

    fn stable_pairs(orders: &[Vec<SpecHeader>]) -> AdjacentSpecPairs {
        let mut neighbours = AdjacentSpecPairs::of(&orders[0]);
        for order in &orders[1..] {
            neighbours.intersect(&AdjacentSpecPairs::of(order));
        }
        neighbours
    }

    #[test]
    fn neighbours_in_only_one_order_are_split() {
        let (a, b, c) = (spec(1, "a"), spec(1, "b"), spec(1, "c"));
        let orders = [vec![a.clone(), b.clone(), c.clone()], vec![c.clone(), a.clone(), b.clone()]];
        assert_eq!(groups(&orders[0], &stable_pairs(&orders)), [vec![0, 1], vec![2]]);
    }

    #[test]
    fn specs_of_different_containers_or_without_one_never_stay_together() {
        let bare = |text: &str| SpecHeader { leaf_node_text: text.into(), ..Default::default() };
        let order = vec![spec(1, "a"), spec(2, "b"), bare("x"), bare("y")];
        assert!(stable_pairs(std::slice::from_ref(&order)).is_empty());
        assert_eq!(groups(&order, &stable_pairs(std::slice::from_ref(&order))).len(), 4);
    }

    #[test]
    fn groups_keep_the_order_of_the_list_when_specs_have_the_same_text() {
        let order = vec![spec(1, "same"), spec(2, "b"), spec(3, "same"), spec(4, "same")];
        assert_eq!(
            groups(&order, &AdjacentSpecPairs(BTreeSet::new())),
            [vec![0], vec![1], vec![2, 3]]
        );
    }

    proptest! {
        /// Shuffles groups of known sizes, none of which may be split.
        #[test]
        fn an_ordered_container_is_never_split(
            sizes in proptest::collection::vec(1usize..5, 1..30),
            shuffles in proptest::collection::vec(proptest::collection::vec(any::<u32>(), 30), 2..4),
        ) {
            let containers: Vec<Vec<SpecHeader>> = sizes.iter().enumerate().map(|(i, size)| {
                (0..*size).map(|j| spec(0, &format!("{i} {j}"))).collect()
            }).collect();
            let orders: Vec<Vec<SpecHeader>> = shuffles.iter().map(|keys| {
                let mut indices: Vec<usize> = (0..containers.len()).collect();
                indices.sort_by_key(|i| keys[*i]);
                indices.into_iter().flat_map(|i| containers[i].clone()).collect()
            }).collect();
            let inferred = groups(&orders[0], &stable_pairs(&orders));
            let mut group_of = BTreeMap::new();
            for (group, members) in inferred.iter().enumerate() {
                for member in members {
                    prop_assert!(group_of.insert(orders[0][*member].key(), group).is_none());
                }
            }
            for container in &containers {
                let groups: BTreeSet<_> = container.iter().map(|spec| group_of[&spec.key()]).collect();
                prop_assert_eq!(groups.len(), 1);
            }
            prop_assert_eq!(group_of.len(), sizes.iter().sum::<usize>());
        }
    }
}

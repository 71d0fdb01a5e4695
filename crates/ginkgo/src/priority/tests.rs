use serde_json::json;

use super::*;
use crate::protocol::{SpecReport, SuiteReport};
use crate::sample;

/// A probe whose groups are the letters of `order`.
fn probe(seed: i64, shuffled: bool, order: &str) -> ProbeOutcome {
    let group = |name: char| {
        let raw = json!({"LeafNodeType": "It", "LeafNodeText": name}).to_string();
        let SpecReport { header, raw } = SpecReport::parse(raw.into()).unwrap();
        vec![ListedSpec { header, raw, selected: true, questions: 0 }]
    };
    let suite = json!({"SuiteConfig": {"RandomSeed": seed, "RandomizeAllSpecs": shuffled}});
    let suite = SuiteReport::parse("/suite-will-begin", suite.to_string().into()).unwrap();
    ProbeOutcome { parallel: order.chars().map(group).collect(), serial: Vec::new(), suite }
}

fn shuffled(orders: &[&str]) -> Vec<ProbeOutcome> {
    (0..).zip(orders).map(|(seed, order)| probe(seed, true, order)).collect()
}

#[test]
fn groups_that_are_first_in_every_order_have_a_priority() {
    let orders = ["abcde", "adbce"].repeat(MAX_SHUFFLED_ORDERS / 2);
    assert_eq!(infer_group_priorities(&shuffled(&orders[..1])), Err(MoreProbes(1)));
    assert_eq!(
        infer_group_priorities(&shuffled(&orders[..2])),
        Err(MoreProbes(4)),
        "it may be chance"
    );
    let mut probes = shuffled(&orders);
    infer_priorities(&mut probes).unwrap();
    let actual: Vec<_> = probes[0].specs().map(|listed| inferred_priority(&listed.raw)).collect();
    assert_eq!(actual, [Some(2), Some(1), Some(1), Some(1), None]);
}

#[test]
fn two_shuffled_orders_can_show_that_there_are_no_priorities() {
    let mut probes = vec![probe(9, false, "abc")];
    assert_eq!(infer_group_priorities(&probes), Err(MoreProbes(2)));
    probes.extend(shuffled(&["abc", "cab"]));
    assert_eq!(infer_group_priorities(&probes), Ok(vec![0; 3]));
}

#[test]
fn a_suite_with_an_order_of_its_own_is_not_probed_for_ever() {
    for is_shuffled in [false, true] {
        // Only one of these orders is that of the seed, without priorities.
        let actual = ["ab", "ba"].map(|order| {
            infer_group_priorities(&[probe(1, is_shuffled, order), probe(1, is_shuffled, order)])
                .unwrap()
        });
        assert_eq!(BTreeSet::from(actual), BTreeSet::from([vec![0, 0], vec![1, 0]]));
    }
}

#[test]
fn a_container_has_the_highest_priority_of_its_specs_unless_all_are_shuffled() {
    let mut record =
        DiscoveryRecord::decode(&sample::encoded_discovery_record(["a", "b", "c"]).into()).unwrap();
    assert_eq!(priority_tiers(&record), BTreeMap::new());
    for (spec, (container, priority)) in
        record.dry_run.specs.iter_mut().zip([("x", 5), ("x", -1), ("y", 3)])
    {
        spec.header.container_hierarchy_texts = vec![container.to_owned()];
        spec.header.container_hierarchy_locations = vec![spec.header.leaf_node_location.clone()];
        spec.header.spec_priority = priority;
    }
    assert_eq!(priority_tiers(&record), BTreeMap::from([(GroupId(2), 1), (GroupId(1), 2)]));
    record.catalog.randomize_all = false;
    assert_eq!(priority_tiers(&record), BTreeMap::from([(GroupId(1), 1), (GroupId(2), 2)]));
}

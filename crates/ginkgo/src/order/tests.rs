use bytes::Bytes;
use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::conclude::{InferredOrder, MAX_PROBES, infer_spec_order};
use crate::protocol::Request;
use crate::serial::StablePairSearch;

/// An execution group of a test suite.
#[derive(Debug, Clone)]
struct GroupFixture {
    serial: bool,
    priority: i64,
    specs: Vec<SpecHeader>,
}

/// The groups of a container, sorted as in Ginkgo: a single one if it is Ordered.
fn container(line: u32, specs: &[bool], ordered: bool) -> Vec<GroupFixture> {
    let location = |line| CodeLocation { file: "f.go".into(), line };
    let groups = (1..).zip(specs).map(|(number, serial)| GroupFixture {
        serial: *serial,
        priority: 0,
        specs: vec![SpecHeader {
            container_hierarchy_texts: vec![format!("container {line}")],
            container_hierarchy_locations: vec![location(line)],
            leaf_node_text: format!("spec {number}"),
            leaf_node_location: location(line + number),
            leaf_node_labels: if *serial { vec!["Serial".into()] } else { Vec::new() },
            leaf_node_type: "It".into(),
            ..SpecHeader::default()
        }],
    });
    let groups: Vec<GroupFixture> = groups.collect();
    match (ordered, groups.first()) {
        (true, Some(first)) => {
            let specs = groups.iter().flat_map(|groups| groups.specs.clone()).collect();
            vec![GroupFixture { specs, ..first.clone() }]
        }
        _ => groups,
    }
}

/// The groups in Ginkgo's order.
fn shuffled(suite: &[GroupFixture], seed: i64) -> Vec<GroupFixture> {
    let order = permutation(seed, suite.len());
    let mut shuffled: Vec<GroupFixture> = order.into_iter().map(|at| suite[at].clone()).collect();
    shuffled.sort_by_key(|group| Reverse(group.priority));
    shuffled
}

fn probe(order: &[GroupFixture], seed: i64) -> ProbeOutcome {
    let listed = |group: &GroupFixture| -> Vec<ListedSpec> {
        let listed = |header: &SpecHeader| {
            let header = SpecHeader { spec_priority: group.priority, ..header.clone() };
            ListedSpec { header, raw: Bytes::new(), selected: true, questions: 1 }
        };
        group.specs.iter().map(listed).collect()
    };
    let count: usize = order.iter().map(|group| group.specs.len()).sum();
    let suite = json!({
        "SuiteConfig": {"RandomSeed": seed, "RandomizeAllSpecs": true},
        "PreRunStats": {"TotalSpecs": count, "SpecsThatWillRun": count},
    });
    let suite = Request::parse("POST", "/suite-will-begin", suite.to_string().into());
    let Ok(Request::SuiteWillBegin(suite)) = suite else { panic!("the report is valid") };
    ProbeOutcome {
        parallel: order.iter().filter(|group| !group.serial).map(listed).collect(),
        serial: order.iter().filter(|group| group.serial).flat_map(listed).collect(),
        suite,
    }
}

fn texts<'a>(specs: impl IntoIterator<Item = &'a SpecHeader>) -> Vec<String> {
    specs.into_iter().map(|spec| spec.key().to_string()).collect()
}

/// Adds probes with successive seeds until the order can be inferred.
fn probe_until_inferred(
    suite: &[GroupFixture],
    first_seed: i64,
) -> Result<(Vec<ProbeOutcome>, InferredOrder), OrderInferenceError> {
    let mut probes = Vec::new();
    loop {
        let seed = first_seed + i64::try_from(probes.len()).unwrap();
        probes.push(probe(&shuffled(suite, seed), seed));
        match infer_spec_order(first_seed, &probes) {
            Ok(inferred) => return Ok((probes, inferred)),
            Err(OrderInferenceError::Open) => assert!(probes.len() < MAX_PROBES),
            Err(error) => return Err(error),
        }
    }
}

fn inferred_order_texts(probes: &[ProbeOutcome], inferred: &InferredOrder) -> Vec<String> {
    let specs: Vec<&SpecHeader> = probes[0].specs().map(|listed| &listed.header).collect();
    texts(inferred.alone.iter().map(|index| specs[*index]))
}

proptest! {
    #[test]
    fn everything_that_dry_runs_show_is_found(
        containers in proptest::collection::vec(
            (proptest::collection::vec(any::<bool>(), 1..5), any::<bool>(), any::<bool>()), 1..9),
        seed in any::<u32>(),
    ) {
        let containers = (1..).zip(containers).flat_map(|(line, (mut specs, ordered, serial))| {
            if ordered {
                specs.fill(serial);
            }
            container(line * 100, &specs, ordered)
        });
        let suite: Vec<GroupFixture> = containers.collect();
        let seed = i64::from(seed);
        let order = |seed| shuffled(&suite, seed).into_iter().flat_map(|made| made.specs);
        let expected: Vec<SpecHeader> = order(seed).collect();
        let (probes, found) = probe_until_inferred(&suite, seed).unwrap();
        // By chance, all probed orders may be inconclusive.
        prop_assume!(probes.len() < MAX_PROBES);
        prop_assert_eq!(inferred_order_texts(&probes, &found), texts(&expected));

        // The result of dry runs in all these orders.
        let serial = expected.iter().filter(|spec| spec.labels().contains(&"Serial".to_owned()));
        let serial: Vec<&SpecHeader> = serial.collect();
        let mut lasting = AdjacentSpecPairs::of(serial.iter().copied());
        lasting.intersect(&AdjacentSpecPairs::of(&expected));
        let mut lasting = StablePairSearch::new(lasting);
        while let Some(number) = lasting.next_order_number().filter(|_| serial.len() > 1) {
            let further: Vec<SpecHeader> = order(seed + number).collect();
            lasting.retain_adjacent_in(&AdjacentSpecPairs::of(&further));
        }
        prop_assert_eq!(found.lasting, lasting.pairs());
    }
}

#[test]
fn groups_of_a_high_priority_come_first() {
    let mut suite = container(100, &[false; 9], false);
    suite.extend(container(200, &[true; 9], false));
    for (number, group) in (0..).zip(&mut suite) {
        group.priority = number % 3;
    }
    let expected = shuffled(&suite, 5);
    let expected = texts(expected.iter().flat_map(|group| &group.specs));
    let (probes, inferred) = probe_until_inferred(&suite, 5).unwrap();
    assert_eq!(inferred_order_texts(&probes, &inferred), expected);
}

/// Releases before 2.34 do not report priorities.
#[test]
fn if_the_rules_do_not_explain_an_order_it_is_used_as_reported() {
    let mut suite = container(100, &[false; 9], false);
    suite.extend(container(200, &[true; 9], false));
    suite.extend(container(300, &[true; 4], true));
    for (number, group) in (0..).zip(&mut suite) {
        group.priority = number % 3;
    }
    let hide = |listed: &mut ListedSpec| listed.header.spec_priority = 0;
    let mut probes = Vec::new();
    let inferred = loop {
        let seed = 5 + i64::try_from(probes.len()).unwrap();
        let mut probe = probe(&shuffled(&suite, seed), seed);
        probe.parallel.iter_mut().flatten().chain(&mut probe.serial).for_each(hide);
        probes.push(probe);
        match infer_spec_order(5, &probes) {
            Err(OrderInferenceError::Open) => assert!(probes.len() < MAX_PROBES),
            inferred => break inferred.unwrap(),
        }
    };
    assert_eq!(inferred.alone, Vec::from_iter(0..22));
    let groups =
        crate::serial::groups(probes[0].serial.iter().map(|spec| &spec.header), &inferred.lasting);
    let mut sizes: Vec<usize> = groups.iter().map(Vec::len).collect();
    sizes.sort_unstable();
    assert_eq!(sizes, [1, 1, 1, 1, 1, 1, 1, 1, 1, 4]);
}

#[test]
fn subsets_are_listed_smallest_first() {
    let all: Vec<Vec<usize>> = index_subsets(3).collect();
    let expected: [&[usize]; 8] = [&[], &[0], &[1], &[2], &[0, 1], &[0, 2], &[1, 2], &[0, 1, 2]];
    assert_eq!(all, expected);
}

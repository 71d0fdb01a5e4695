//! Tests of how suites are divided, for arbitrary suites and shard counts.

use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_ginkgo::sample;
use proptest::prelude::*;

use crate::division::Division;
use crate::shard::Shard;
use crate::tests::suite::{catalog, duration, groups};

proptest! {
    #[test]
    fn each_selected_spec_is_in_one_shard_with_its_group_and_its_twins(groups in groups(), count in 1..12_u32) {
        let whole = catalog(&groups);
        let division = Division::of(&whole, count, duration);
        let shards = Vec::from_iter(Shard::all(count).map(|shard| division.catalog_for_shard(&whole, shard)));
        let owners = |at: usize| Vec::from_iter((0..shards.len()).filter(|shard| shards[*shard].specs[at].is_selected()));
        for (at, spec) in whole.specs.iter().enumerate() {
            prop_assert_eq!(owners(at).len(), usize::from(spec.is_selected()));
            for (other, mate) in whole.specs.iter().enumerate().filter(|(_, spec)| spec.is_selected()) {
                if spec.is_selected() && (spec.placement == mate.placement || spec.leaf == mate.leaf) {
                    prop_assert_eq!(owners(at), owners(other));
                }
            }
        }
        for shard in shards {
            prop_assert_eq!(shard.pre_run_stats.specs_that_will_run as usize, shard.selected_spec_count());
        }
    }

    #[test]
    fn the_order_that_a_seed_gives_changes_nothing(
        (groups, shuffled) in groups().prop_flat_map(|groups| (Just(groups.clone()), Just(groups).prop_shuffle())),
        count in 1..12_u32,
    ) {
        let divide = |groups| Division::of(&catalog(groups), count, duration);
        prop_assert_eq!(divide(&groups), divide(&shuffled));
    }
}

#[test]
fn the_dry_run_of_a_shard_agrees_with_its_catalog() {
    let unsharded = DiscoveryRecord::decode(
        &sample::encoded_discovery_record(["spec 1", "spec 2", "spec 3"]).into(),
    )
    .unwrap();
    let division = Division::of(&unsharded.catalog, 2, duration);
    let second = division.admission_for_shard(&unsharded, "2/2".parse().unwrap()).unwrap();
    let DiscoveryRecord { catalog, dry_run, .. } = DiscoveryRecord::decode(&second.into()).unwrap();
    assert_eq!(
        Vec::from_iter(catalog.specs.iter().map(|spec| spec.is_selected())),
        [true, true, false]
    );
    assert!(
        dry_run
            .specs
            .iter()
            .zip(&catalog.specs)
            .all(|(planned, spec)| planned.selection() == spec.selection)
    );
    assert_eq!(dry_run.suite.pre_run_stats.specs_that_will_run, 2);
}

//! Tests that spec priorities take precedence over durations.

use crate::rig::{Rig, parallel};

#[test]
fn groups_start_by_priority_and_then_longest_first() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 1);
    rig.set_priorities(&[(1, 1), (2, 1), (3, 2)]);
    rig.plan(0, vec![parallel(0, 1), parallel(1, 5), parallel(2, 9), parallel(3, 60)]);
    rig.pass_before_suite("s1p1");
    rig.clear_outputs();
    for attempt in ["g0#1", "g2#1", "g1#1", "g3#1"] {
        rig.request_group("s1p1");
        assert_eq!(rig.take_outputs(), [format!("{attempt} to s1p1")]);
        rig.started("s1p1", attempt);
        rig.sealed("s1p1", attempt);
    }
}

#[test]
fn a_group_is_not_queued_where_one_with_a_lower_priority_could_overtake_it() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.set_priorities(&(3..9).map(|group| (group, 1)).collect::<Vec<_>>());
    rig.plan(0, (0..9).map(|group| parallel(group, 5)).collect());
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p1");
    rig.request_group("s1p2");
    rig.started("s1p1", "g0#1");
    rig.started("s1p2", "g1#1");
    rig.clear_outputs();
    rig.request_group("s1p1");
    rig.request_group("s1p2");
    rig.expect_outputs([]);
    rig.sealed("s1p2", "g1#1");
    assert_eq!(rig.take_outputs()[0], "g2#1 to s1p2");
}

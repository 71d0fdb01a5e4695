//! Tests the order of groups whose durations are guessed.

use crate::rig::{Rig, parallel};

/// A group's container, guessed duration, and actual duration, both in seconds.
type Group = (u32, u64, u64);

/// The order in which one process runs the groups. It asks for each one when the last has ended.
fn order(groups: &[Group], prepare: impl FnOnce(&mut Rig)) -> Vec<usize> {
    let mut rig = Rig::new(&[&[0]], 1).fail_fast();
    rig.worker("w", 0, 1);
    let ids: Vec<u32> = (0..).take(groups.len()).collect();
    let containers: Vec<u32> = groups.iter().map(|group| group.0).collect();
    rig.guess(&ids);
    rig.containers(&containers);
    prepare(&mut rig);
    rig.plan(0, ids.iter().zip(groups).map(|(id, group)| parallel(*id, group.1)).collect());
    rig.clear_outputs();
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p1");
    let run_one = |_| {
        let outputs = rig.take_outputs();
        let attempt =
            outputs.iter().find_map(|line| line.strip_suffix(" to s1p1")).expect("a group");
        let id: usize =
            attempt.trim_start_matches('g').trim_end_matches("#1").parse().expect("an id");
        rig.started("s1p1", attempt);
        rig.wait(groups[id].2);
        rig.sealed("s1p1", attempt);
        id
    };
    groups.iter().map(run_one).collect()
}

const GROUPS: [Group; 6] = [(0, 5, 1), (0, 5, 1), (1, 5, 30), (2, 5, 9), (2, 5, 9), (1, 5, 2)];

#[test]
fn untried_containers_come_first_and_then_those_with_the_longest_groups() {
    assert_eq!(order(&GROUPS, |_| {}), [0, 2, 3, 5, 4, 1]);
}

#[test]
fn a_short_group_does_not_hide_a_long_one_of_its_container() {
    let groups = [(0, 5, 30), (1, 5, 9), (1, 5, 9), (0, 5, 1), (0, 5, 1)];
    assert_eq!(order(&groups, |_| {}), [0, 1, 3, 4, 2]);
}

#[test]
fn a_longer_guess_counts_more_than_a_container() {
    let groups = [(0, 120, 1), (1, 5, 30), (0, 120, 1)];
    assert_eq!(order(&groups, |_| {}), [0, 2, 1]);
}

#[test]
fn known_durations_priorities_and_groups_without_containers_keep_their_order() {
    let priorities: Vec<(u32, u32)> = (0..6).zip(0..).collect();
    assert_eq!(order(&GROUPS, |rig| rig.guess(&[])), [0, 1, 2, 3, 4, 5]);
    assert_eq!(order(&GROUPS, |rig| rig.set_priorities(&priorities)), [0, 1, 2, 3, 4, 5]);
    assert_eq!(order(&GROUPS, |rig| rig.containers(&[])), [0, 1, 2, 3, 4, 5]);
}

#[test]
fn a_lost_attempt_does_not_make_its_container_short() {
    let mut rig = Rig::new(&[&[0]], 1).fail_fast();
    rig.no_cleanup();
    rig.worker("w", 0, 2);
    rig.guess(&[0, 1, 2, 3]);
    rig.containers(&[0, 1, 0, 1]);
    rig.plan(0, (0..4).map(|id| parallel(id, 5)).collect());
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p1");
    rig.request_group("s1p2");
    rig.started("s1p1", "g0#1");
    rig.started("s1p2", "g1#1");
    rig.wait(1);
    rig.died("s1p2");
    rig.wait(8);
    rig.clear_outputs();
    rig.sealed("s1p1", "g0#1");
    assert_eq!(rig.take_outputs()[0], "g1#2 to s1p1");
}

//! Tests how members join and leave a group.

use multibeam_model::command::Reply;

use super::group::RaftGroup;
use super::{ONE, THREE, TWO, start_run, suite_node};
use crate::node::disk::NodeId;
use crate::node::io::{Answer, Input};
use crate::node::members::{MemberChange, MemberRefusal};

const FOUR: NodeId = NodeId(4);

#[test]
fn members_join_as_learners_and_can_be_removed() {
    let mut group = RaftGroup::new(3, |config| config.compact_every = 10);
    start_run(&mut group);
    group.propose((0..30).map(suite_node).collect());
    let change = |group: &mut RaftGroup, change| {
        let leader = group.leader();
        let ticket = group.ticket();
        group.handle(leader, Input::Members { ticket, change, force: false });
        group.settle();
        match group.answers.remove(&ticket) {
            Some(Answer::Members(result)) => result,
            other => panic!("{other:?}"),
        }
    };
    let add = |id| MemberChange::Add { id, address: format!("https://{id}:7401") };
    assert_eq!(change(&mut group, add(TWO)), Err(MemberRefusal::Exists(TWO)));
    assert_eq!(change(&mut group, add(FOUR)), Ok(()));
    group.run(4);
    assert_eq!(
        change(&mut group, MemberChange::Remove { id: NodeId(9) }),
        Err(MemberRefusal::Unknown(NodeId(9)))
    );
    let leader = group.leader();
    let votes = |group: &RaftGroup, id| {
        let members = group.nodes[&leader].status().members;
        members.iter().find(|member| member.id == id).map(|member| member.votes)
    };
    group.run(20);
    assert_eq!(votes(&group, FOUR), Some(false), "it does not run yet");
    group.start(FOUR);
    group.run(60);
    assert_eq!(votes(&group, FOUR), Some(true));
    group.assert_equal();
    // Of four, three must be alive to continue.
    let removed = if leader == ONE { TWO } else { ONE };
    assert_eq!(change(&mut group, MemberChange::Remove { id: removed }), Ok(()));
    group.run(20);
    assert_eq!(votes(&group, removed), None);
    assert_eq!(group.propose(vec![suite_node(30)]), [Reply::Done]);
    // The leader hands over before it leaves.
    let old_leader = group.leader();
    let refused = change(&mut group, MemberChange::Remove { id: old_leader });
    assert_eq!(refused, Err(MemberRefusal::Leads(old_leader)));
    group.run(40);
    let next = group.leader();
    assert_ne!(next, old_leader);
    assert_eq!(change(&mut group, MemberChange::Remove { id: old_leader }), Ok(()));
    group.run(20);
    // Two members remain.
    let members = group.nodes[&next].status().members;
    let other = members.iter().map(|member| member.id).find(|id| *id != next).unwrap();
    group.stop(other);
    group.run(10);
    assert_eq!(group.nodes[&next].status().members.len(), 2);
}

/// Stops after each round of messages in turn: whoever leads then, and whatever was not synced, the survivor leads alone
/// in the end, and the removed member exits only once it is not needed.
#[test]
fn the_removal_of_one_of_two_members_survives_a_crash_at_any_point() {
    for (rounds, crashes) in (0..8)
        .flat_map(|rounds| [(rounds, [true, false]), (rounds, [false, true]), (rounds, [true; 2])])
    {
        let mut group = RaftGroup::new(2, |_| {});
        start_run(&mut group);
        let survivor = group.leader();
        let removed = if survivor == ONE { TWO } else { ONE };
        let remove = |group: &mut RaftGroup, leader| {
            let (ticket, change) = (group.ticket(), MemberChange::Remove { id: removed });
            group.handle(leader, Input::Members { ticket, change, force: false });
        };
        remove(&mut group, survivor);
        (0..rounds).for_each(|_| _ = group.deliver());
        for (id, _) in [survivor, removed].into_iter().zip(crashes).filter(|(_, crashes)| *crashes)
        {
            group.crash(id);
            group.start(id);
        }
        // The operator repeats a change that was lost.
        for _ in 0..4 {
            let leader = group.leader();
            remove(&mut group, leader);
            group.run(60);
        }
        assert_eq!(Vec::from_iter(group.nodes.keys().copied()), [survivor], "{rounds} {crashes:?}");
        group.crash(survivor);
        group.start(survivor);
        assert_eq!(group.propose(vec![suite_node(0)]), [Reply::Done], "{rounds} {crashes:?}");
    }
}

#[test]
fn a_member_that_the_majority_needs_is_not_removed() {
    let mut group = RaftGroup::new(3, |_| {});
    let leader = group.leader();
    let others: Vec<NodeId> = [ONE, TWO, THREE].into_iter().filter(|id| *id != leader).collect();
    group.stop(others[1]);
    group.run(30);
    let ticket = group.ticket();
    let change = MemberChange::Remove { id: others[0] };
    group.handle(leader, Input::Members { ticket, change, force: false });
    group.settle();
    let refusal = MemberRefusal::Quorum { id: others[0], alive: 1, voters: 2 };
    assert_eq!(group.answers[&ticket], Answer::Members(Err(refusal)));
}

#[test]
fn members_that_answer_are_alive_at_every_moment() {
    let mut group = RaftGroup::new(3, |_| {});
    let leader = group.leader();
    let dead = |group: &RaftGroup| {
        let members = group.nodes[&leader].status().members.into_iter();
        members
            .filter(|member| member.alive != Some(true))
            .map(|member| member.id)
            .collect::<Vec<_>>()
    };
    group.run(30);
    for _ in 0..60 {
        group.run(1);
        assert_eq!(dead(&group), [] as [NodeId; 0]);
    }
    let stopped = if leader == ONE { TWO } else { ONE };
    group.stop(stopped);
    group.run(30);
    for _ in 0..60 {
        group.run(1);
        assert_eq!(dead(&group), [stopped]);
    }
}

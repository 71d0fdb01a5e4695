//! Tests Raft replication of the ledger: elections, failures, and snapshot transfers.

mod group;
mod membership;

use multibeam_model::attachment::{ATTACHMENT_FORMAT, Attachment, AttachmentKey};
use multibeam_model::command::IDENTITY_FORMAT;
use multibeam_model::command::{Change, Command, Decision, DecodeError, Refusal, Reply, SuiteNode};
use multibeam_model::record::SKIP_RETRY_FORMAT;
use multibeam_model::{
    ClusterId, Epoch, ProcessId, ProcessNumber, RunId, SessionId, SpecState, TargetId, Timestamp,
};

use crate::Ledger;
use crate::node::disk::NodeId;
use crate::node::io::{Answer, Input};
use crate::node::{Codec, NodeError};
use group::{RaftGroup, TICK};

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);

fn run() -> RunId {
    RunId::from("r")
}

fn claim(coordinator: &str, at: i64) -> Command {
    Command::Claim { coordinator: coordinator.to_owned(), at: Timestamp(at), take_over: false }
}

/// The commands with which the first coordinator creates a run and opens a session.
fn setup_commands() -> Vec<Command> {
    let decide = |decision| Command::Run {
        run: run(),
        change: Change::Decide { epoch: Epoch(1), decision },
    };
    vec![
        claim("a", 1),
        Command::CreateRun { run: run(), spec: b"{}".to_vec(), seed: 7, at: Timestamp(2) },
        decide(Decision::OpenSession {
            session: SessionId(1),
            target: TargetId(0),
            cluster: ClusterId(0),
        }),
    ]
}

/// The report of a suite node, with a payload that identifies it.
fn suite_node(ordinal: u32) -> Command {
    let process = ProcessId { session: SessionId(1), number: ProcessNumber(1), incarnation: 1 };
    let payload = ordinal.to_le_bytes().repeat(100);
    let node = SuiteNode { process, ordinal, state: SpecState::Passed, payload };
    Command::Run { run: run(), change: Change::SuiteNode(node) }
}

/// Commits the setup commands one at a time, because a claim cannot be part of a batch.
fn start_run(group: &mut RaftGroup) {
    for command in setup_commands() {
        let replies = group.propose(vec![command]);
        assert!(!matches!(replies[..], [Reply::Refused(_)]), "{replies:?}");
    }
}

#[test]
fn a_single_node_commits_alone_and_recovers_after_a_crash() {
    let mut group = RaftGroup::new(1, |_| {});
    assert!(group.nodes[&ONE].is_leader(), "there is nothing to wait for");
    start_run(&mut group);
    assert_eq!(group.propose((0..20).map(suite_node).collect()), vec![Reply::Done; 20]);
    let before = group.nodes[&ONE].ledger().clone();
    group.stop(ONE);
    group.start(ONE);
    group.settle();
    assert_eq!(group.nodes[&ONE].ledger().run(&run()), before.run(&run()));
    assert_eq!(group.propose(vec![suite_node(3), suite_node(20)]), [Reply::Duplicate, Reply::Done]);
}

#[test]
fn acknowledged_commands_survive_their_leader_without_duplicates() {
    let mut group = RaftGroup::new(3, |_| {});
    start_run(&mut group);
    let first = group.leader();
    group.propose(vec![suite_node(0)]);
    // A partitioned leader keeps new proposals, but cannot answer them.
    group.partitioned.insert(first);
    assert_eq!(group.propose_to(first, vec![suite_node(1)]), None);
    let second = group.leader();
    assert_ne!(second, first);
    assert_eq!(group.propose(vec![suite_node(0), suite_node(2)]), [Reply::Duplicate, Reply::Done]);
    group.partitioned.clear();
    group.run(40);
    assert!(
        group.answers.values().any(|answer| matches!(answer, Answer::NotLeader(_))),
        "the old leader has said that it does not know"
    );
    // Clients retry such a proposal.
    assert_eq!(group.propose(vec![suite_node(1)]), [Reply::Done]);
    group.assert_equal();
}

#[test]
fn a_minority_answers_nothing() {
    let mut group = RaftGroup::new(3, |_| {});
    start_run(&mut group);
    let leader = group.leader();
    for id in [ONE, TWO, THREE].into_iter().filter(|id| *id != leader) {
        group.stop(id);
    }
    assert_eq!(group.propose_to(leader, vec![suite_node(0)]), None);
    group.run(60);
    assert!(!group.nodes[&leader].is_leader(), "it has noticed");
    let answer = group.propose_to(leader, vec![suite_node(1)]);
    assert_eq!(answer, Some(Answer::NotLeader(None)));
}

#[test]
fn a_node_that_was_down_for_long_gets_a_snapshot_and_its_payloads() {
    let mut group = RaftGroup::new(3, |config| {
        config.compact_every = 100;
        config.trailing = 20;
        config.trailing_most = 50;
    });
    start_run(&mut group);
    let leader = group.leader();
    let offline = if leader == THREE { TWO } else { THREE };
    group.stop(offline);
    for ordinal in 0..400 {
        group.propose(vec![suite_node(ordinal)]);
    }
    let (log, kept) = group.disks[&leader].sizes();
    assert!(log < 200, "the log was cut: {log}");
    assert!(kept > 200, "payloads were kept: {kept}");
    group.start(offline);
    group.run(60);
    assert_eq!(group.snapshots, 1);
    group.assert_equal();
    // The restarted node has all payloads, which it would need to send a snapshot as leader.
    let third = [ONE, TWO, THREE].into_iter().find(|id| *id != offline && *id != leader).unwrap();
    group.stop(third);
    group.disks.insert(third, group::disk::Disk::with_contents(empty()));
    group.stop(leader);
    let record = group.nodes[&offline].ledger().run(&run()).unwrap().clone();
    let nodes = &record.sessions[&SessionId(1)].nodes;
    for (ordinal, node) in nodes.values().flatten() {
        use crate::node::disk::ReadLog as _;
        let entry = group.disks[&offline].entry(node.payload.index).unwrap().unwrap();
        let Command::Run { change: Change::SuiteNode(stored), .. } =
            Command::decode(&entry.data).unwrap()
        else {
            panic!("entry {} holds something else", node.payload.index)
        };
        assert_eq!(stored.payload, ordinal.to_le_bytes().repeat(100));
    }
    assert_eq!(nodes.values().map(|nodes| nodes.len()).sum::<usize>(), 400);
}

fn empty() -> crate::node::disk::DiskContents {
    crate::node::disk::DiskContents::default()
}

#[test]
fn a_restart_after_compaction_continues_from_the_base() {
    let mut group = RaftGroup::new(1, |config| {
        config.compact_every = 50;
        config.trailing = 10;
    });
    start_run(&mut group);
    for ordinal in 0..180 {
        group.propose(vec![suite_node(ordinal)]);
    }
    let before = group.nodes[&ONE].ledger().run(&run());
    group.stop(ONE);
    group.start(ONE);
    group.settle();
    assert_eq!(group.nodes[&ONE].ledger().run(&run()), before);
    assert_eq!(
        group.propose(vec![suite_node(179), suite_node(180)]),
        [Reply::Duplicate, Reply::Done]
    );
}

#[test]
fn a_slow_snapshot_holds_the_state_from_when_it_started() {
    let mut group = RaftGroup::new(1, |config| {
        config.compact_every = 10;
        config.trailing = 0;
    });
    start_run(&mut group);
    let base = |group: &RaftGroup| group.disks[&ONE].recovered().base.index;
    group.held_compactions = Some(Vec::new());
    let before = base(&group);
    for ordinal in 0..100 {
        group.propose(vec![suite_node(ordinal)]);
    }
    let held = group.held_compactions.as_ref().unwrap().len();
    assert_eq!((held, base(&group)), (1, before), "one at a time, and the node continues");

    group.release_compactions();
    let at = base(&group);
    assert!(before < at && at < before + 20, "{before} and {at}");
    let state = Ledger::from_snapshot(&group.disks[&ONE].recovered().state).unwrap();
    assert_eq!(state.applied_index(), at);

    group.propose(vec![suite_node(100)]);
    assert!(base(&group) > before + 100, "the next one follows at once");
    group.stop(ONE);
    group.start(ONE);
    group.settle();
    assert_eq!(
        group.propose(vec![suite_node(100), suite_node(101)]),
        [Reply::Duplicate, Reply::Done]
    );
}

#[test]
fn a_large_state_is_written_less_often() {
    let mut group = RaftGroup::new(1, |config| {
        config.compact_every = 10;
        config.trailing = 0;
        config.state_bytes_per_entry = 50;
    });
    start_run(&mut group);
    let mut bases = Vec::new();
    for ordinal in 0..1500 {
        group.propose(vec![suite_node(ordinal)]);
        let base = group.disks[&ONE].recovered().base.index;
        if bases.last() != Some(&base) {
            bases.push(base);
        }
    }
    let waits: Vec<u64> = bases.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(waits[1], 10, "a small one is written without delay: {waits:?}");
    assert!(waits.is_sorted() && *waits.last().unwrap() > 50, "{waits:?}");
}

#[test]
fn simultaneous_proposals_are_sent_together_and_answered_separately() {
    let mut group = RaftGroup::new(3, |_| {});
    start_run(&mut group);
    let leader = group.leader();
    let before = group.messages;
    let tickets: Vec<_> = (0..200)
        .map(|ordinal| group.submit(leader, vec![suite_node(ordinal), suite_node(ordinal)]))
        .collect();
    group.settle();
    for ticket in tickets {
        let answer = Answer::Replies(vec![Reply::Done, Reply::Duplicate]);
        assert_eq!(group.answers[&ticket], answer);
    }
    let sent = group.messages - before;
    assert!(sent < 20, "{sent} messages for 200 proposals");
    group.assert_equal();
}

#[test]
fn proposals_see_the_log_as_if_each_had_come_alone() {
    let mut group = RaftGroup::new(3, |_| {});
    start_run(&mut group);
    let leader = group.leader();
    // A read between two proposals sees only the first.
    let first = group.submit(leader, vec![suite_node(0)]);
    let read = group.ticket();
    group.handle(leader, Input::Read { ticket: read });
    let second = group.submit(leader, vec![suite_node(1)]);
    // If two claims come together, the second one is judged after the first one.
    let claims = [claim("b", 3), claim("c", 4)].map(|claim| {
        let Command::Claim { coordinator, at, .. } = claim else { unreachable!() };
        group.submit(leader, vec![Command::Claim { coordinator, at, take_over: true }])
    });
    let late = group.submit(leader, vec![claim("d", 5)]);
    group.settle();
    group.run(4);
    assert_eq!(group.answers[&read], Answer::Readable);
    for ticket in [first, second] {
        assert_eq!(group.answers[&ticket], Answer::Replies(vec![Reply::Done]));
    }
    let epochs = claims.map(|ticket| group.answers[&ticket].clone());
    assert_eq!(epochs, [2, 3].map(|epoch| Answer::Replies(vec![Reply::Claimed(Epoch(epoch))])));
    let refused = Reply::Refused(Refusal::InOffice { coordinator: "c".to_owned() });
    assert_eq!(group.answers[&late], Answer::Replies(vec![refused]));
}

#[test]
fn a_read_on_any_node_sees_all_acknowledged_commands() {
    let mut group = RaftGroup::new(3, |_| {});
    start_run(&mut group);
    group.propose(vec![suite_node(0)]);
    let leader = group.leader();
    for id in [ONE, TWO, THREE] {
        let ticket = group.ticket();
        group.handle(id, Input::Read { ticket });
        group.run(4);
        assert_eq!(group.answers[&ticket], Answer::Readable, "{id}");
        let record = group.nodes[&id].ledger().run(&run()).unwrap();
        assert_eq!(record.sessions[&SessionId(1)].nodes.len(), 1, "{id}");
    }
    // A node that is cut off gives no such answer, and neither does the old leader.
    group.partitioned.insert(leader);
    let ticket = group.ticket();
    group.handle(leader, Input::Read { ticket });
    group.run(60);
    assert!(matches!(group.answers[&ticket], Answer::NotLeader(_)));
}

#[test]
fn a_late_answer_to_a_retried_read_confirms_no_later_read() {
    let mut group = RaftGroup::new(3, |_| {});
    start_run(&mut group);
    assert_eq!(group.leader(), ONE);
    let (retried, later) = (group.ticket(), group.ticket());
    group.handle(TWO, Input::Read { ticket: retried });
    let request = group.intercept(TWO, ONE);
    group.handle(TWO, Input::Tick);
    let retry = group.intercept(TWO, ONE);
    group.handle(ONE, request);
    let heartbeat = group.intercept(ONE, THREE);
    group.handle(THREE, heartbeat);
    let late_answer = group.intercept(THREE, ONE);
    // The leader's next heartbeats complete the first request, while member 2 does not retry again.
    for _ in 0..4 {
        group.handle(ONE, Input::Tick);
        group.settle();
    }
    assert_eq!(group.answers[&retried], Answer::Readable);

    group.partitioned.insert(ONE);
    for input in [Input::Read { ticket: later }, retry, late_answer] {
        group.handle(ONE, input);
    }
    group.settle();
    assert_eq!(group.answers.get(&later), None, "no member has answered since this read");
}

#[test]
fn a_member_with_another_history_under_the_same_terms_stops_when_it_connects() {
    let [mut group, mut other] = [1, 2].map(|at| {
        let mut group = RaftGroup::new(3, |_| {});
        group.propose(vec![claim("a", at)]);
        group.run(4);
        group
    });
    let leader = group.leader();
    assert_eq!(other.leader(), leader);
    group.disks.insert(THREE, other.disks[&THREE].clone());
    group.start(THREE);
    group.run(4);
    assert!(group.fatal_errors.is_empty(), "raft itself sees no difference");
    group.handle(leader, Input::Reads { node: THREE, format: 1 });
    group.run(4);
    assert!(matches!(group.fatal_errors[&THREE], NodeError::Diverged { .. }));
}

#[test]
fn a_member_keeps_its_history_and_stops_if_the_others_go_on_from_older_copies() {
    let mut group = RaftGroup::new(3, |_| {});
    start_run(&mut group);
    group.run(4);
    let copies = [ONE, TWO].map(|id| (id, group.disks[&id].copy()));
    group.propose((0..5).map(suite_node).collect());
    group.run(4);
    group.stop(THREE);
    let newest = group.disks[&THREE].recovered();
    for (id, copy) in copies {
        group.disks.insert(id, copy);
        group.start(id);
    }
    group.propose((10..30).map(suite_node).collect());
    group.start(THREE);
    group.run(20);
    assert_eq!(Vec::from_iter(group.fatal_errors.keys()), [&THREE]);
    assert!(matches!(group.fatal_errors[&THREE], NodeError::Diverged { .. }));
    let kept = group.disks[&THREE].recovered();
    assert_eq!((kept.last, kept.terms), (newest.last, newest.terms));
}

#[test]
fn a_damaged_entry_stops_a_node_with_the_error_of_its_disk() {
    let mut group = RaftGroup::new(3, |_| {});
    start_run(&mut group);
    group.run(4);
    group.stop(THREE);
    group.disks[&THREE].lose_entry(3);
    group.start(THREE);
    group.settle();
    let NodeError::Disk(cause) = &group.fatal_errors[&THREE] else {
        panic!("{:?}", group.fatal_errors)
    };
    assert_eq!(cause.to_string(), "entry 3 is missing from the log");
}

#[test]
fn a_coordinator_is_replaced_only_after_a_long_silence() {
    let mut group = RaftGroup::new(3, |_| {});
    assert_eq!(group.propose(vec![claim("a", 1)]), [Reply::Claimed(Epoch(1))]);
    let refusal = Reply::Refused(Refusal::InOffice { coordinator: "a".to_owned() });
    assert_eq!(group.propose(vec![claim("b", 2)]), std::slice::from_ref(&refusal));
    // The same claim again is not a new one.
    assert_eq!(group.propose(vec![claim("a", 1)]), [Reply::Claimed(Epoch(1))]);
    let silence = 15_000 / u32::try_from(TICK.as_millis()).unwrap();
    group.run(silence / 2);
    let leader = group.leader();
    let attend = |group: &mut RaftGroup, id, epoch| {
        let ticket = group.ticket();
        group.handle(id, Input::Attend { ticket, epoch: Epoch(epoch) });
        group.settle();
        group.answers[&ticket].clone()
    };
    assert_eq!(attend(&mut group, leader, 1), Answer::InOffice(Ok(())));
    group.run(silence / 2 + 10);
    assert_eq!(
        group.propose(vec![claim("b", 2)]),
        std::slice::from_ref(&refusal),
        "it was heard from"
    );
    // A new leader starts counting from zero.
    group.partitioned.insert(leader);
    let next = group.leader();
    group.run(10);
    assert_eq!(group.propose(vec![claim("b", 2)]), [refusal]);
    group.run(silence + 10);
    assert_eq!(group.propose(vec![claim("b", 3)]), [Reply::Claimed(Epoch(2))]);
    assert_eq!(attend(&mut group, next, 1), Answer::InOffice(Err(Epoch(2))));
    // A forced claim succeeds at once.
    let forced = Command::Claim { coordinator: "c".to_owned(), at: Timestamp(4), take_over: true };
    assert_eq!(group.propose(vec![forced]), [Reply::Claimed(Epoch(3))]);
}

#[test]
fn after_a_coordinator_has_stepped_down_the_next_claim_is_accepted_at_once() {
    let mut group = RaftGroup::new(3, |_| {});
    assert_eq!(group.propose(vec![claim("a", 1)]), [Reply::Claimed(Epoch(1))]);
    let leader = group.leader();
    let leave = |group: &mut RaftGroup, epoch| {
        let ticket = group.ticket();
        group.handle(leader, Input::Leave { ticket, epoch: Epoch(epoch) });
        group.settle();
        group.answers[&ticket].clone()
    };
    assert_eq!(leave(&mut group, 1), Answer::InOffice(Ok(())));
    assert_eq!(group.propose(vec![claim("b", 2)]), [Reply::Claimed(Epoch(2))]);
    let refusal = Reply::Refused(Refusal::InOffice { coordinator: "b".to_owned() });
    assert_eq!(group.propose(vec![claim("c", 3)]), std::slice::from_ref(&refusal), "once");
    // A repeated or late resignation does not affect the next coordinator.
    assert_eq!(leave(&mut group, 1), Answer::InOffice(Err(Epoch(2))));
    assert_eq!(group.propose(vec![claim("c", 3)]), [refusal]);
}

/// Sends a claim to the leader, without waiting for its effect.
fn send_claim(
    group: &mut RaftGroup,
    leader: NodeId,
    coordinator: &str,
    at: i64,
) -> crate::node::io::Ticket {
    let ticket = group.ticket();
    let command = claim(coordinator, at);
    let bytes = command.encode().into();
    group.handle(leader, Input::Propose { ticket, commands: vec![(command, bytes)] });
    ticket
}

#[test]
fn of_two_claims_that_come_together_one_is_admitted() {
    let mut group = RaftGroup::new(3, |_| {});
    let leader = group.leader();
    let (first, second) =
        (send_claim(&mut group, leader, "a", 1), send_claim(&mut group, leader, "b", 2));
    group.settle();
    assert_eq!(group.answers[&first], Answer::Replies(vec![Reply::Claimed(Epoch(1))]));
    let refusal = Reply::Refused(Refusal::InOffice { coordinator: "a".to_owned() });
    assert_eq!(group.answers[&second], Answer::Replies(vec![refusal]));
}

#[test]
fn no_coordinator_is_confirmed_while_a_claim_is_pending() {
    let mut group = RaftGroup::new(3, |_| {});
    assert_eq!(group.propose(vec![claim("a", 1)]), [Reply::Claimed(Epoch(1))]);
    group.run(15_000 / u32::try_from(TICK.as_millis()).unwrap() + 10);
    let leader = group.leader();
    let claimed = send_claim(&mut group, leader, "b", 2);
    // At this moment, the first coordinator is heard from again.
    let ticket = group.ticket();
    group.handle(leader, Input::Attend { ticket, epoch: Epoch(1) });
    group.settle();
    assert_eq!(group.answers[&claimed], Answer::Replies(vec![Reply::Claimed(Epoch(2))]));
    assert_eq!(group.answers[&ticket], Answer::Busy);
}

#[test]
fn a_replaced_leader_confirms_no_coordinator() {
    let mut group = RaftGroup::new(3, |_| {});
    assert_eq!(group.propose(vec![claim("a", 1)]), [Reply::Claimed(Epoch(1))]);
    let leader = group.leader();
    group.partitioned.insert(leader);
    // It does not know yet that the others may have another leader.
    assert!(group.nodes[&leader].is_leader());
    let ticket = group.ticket();
    group.handle(leader, Input::Attend { ticket, epoch: Epoch(1) });
    group.settle();
    assert_eq!(group.answers.get(&ticket), None);
    group.run(60);
    assert!(matches!(group.answers[&ticket], Answer::NotLeader(_)));
}

#[test]
fn expired_runs_are_deleted_with_their_payloads() {
    let mut group = RaftGroup::new(1, |config| {
        config.compact_every = 20;
        config.trailing = 5;
    });
    start_run(&mut group);
    group.propose((0..40).map(suite_node).collect());
    let refusal = Reply::Refused(Refusal::UnderWay { run: run() });
    assert_eq!(group.propose(vec![Command::Expire { runs: vec![run()] }]), [refusal]);
    let decision = Decision::EndRun { at: Timestamp(9) };
    let change = Change::Decide { epoch: Epoch(1), decision };
    group.propose(vec![Command::Run { run: run(), change }]);
    assert!(group.disks[&ONE].sizes().1 > 20);
    assert_eq!(group.propose(vec![Command::Expire { runs: vec![run()] }]), [Reply::Done]);
    assert_eq!(group.disks[&ONE].sizes().1, 0, "nothing is kept");
    assert_eq!(group.nodes[&ONE].ledger().runs().len(), 0);
}

#[test]
fn a_node_whose_state_differs_stops() {
    let mut group = RaftGroup::new(3, |config| config.witness_every = 10);
    start_run(&mut group);
    let leader = group.leader();
    let wrong = if leader == TWO { THREE } else { TWO };
    // Its memory is damaged: it reads another command than was written.
    group.stop(wrong);
    group.configure = |config| {
        config.witness_every = 10;
        config.codec.decode = |bytes| {
            Command::decode(bytes).map(|command| match command {
                Command::Run { run, change: Change::SuiteNode(mut node) } => {
                    node.state = SpecState::Failed;
                    Command::Run { run, change: Change::SuiteNode(node) }
                }
                other => other,
            })
        };
    };
    group.start(wrong);
    group.run(10);
    for ordinal in 0..30 {
        group.propose(vec![suite_node(ordinal)]);
    }
    group.run(10);
    assert!(
        matches!(group.fatal_errors[&wrong], NodeError::Diverged { .. }),
        "{:?}",
        group.fatal_errors
    );
    assert_eq!(group.nodes.len(), 2);
    group.assert_equal();
}

const NEXT_FORMAT: u8 = IDENTITY_FORMAT + 1;

/// Decodes a simulated future format, which is format 1 with a different version byte.
fn decode_next_format(bytes: &[u8]) -> Result<Command, DecodeError> {
    match bytes {
        [NEXT_FORMAT, body @ ..] => Command::decode(&[&[1], body].concat()),
        _ => Command::decode(bytes),
    }
}

fn upgraded(config: &mut crate::node::NodeConfig) {
    config.codec = Codec { reads: NEXT_FORMAT, decode: decode_next_format };
}

fn in_next_format(command: &Command) -> bytes::Bytes {
    let mut bytes = command.encode();
    bytes[0] = NEXT_FORMAT;
    bytes.into()
}

#[test]
fn members_are_upgraded_one_by_one_and_newer_commands_wait_for_the_last() {
    let mut group = RaftGroup::new(3, |_| {});
    start_run(&mut group);
    let propose_next = |group: &mut RaftGroup, ordinal| {
        let (leader, ticket) = (group.leader(), group.ticket());
        let command = suite_node(ordinal);
        let bytes = in_next_format(&command);
        group.handle(leader, Input::Propose { ticket, commands: vec![(command, bytes)] });
        group.settle();
        group.answers.get(&ticket).cloned()
    };
    group.configure = upgraded;
    for (ordinal, id) in (0..).zip([ONE, TWO, THREE]) {
        // A new ledger accepts only the first format until its members have told each other what they read.
        let refused = propose_next(&mut group, ordinal);
        assert!(
            matches!(refused, Some(Answer::Format { newest }) if newest < NEXT_FORMAT),
            "{refused:?}"
        );
        group.stop(id);
        group.run(30);
        group.propose(vec![suite_node(ordinal)]);
        group.start(id);
        group.run(60);
        // Nodes announce the formats that they can read when they connect.
        for (at, node, format) in [ONE, TWO, THREE]
            .into_iter()
            .flat_map(|at| [ONE, TWO, THREE].map(|n| (at, n, n)))
            .map(|(at, node, n)| (at, node, if n <= id { NEXT_FORMAT } else { SKIP_RETRY_FORMAT }))
        {
            group.handle(at, Input::Reads { node, format });
        }
        group.run(4);
    }
    assert_eq!(propose_next(&mut group, 3), Some(Answer::Replies(vec![Reply::Done])));
    group.run(4);
    group.assert_equal();
    assert_eq!(group.nodes[&ONE].ledger().format(), NEXT_FORMAT);
    // A node of the earlier version stops at the first entry that it cannot read. It never skips one.
    group.stop(THREE);
    group.configure = |_| {};
    group.start(THREE);
    group.run(60);
    assert!(
        matches!(
            group.fatal_errors[&THREE],
            NodeError::Entry { source: DecodeError::Format { found: NEXT_FORMAT }, .. }
        ),
        "{:?}",
        group.fatal_errors
    );
}

#[test]
fn attachments_wait_for_the_last_upgrade_and_reach_a_member_that_was_down() {
    let mut group = RaftGroup::new(3, |config| {
        config.compact_every = 10;
        config.trailing = 2;
        config.trailing_most = 4;
    });
    start_run(&mut group);
    let attach = |group: &mut RaftGroup, version| {
        let (leader, ticket) = (group.leader(), group.ticket());
        let attachment =
            Attachment { run: run(), key: AttachmentKey::Plan, version, payload: vec![1] };
        group
            .nodes
            .get_mut(&leader)
            .unwrap()
            .propose_entries(ticket, vec![attachment.encode().into()]);
        group.settle();
        group.answers[&ticket].clone()
    };
    let announce_format = |group: &mut RaftGroup, format| {
        for (at, node) in
            [ONE, TWO, THREE].into_iter().flat_map(|at| [(at, ONE), (at, TWO), (at, THREE)])
        {
            group.handle(at, Input::Reads { node, format });
        }
        group.run(4);
    };
    announce_format(&mut group, ATTACHMENT_FORMAT - 1);
    assert_eq!(attach(&mut group, 1), Answer::Format { newest: ATTACHMENT_FORMAT - 1 });
    announce_format(&mut group, ATTACHMENT_FORMAT);
    let leader = group.leader();
    let offline = if leader == THREE { TWO } else { THREE };
    group.stop(offline);
    for version in 1..40 {
        assert_eq!(attach(&mut group, version), Answer::Replies(vec![Reply::Done]));
    }
    // Push the attachment out of the log, so that it must arrive with the snapshot.
    (0..40).for_each(|ordinal| drop(group.propose(vec![suite_node(ordinal)])));
    group.start(offline);
    group.run(60);
    assert!(group.snapshots > 0);
    group.assert_equal();
    assert_eq!(group.nodes[&offline].ledger().attachment_log_indexes(&run(), None).len(), 1);
}

//! Tests the delivery of Raft messages between aggregators, including network failures.

use std::sync::Arc;

use multibeam_aggregator::peers::{PeerConfig, PeerEvent};
use multibeam_aggregator::store::PeerIdentities;
use multibeam_ledger::node::disk::NodeId;

use crate::proxy::{Mode, Proxy};
use crate::rig::{Member, member};
use multibeam_rt::tls::Security;

fn unreachable(node: u64) -> impl FnMut(&PeerEvent) -> bool {
    move |event| matches!(event, PeerEvent::Unreachable(NodeId(id)) if *id == node)
}

/// Waits until messages of `from` arrive at `to`, which needs a moment after a failure.
async fn wait_for_delivery(from: &Member, to: &mut Member, mut number: u64) -> u64 {
    loop {
        from.send(to.node.0, number);
        let wait = std::time::Duration::from_millis(50);
        if let Ok(received) = tokio::time::timeout(wait, to.next_number()).await {
            return received.max(number);
        }
        number += 1;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_flow_both_ways_in_order() {
    let (mut a, mut b) = (member(1), member(2));
    a.set_members(&[(1, &a.address), (2, &b.address)]);
    // A member connects at once, so `b` may learn of `a` before it gets the member list. Waiting here forces that
    // order.
    let learned = b.next().await;
    assert!(
        matches!(&learned, PeerEvent::Learned { node: NodeId(1), address } if *address == a.address),
        "{learned:?}"
    );
    b.set_members(&[(1, &a.address), (2, &b.address)]);
    for number in 1..=2000 {
        a.send(2, number);
        b.send(1, number);
    }
    for member in [&mut a, &mut b] {
        let mut formats = Vec::new();
        let mut next = 1;
        while next <= 2000 {
            match member.next().await {
                PeerEvent::Message(received) => {
                    assert_eq!(received.snapshot_index(), next);
                    assert_eq!(received.to(), member.node);
                    next += 1;
                }
                PeerEvent::Reads { node, format } => formats.push((node, format)),
                other => panic!("{other:?}"),
            }
        }
        let other = NodeId(3 - member.node.0);
        assert_eq!(formats, [(other, multibeam_aggregator::Aggregator::config(other).codec.reads)]);
    }
    a.stop().await;
    b.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_comes_back_with_another_directory_is_refused() {
    let (a, mut b) = (member(1), member(2));
    a.set_members(&[(2, &b.address)]);
    wait_for_delivery(&a, &mut b, 1).await;
    // The directory is remembered regardless of membership, because a lagging state lacks recently added members.
    b.set_members(&[(1, &a.address)]);
    b.set_members(&[]);
    a.stop().await;
    let empty = |config: &mut PeerConfig| {
        config.acquaintances = Arc::new(PeerIdentities::in_memory(99));
    };
    let mut a = Member::start(1, &Security::Plaintext, "127.0.0.1:0", empty);
    a.set_members(&[(2, &b.address)]);
    // Messages from before its stop may still arrive. They have small numbers.
    let refused = 1 << 40;
    a.send(2, refused);
    // The member is notified of the refusal, and must stop. Its messages are dropped.
    a.wait_for(|event| matches!(event, PeerEvent::Disowned { by: NodeId(2) })).await;
    while let Ok(event) = b.events.try_recv() {
        match event {
            PeerEvent::Message(received) => assert_ne!(received.snapshot_index(), refused),
            PeerEvent::Learned { address, .. } => assert_ne!(address, a.address),
            _ => {}
        }
    }
    a.stop().await;
    b.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_flow_again_after_a_partition_and_a_restart() {
    let (mut a, mut b) = (member(1), member(2));
    let proxy = Proxy::in_front_of(&b.address).await;
    a.set_members(&[(2, &proxy.address)]);
    let mut last = wait_for_delivery(&a, &mut b, 1).await;
    for _ in 0..3 {
        proxy.set(Mode::Cut);
        a.wait_for(unreachable(2)).await;
        proxy.set(Mode::Pass);
        last = wait_for_delivery(&a, &mut b, last + 1).await;
    }
    let listen = b.listen_address();
    b.stop().await;
    a.wait_for(unreachable(2)).await;
    let mut b = Member::start(2, &Security::Plaintext, &listen, |config| config.reads = 7);
    let reads = |event: &PeerEvent| matches!(event, PeerEvent::Reads { node: NodeId(1), .. });
    b.wait_for(reads).await;
    wait_for_delivery(&a, &mut b, last + 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_silent_partition_is_detected() {
    let (mut a, mut b) = (member(1), member(2));
    let proxy = Proxy::in_front_of(&b.address).await;
    a.set_members(&[(2, &proxy.address)]);
    wait_for_delivery(&a, &mut b, 1).await;
    proxy.set(Mode::Silent);
    a.wait_for(unreachable(2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_dead_members_do_not_delay_the_others() {
    let (mut a, mut b, c) = (member(1), member(2), member(3));
    let silent = Proxy::in_front_of(&c.address).await;
    silent.set(Mode::Silent);
    // Nothing listens on port 1.
    a.set_members(&[
        (2, &b.address),
        (3, &silent.address),
        (4, "http://127.0.0.1:1"),
        (5, "nonsense"),
    ]);
    let first = wait_for_delivery(&a, &mut b, 1).await;
    for number in first + 1..first + 800 {
        for _ in 0..20 {
            (3..=6).for_each(|dead| a.send(dead, number));
        }
        a.send(2, number);
        loop {
            // A message from `wait_for_delivery` may still arrive.
            if b.next_number().await == number {
                break;
            }
        }
        while a.events.try_recv().is_ok() {}
    }
    a.wait_for(unreachable(4)).await;
    a.wait_for(unreachable(5)).await;
    a.wait_for(unreachable(3)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_sender_is_answered() {
    let (mut a, mut b) = (member(1), member(2));
    a.set_members(&[(2, &b.address)]);
    a.send(2, 7);
    b.send(1, 1);
    let (first, second, third) = (b.next().await, b.next().await, b.next().await);
    let PeerEvent::Learned { node: NodeId(1), address } = first else { panic!("{first:?}") };
    assert_eq!(address, a.address);
    assert!(matches!(second, PeerEvent::Reads { node: NodeId(1), .. }), "{second:?}");
    assert!(matches!(third, PeerEvent::Message(_)), "{third:?}");
    b.send(1, 8);
    assert_eq!(a.next_number().await, 8, "the one before it had nowhere to go");
    // It makes no difference whether it becomes a member, or stops being one.
    b.set_members(&[(1, &a.address)]);
    b.send(1, 9);
    assert_eq!(a.next_number().await, 9);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_messages_to_a_member_are_still_sent() {
    // A busy machine may need longer than the default.
    let patient = |config: &mut PeerConfig| config.timing.farewell = std::time::Duration::MAX;
    let (a, mut b) = (Member::start(1, &Security::Plaintext, "127.0.0.1:0", patient), member(2));
    a.set_members(&[(2, &b.address)]);
    wait_for_delivery(&a, &mut b, 1).await;
    a.send(2, 1000);
    a.set_members(&[]);
    a.send(2, 1001);
    b.wait_for(|event| matches!(event, PeerEvent::Message(m) if m.snapshot_index() == 1000)).await;
    a.set_members(&[(2, &b.address)]);
    a.send(2, 1002);
    assert_eq!(b.next_number().await, 1002);
    a.send(2, 1003);
    a.stop().await;
    assert_eq!(b.next_number().await, 1003);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_may_change_its_address() {
    let (a, mut b, mut c) = (member(1), member(2), member(2));
    a.set_members(&[(2, &b.address)]);
    let last = wait_for_delivery(&a, &mut b, 1).await;
    a.set_members(&[(2, &c.address)]);
    wait_for_delivery(&a, &mut c, last + 1).await;
}

//! Tests snapshot transfers between aggregators, including failures.

use std::sync::Arc;

use multibeam_aggregator::peers::PeerEvent;
use multibeam_ledger::node::disk::NodeId;

use crate::proxy::{Mode, Proxy};
use crate::rig::member;
use crate::snapshot_fixtures::{
    GeneratedLog, TransferOutcome, receive_snapshot, send_succeeded, snapshot,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_omits_entries_that_the_receiver_has() {
    let (mut a, mut b) = (member(1), member(2));
    a.set_members(&[(2, &b.address)]);
    let log = Arc::new(GeneratedLog::new(40_000));
    for last_stored in [0, 60, 101, 500] {
        a.send_snapshot(snapshot(1, 2, 101), &log);
        let entries = 101_u64.saturating_sub(last_stored);
        assert_eq!(
            receive_snapshot(&mut b, last_stored, &log).await,
            TransferOutcome::Complete { entries, index: 101 }
        );
        assert!(send_succeeded(&mut a).await);
    }
    // Messages are still delivered during a transfer.
    a.send_snapshot(snapshot(1, 2, 101), &log);
    let pending_reply = loop {
        if let PeerEvent::SnapshotHas { reply } = b.next().await {
            break reply;
        }
    };
    a.send(2, 3);
    assert_eq!(b.next_number().await, 3);
    pending_reply.send(0).unwrap();
    assert!(matches!(receive_snapshot(&mut b, 0, &log).await, TransferOutcome::Complete { .. }));
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_broken_transfer_is_reported_on_both_sides_and_the_retry_works() {
    let (mut a, mut b) = (member(1), member(2));
    let proxy = Proxy::in_front_of(&b.address).await;
    a.set_members(&[(2, &proxy.address)]);
    let log = Arc::new(GeneratedLog::new(100_000));
    for after in [100 << 10, 4 << 20, 16 << 20] {
        proxy.set(Mode::Pass);
        proxy.cut_after(after);
        a.send_snapshot(snapshot(1, 2, 200), &log);
        let outcome = receive_snapshot(&mut b, 0, &log).await;
        assert!(
            matches!(outcome, TransferOutcome::Aborted { entries } if entries < 200),
            "{outcome:?}"
        );
        assert!(!send_succeeded(&mut a).await);
    }
    proxy.set(Mode::Pass);
    a.send_snapshot(snapshot(1, 2, 200), &log);
    let whole = TransferOutcome::Complete { entries: 200, index: 200 };
    assert_eq!(receive_snapshot(&mut b, 0, &log).await, whole);
    assert!(send_succeeded(&mut a).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_an_aborted_transfer_is_reported_on_both_sides() {
    let (mut a, mut b) = (member(1), member(2));
    a.set_members(&[(2, &b.address)]);
    let log = Arc::new(GeneratedLog::new(50_000));
    log.missing.lock().unwrap().insert(150);
    a.send_snapshot(snapshot(1, 2, 200), &log);
    assert!(matches!(receive_snapshot(&mut b, 0, &log).await, TransferOutcome::Aborted { .. }));
    assert!(!send_succeeded(&mut a).await);
    log.missing.lock().unwrap().clear();

    // Creating the snapshot panics.
    a.peers.send_snapshot(NodeId(2), || panic!("no such state"), log.clone());
    assert!(!send_succeeded(&mut a).await);

    // The receiver's disk is full.
    a.send_snapshot(snapshot(1, 2, 200), &log);
    loop {
        match b.next().await {
            PeerEvent::SnapshotHas { reply } => reply.send(0).unwrap(),
            PeerEvent::Stage { reply, .. } => reply.send(Err("no space".into())).unwrap(),
            PeerEvent::StageAborted => break,
            other => panic!("{other:?}"),
        }
    }
    assert!(!send_succeeded(&mut a).await);

    // A newer transfer replaces one in progress, and only one of them is reported.
    a.send_snapshot(snapshot(1, 2, 200), &log);
    b.wait_for(|event| matches!(event, PeerEvent::SnapshotHas { .. })).await;
    let outcome = loop {
        a.send_snapshot(snapshot(1, 2, 100), &log);
        let outcome = receive_snapshot(&mut b, 0, &log).await;
        if let TransferOutcome::Complete { .. } = outcome {
            break outcome;
        }
    };
    assert_eq!(outcome, TransferOutcome::Complete { entries: 100, index: 100 });
    while !send_succeeded(&mut a).await {}

    // The address of member 9 is unknown.
    a.send_snapshot(snapshot(1, 9, 1), &log);
    let is_send_failure =
        |e: &PeerEvent| matches!(e, PeerEvent::SnapshotSent { to: NodeId(9), ok: false });
    a.wait_for(is_send_failure).await;
    a.stop().await;
    b.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_snapshot_is_received_at_a_time() {
    let (mut a, mut b, mut c) = (member(1), member(2), member(3));
    let log = Arc::new(GeneratedLog::new(50_000));
    for other in [&a, &c] {
        other.set_members(&[(2, &b.address)]);
    }
    a.send_snapshot(snapshot(1, 2, 60), &log);
    let pending_reply = loop {
        if let PeerEvent::SnapshotHas { reply } = b.next().await {
            break reply;
        }
    };
    c.send_snapshot(snapshot(3, 2, 60), &log);
    assert!(!send_succeeded(&mut c).await);
    pending_reply.send(0).unwrap();
    assert_eq!(
        receive_snapshot(&mut b, 0, &log).await,
        TransferOutcome::Complete { entries: 60, index: 60 }
    );
    assert!(send_succeeded(&mut a).await);
    c.send_snapshot(snapshot(3, 2, 60), &log);
    assert_eq!(
        receive_snapshot(&mut b, 0, &log).await,
        TransferOutcome::Complete { entries: 60, index: 60 }
    );
    assert!(send_succeeded(&mut c).await);
}

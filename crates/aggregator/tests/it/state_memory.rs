//! Tests that memory stays bounded during a large snapshot transfer, and while messages queue for a dead member.

use std::sync::Arc;

use bytes::Bytes;
use multibeam_fixtures::process::{peak_kib, ran_in_child, resident_kib};
use multibeam_ledger::node::disk::NodeId;
use multibeam_ledger::node::io::OutgoingMessage;

use crate::proxy::{Mode, Proxy};
use crate::rig::member;
use crate::snapshot_fixtures::{
    GeneratedLog, TransferOutcome, receive_snapshot, send_succeeded, snapshot,
};

/// 200 MB and more.
const ENTRIES: u64 = 2000;
const SIZE: usize = 50_000;

/// How much both members may use together, in kilobytes.
const MAX_KB: u64 = 64 << 10;

/// Memory limit for messages queued for two unreachable members, in kilobytes.
const MAX_WAITING_KB: u64 = 128 << 10;

#[tokio::test(flavor = "multi_thread")]
async fn slow_memory_stays_bounded() {
    if ran_in_child() {
        return;
    }
    let (mut a, mut b, c) = (member(1), member(2), member(3));
    let silent = Proxy::in_front_of(&c.address).await;
    silent.set(Mode::Silent);
    a.set_members(&[(2, &b.address)]);
    let log = Arc::new(GeneratedLog::new(SIZE));
    let bytes: usize = (1..=ENTRIES).map(|index| log.make(index).data.len()).sum();
    assert!(bytes > 200 << 20, "{bytes}");
    let before = resident_kib();
    a.send_snapshot(snapshot(1, 2, ENTRIES), &log);
    let whole = TransferOutcome::Complete { entries: ENTRIES, index: ENTRIES };
    assert_eq!(receive_snapshot(&mut b, 0, &log).await, whole);
    assert!(send_succeeded(&mut a).await);
    let grown = peak_kib() - before;
    println!("a state of {bytes} bytes took {grown} kB");
    assert!(grown < MAX_KB, "both sides took {grown} kB");

    a.set_members(&[(3, &silent.address), (4, "http://127.0.0.1:1")]);
    let before = resident_kib();
    for _ in 0..10_000 {
        for to in [3, 4] {
            let message = Bytes::from(vec![1; 50_000]);
            a.peers.send(OutgoingMessage { to: NodeId(to), message });
        }
        while a.events.try_recv().is_ok() {}
        tokio::task::yield_now().await;
    }
    let grown = resident_kib().saturating_sub(before);
    println!("1 GB for members that are down took {grown} kB");
    assert!(grown < MAX_WAITING_KB + MAX_KB, "what waits took {grown} kB");
}

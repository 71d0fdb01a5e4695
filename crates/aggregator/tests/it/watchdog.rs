//! Tests the watchdog with a disk that accepts a write and never finishes it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Duration;

use crate::hooked::HookedDisk;
use multibeam_aggregator::store::{Identity, MemoryDisk};
use multibeam_aggregator::{
    Aggregator, BootstrapMode, LEDGER_STALL_TIMEOUT, LedgerError, LedgerHandle, Limits, Member,
    NodeId, Setup, WatchdogSchedule,
};
use multibeam_ledger::node::Role;
use multibeam_model::command::{Command, Reply};
use multibeam_model::{RunId, Timestamp};

/// The watchdog checks once per second. Its first check only records the progress counter.
const CHECKS_UNTIL_STALL: u64 = LEDGER_STALL_TIMEOUT.as_secs() + 1;

/// A member whose disk can be made to hang.
struct HangingDisk {
    ledger: LedgerHandle,
    hangs: Arc<AtomicBool>,
    /// Triggers a check. Sending waits until the previous one is over.
    check_trigger: SyncSender<()>,
    /// The connection to the others.
    _peers: crate::rig::Member,
}

impl HangingDisk {
    fn start(mut peers: crate::rig::Member, members: &BTreeMap<NodeId, Member>) -> Self {
        let hangs = Arc::new(AtomicBool::new(false));
        let hang = Arc::clone(&hangs);
        let disk = HookedDisk::new(MemoryDisk::default(), move |_| {
            while hang.load(Ordering::Relaxed) {
                std::thread::sleep(Duration::from_millis(1));
            }
            Ok(())
        });
        let events = std::mem::replace(&mut peers.events, tokio::sync::mpsc::channel(1).1);
        let (check_trigger, checks) = sync_channel(0);
        let setup = Setup {
            disk,
            identity: Identity { node: peers.node, group: crate::rig::GROUP.to_owned() },
            membership: BootstrapMode::Founding(members.clone()),
            peers: Some((peers.peers.clone(), events)),
            config: Aggregator::config(peers.node),
            limits: Limits::default(),
            looks: WatchdogSchedule::Told(checks),
        };
        let ledger = Aggregator::start(setup).unwrap();
        Self { ledger, hangs, check_trigger, _peers: peers }
    }
}

fn create(name: &str) -> Vec<Command> {
    let run = RunId::from(name);
    vec![Command::CreateRun { run, spec: b"x".to_vec(), seed: 1, at: Timestamp(1) }]
}

/// Waits until one of `members` is the leader, and returns its index.
async fn leader(members: &[HangingDisk], except: Option<usize>) -> usize {
    for _ in 0..6000 {
        let leads = |index: &usize| members[*index].ledger.status().role == Role::Leader;
        let mut indexes = (0..members.len()).filter(|index| Some(*index) != except);
        if let Some(index) = indexes.find(leads) {
            return index;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("nobody leads");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_disk_hangs_is_replaced_and_stops() {
    let peers: Vec<_> = (1..=3).map(crate::rig::member).collect();
    let addresses = peers.iter().map(|peer| (peer.node, Member { address: peer.address.clone() }));
    let members = addresses.collect();
    let group: Vec<_> = peers.into_iter().map(|peer| HangingDisk::start(peer, &members)).collect();
    let first = leader(&group, None).await;
    let hanging = &group[first];
    assert_eq!(hanging.ledger.propose(create("before")).await.unwrap(), [Reply::Done]);

    hanging.hangs.store(true, Ordering::Relaxed);
    // One is being written, the next one waits behind it.
    let mut waiting = [create("written"), create("queued")]
        .map(|commands| Box::pin(hanging.ledger.propose(commands)));
    for proposal in &mut waiting {
        assert!(futures::poll!(proposal).is_pending());
    }
    let second = leader(&group, Some(first)).await;
    let new_leader = &group[second].ledger;
    assert_eq!(new_leader.propose(create("after")).await.unwrap(), [Reply::Done]);

    for _ in 0..CHECKS_UNTIL_STALL {
        hanging.check_trigger.send(()).unwrap();
    }
    let error = hanging.ledger.stopped().await.unwrap_err();
    assert!(matches!(*error, LedgerError::Standstill { .. }), "{error}");
    assert!(error.to_string().starts_with("the ledger has made no progress for 30 s"), "{error}");
    for proposal in waiting {
        assert!(matches!(proposal.await, Err(LedgerError::Stopped)));
    }
    assert!(matches!(hanging.ledger.propose(create("late")).await, Err(LedgerError::Stopped)));
    assert!(hanging.ledger.shutdown().await.is_err(), "nobody waits for it");
    assert_eq!(new_leader.propose(create("later")).await.unwrap(), [Reply::Done]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_disk_is_not_treated_as_hung() {
    let peers = crate::rig::member(1);
    let member = Member { address: peers.address.clone() };
    let alone = HangingDisk::start(peers, &BTreeMap::from([(NodeId(1), member)]));
    for round in ["a", "b", "c"] {
        // Make progress after the last slow write, so that the next check sees the counter advance.
        let before = create(&format!("before {round}"));
        assert_eq!(alone.ledger.propose(before).await.unwrap(), [Reply::Done]);
        alone.hangs.store(true, Ordering::Relaxed);
        let mut proposal = Box::pin(alone.ledger.propose(create(round)));
        assert!(futures::poll!(&mut proposal).is_pending());
        // Fewer in a row than the limit, but more altogether.
        for _ in 1..CHECKS_UNTIL_STALL {
            alone.check_trigger.send(()).unwrap();
        }
        alone.hangs.store(false, Ordering::Relaxed);
        assert_eq!(proposal.await.unwrap(), [Reply::Done]);
    }
    alone.ledger.shutdown().await.unwrap();
}

//! Tests the watchdog with a disk that accepts a write and never finishes it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Duration;

use crate::hooked::HookedDisk;
use multibeam_aggregator::store::{Identity, MemoryDisk};
use multibeam_aggregator::{
    Aggregator, Handle, LedgerError, Limits, Member, Membership, NodeId, STANDSTILL, Setup,
    WatchdogSchedule,
};
use multibeam_ledger::node::Role;
use multibeam_model::command::{Command, Reply};
use multibeam_model::{RunId, Timestamp};

/// One check per second, and the first one only sees how many turns there were.
const LOOKS: u64 = STANDSTILL.as_secs() + 1;

/// A member whose disk can be made to hang.
struct HangingDisk {
    ledger: Handle,
    hangs: Arc<AtomicBool>,
    /// Triggers a check. Sending waits until the previous one is over.
    look: SyncSender<()>,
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
        let (look, looks) = sync_channel(0);
        let setup = Setup {
            disk,
            identity: Identity { node: peers.node, group: crate::rig::GROUP.to_owned() },
            membership: Membership::Founding(members.clone()),
            peers: Some((peers.peers.clone(), events)),
            config: Aggregator::config(peers.node),
            limits: Limits::default(),
            looks: WatchdogSchedule::Told(looks),
        };
        let ledger = Aggregator::start(setup).unwrap();
        Self { ledger, hangs, look, _peers: peers }
    }
}

fn create(name: &str) -> Vec<Command> {
    let run = RunId::from(name);
    vec![Command::CreateRun { run, spec: b"x".to_vec(), seed: 1, at: Timestamp(1) }]
}

/// Waits until one of these leads, and returns its position.
async fn leader(among: &[HangingDisk], except: Option<usize>) -> usize {
    for _ in 0..6000 {
        let leads = |place: &usize| among[*place].ledger.status().role == Role::Leader;
        let mut places = (0..among.len()).filter(|place| Some(*place) != except);
        if let Some(place) = places.find(leads) {
            return place;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("nobody leads");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_disk_hangs_is_replaced_and_stops() {
    let peers: Vec<_> = (1..=3).map(crate::rig::member).collect();
    let addresses = peers.iter().map(|of| (of.node, Member { address: of.address.clone() }));
    let members = addresses.collect();
    let group: Vec<_> = peers.into_iter().map(|of| HangingDisk::start(of, &members)).collect();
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
    let others = &group[second].ledger;
    assert_eq!(others.propose(create("after")).await.unwrap(), [Reply::Done]);

    for _ in 0..LOOKS {
        hanging.look.send(()).unwrap();
    }
    let end = hanging.ledger.stopped().await.unwrap_err();
    assert!(matches!(*end, LedgerError::Standstill { .. }), "{end}");
    assert!(end.to_string().starts_with("the ledger has made no progress for 30 s"), "{end}");
    for proposal in waiting {
        assert!(matches!(proposal.await, Err(LedgerError::Stopped)));
    }
    assert!(matches!(hanging.ledger.propose(create("late")).await, Err(LedgerError::Stopped)));
    assert!(hanging.ledger.shutdown().await.is_err(), "nobody waits for it");
    assert_eq!(others.propose(create("later")).await.unwrap(), [Reply::Done]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_disk_is_not_treated_as_hung() {
    let peers = crate::rig::member(1);
    let member = Member { address: peers.address.clone() };
    let alone = HangingDisk::start(peers, &BTreeMap::from([(NodeId(1), member)]));
    for round in ["a", "b", "c"] {
        // Another turn than the one that has just been slow, so that the next look sees it move.
        let before = create(&format!("before {round}"));
        assert_eq!(alone.ledger.propose(before).await.unwrap(), [Reply::Done]);
        alone.hangs.store(true, Ordering::Relaxed);
        let mut proposal = Box::pin(alone.ledger.propose(create(round)));
        assert!(futures::poll!(&mut proposal).is_pending());
        // Fewer in a row than the limit, but more altogether.
        for _ in 1..LOOKS {
            alone.look.send(()).unwrap();
        }
        alone.hangs.store(false, Ordering::Relaxed);
        assert_eq!(proposal.await.unwrap(), [Reply::Done]);
    }
    alone.ledger.shutdown().await.unwrap();
}

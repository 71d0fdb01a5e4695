//! Starts an aggregator, from a new or an existing data directory.

use std::collections::{BTreeMap, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread;

use multibeam_ledger::node::disk::{Base, NodeId};
use multibeam_ledger::node::members::Member;
use multibeam_ledger::node::{Level, Node, NodeConfig, founding};
use tokio::runtime::Handle as Runtime;
use tokio::sync::{Semaphore, mpsc, watch};

use super::shared::LocalNode;
use super::shared::LogReader;
use super::shared::SharedLedgerState;
use super::space::DiskSpaceMonitor;
use super::watchdog::{self, STANDSTILL, WatchdogSchedule};
use super::{CompactionPhase, Limits, OwnerThread};
use crate::error::LedgerError;
use crate::handle::{ExitResult, Handle};
use crate::peers::{PeerEvent, Peers};
use crate::store::{Disk, Identity};

/// How a member with a new directory enters its Raft group. Later starts continue from the directory.
#[derive(Clone, Debug)]
pub enum Membership {
    /// One of the group's initial members. All of them get the same list.
    Founding(BTreeMap<NodeId, Member>),
    /// This member waits to be added to a group.
    Joining,
}

/// The inputs for starting a member of a Raft group.
pub struct Setup<D> {
    /// This member's disk.
    pub disk: D,
    /// The number of this member, and its group.
    pub identity: Identity,
    /// How this member enters the group if the disk is new.
    pub membership: Membership,
    /// The transport to the other members, and its events; `None` without other members.
    pub peers: Option<(Peers, mpsc::Receiver<PeerEvent>)>,
    /// How the node is set up; [`Aggregator::config`] returns the settings for production.
    pub config: NodeConfig,
    /// Limits of this member's queue.
    pub limits: Limits,
    /// The watchdog's schedule. A member without `peers` has no watchdog.
    pub looks: WatchdogSchedule,
}

/// Starts the thread that owns the ledger.
#[derive(Debug)]
pub struct Aggregator;

impl Aggregator {
    /// Starts a group of one, as for a run on one machine. When this returns, its state has everything that
    /// was ever acknowledged. The ledger stops when [`Handle::shutdown`] is called, or when the last handle
    /// is dropped.
    ///
    /// # Errors
    /// If the disk cannot be read, or has a command of a format that this build does not know.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn alone(disk: impl Disk) -> Result<Handle, LedgerError> {
        // No operator frees space during a single-machine run, so fail with the disk's error instead of waiting.
        Self::alone_with(disk, Limits { reserve: false, ..Limits::default() })
    }

    /// Like [`Aggregator::alone`], with other limits.
    ///
    /// # Errors
    /// See [`Aggregator::alone`].
    pub fn alone_with(disk: impl Disk, limits: Limits) -> Result<Handle, LedgerError> {
        let node = NodeId(1);
        let group = "alone".to_owned();
        // The directory of a larger group cannot be used here.
        let identity = Identity { node, group };
        let members = BTreeMap::from([(node, Member { address: String::new() })]);
        Self::start(Setup {
            disk,
            identity,
            membership: Membership::Founding(members),
            peers: None,
            config: Self::config(node),
            limits,
            looks: WatchdogSchedule::default(),
        })
    }

    /// The settings of a node for production.
    #[must_use]
    pub fn config(node: NodeId) -> NodeConfig {
        // No two starts are at the same nanosecond of the wall clock.
        let boot = multibeam_rt::clock::wall_ns().unsigned_abs();
        NodeConfig { log: log_raft_line, ..NodeConfig::new(node, boot) }
    }

    /// Starts a member. For a group of one, its state is complete when this returns; others catch
    /// up with their group.
    ///
    /// # Errors
    /// If the disk cannot be read, or belongs to another member.
    pub fn start<D: Disk>(setup: Setup<D>) -> Result<Handle, LedgerError> {
        let Setup { mut disk, identity, membership, peers, config, limits, looks: schedule } =
            setup;
        let (peers, events) = match peers {
            Some((peers, events)) => (Some(peers), events),
            None => (None, mpsc::channel(1).1),
        };
        // With damaged files, the storage engine returns errors or panics.
        let open = AssertUnwindSafe(|| open(&mut disk, &identity, membership, config));
        let opened = catch_unwind(open);
        let (node, reader) = opened.unwrap_or(Err(LedgerError::Stopped))?;
        let (queue, requests) = mpsc::channel(limits.queue);
        let (applied_tx, applied) = watch::channel(node.ledger().applied());
        let (stopped_tx, stopped) = watch::channel(None);
        let budget = Arc::new(Semaphore::new(limits.queue_bytes as usize));
        let (progress, is_replica) = (disk.progress(), peers.is_some());
        let shared = Arc::new(SharedLedgerState::new(
            node,
            reader,
            budget,
            limits,
            Arc::downgrade(&progress),
        ));
        let mut owner = OwnerThread {
            disk,
            shared: Arc::clone(&shared),
            peers,
            peer_addresses: Vec::new(),
            pending_callers: HashMap::new(),
            last_ticket: 0,
            applied: applied_tx,
            compaction: CompactionPhase::default(),
            needs_housekeeping: true,
            space: DiskSpaceMonitor::new(limits.reserve),
            progress,
        };
        catch_unwind(AssertUnwindSafe(|| owner.initialize()))
            .unwrap_or(Err(LedgerError::Stopped))?;
        let progress = shared.progress.clone();
        let (runtime, exit_tx) = (Runtime::current(), stopped_tx.clone());
        spawn("ledger", move || {
            // A panic of the storage engine must stop the ledger as clearly as an error does.
            let run = AssertUnwindSafe(move || runtime.block_on(owner.run(requests, events)));
            report_exit(&exit_tx, catch_unwind(run).unwrap_or(Err(LedgerError::Stopped)));
        })?;
        // A standalone ledger has no replica to take over, so it waits for its disk without a watchdog.
        if is_replica {
            spawn("ledger watchdog", move || {
                if watchdog::wait_for_stall(&progress, &schedule) {
                    report_exit(&stopped_tx, Err(LedgerError::Standstill { limit: STANDSTILL }));
                }
            })?;
        }
        Ok(Handle::new(queue, shared, applied, stopped))
    }
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> Result<(), LedgerError> {
    let spawned = thread::Builder::new().name(name.to_owned()).spawn(run);
    spawned.map(drop).map_err(LedgerError::Thread)
}

/// Reports how the ledger ended. The first report counts: a thread that was stuck may come back.
fn report_exit(stopped: &watch::Sender<ExitResult>, result: Result<(), LedgerError>) {
    if let Err(error) = &result {
        tracing::error!(%error, cause = ?std::error::Error::source(error), "the ledger stopped");
    }
    stopped.send_if_modified(|stored| {
        let is_first = stored.is_none();
        if is_first {
            *stored = Some(result.map_err(Arc::new));
        }
        is_first
    });
}

/// Opens the node stored on `disk`. A new disk is initialized first, with `Disk::found`.
fn open<D: Disk>(
    disk: &mut D,
    identity: &Identity,
    membership: Membership,
    config: NodeConfig,
) -> Result<(LocalNode, LogReader), LedgerError> {
    match disk.identity() {
        Some(stored) if stored == *identity => {}
        Some(stored) => {
            return Err(LedgerError::OtherMember {
                found: (stored.node, stored.group),
                expected: (identity.node, identity.group.clone()),
            });
        }
        None => match membership {
            Membership::Founding(members) => {
                let founding = founding(&members);
                disk.found(identity, &founding.base, &founding.state)?;
            }
            Membership::Joining => disk.found(identity, &Base::default(), &[])?,
        },
    }
    let reader = LogReader::new(disk.reader());
    let node = Node::new(config, &disk.recovered()?, reader.clone())?;
    // Entries whose payloads expired just before a crash may be back.
    disk.retain(&node.ledger().payloads(..))?;
    Ok((node, reader))
}

impl<D: Disk> OwnerThread<D> {
    /// Does the work that is due before the first request: a group of one applies its whole log.
    fn initialize(&mut self) -> Result<(), LedgerError> {
        self.perform_pending_io()?;
        self.publish_applied_index();
        self.update_peers();
        self.check_disk_space()
    }
}

fn log_raft_line(level: Level, line: &std::fmt::Arguments<'_>) {
    match level {
        Level::Error => tracing::error!(target: "multibeam::raft", "{line}"),
        Level::Warning => tracing::warn!(target: "multibeam::raft", "{line}"),
        Level::Info => tracing::debug!(target: "multibeam::raft", "{line}"),
        Level::Debug => tracing::trace!(target: "multibeam::raft", "{line}"),
    }
}

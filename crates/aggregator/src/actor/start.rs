//! Starts an aggregator, from a new or an existing data directory.

use std::collections::{BTreeMap, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread;

use multibeam_ledger::node::disk::{NodeId, SnapshotBase};
use multibeam_ledger::node::members::Member;
use multibeam_ledger::node::{Node, NodeConfig, RaftLogLevel, initial_disk_contents};
use tokio::runtime::Handle as Runtime;
use tokio::sync::{Semaphore, mpsc, watch};

use super::disk_space::DiskSpaceMonitor;
use super::shared::LocalNode;
use super::shared::LogReader;
use super::shared::SharedLedgerState;
use super::watchdog::{self, LEDGER_STALL_TIMEOUT, WatchdogSchedule};
use super::{CompactionPhase, Limits, OwnerThread};
use crate::error::LedgerError;
use crate::handle::{ExitResult, LedgerHandle};
use crate::peers::{PeerEvent, Peers};
use crate::store::{Disk, Identity};

/// How a member with an empty data directory enters its Raft group. Ignored once the directory is initialized.
#[derive(Clone, Debug)]
pub enum BootstrapMode {
    /// One of the group's initial members. All of them get the same list.
    Founding(BTreeMap<NodeId, Member>),
    /// This member waits to be added to a group.
    Joining,
}

/// The inputs for starting a member of a Raft group.
pub struct Setup<D> {
    /// This member's disk.
    pub disk: D,
    /// This member's node id and group name.
    pub identity: Identity,
    /// How this member enters the group if the disk is new.
    pub membership: BootstrapMode,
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
    /// Starts a single-member Raft group, as used for a run on one machine. On return, the ledger has applied every
    /// write that was ever acknowledged. The ledger stops when [`LedgerHandle::shutdown`] is called, or when the last
    /// handle is dropped.
    ///
    /// # Errors
    /// If the disk cannot be read, or has a command of a format that this build does not know.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn start_standalone(disk: impl Disk) -> Result<LedgerHandle, LedgerError> {
        // No operator frees space during a single-machine run, so fail with the disk's error instead of waiting.
        Self::start_standalone_with_limits(disk, Limits { reserve: false, ..Limits::default() })
    }

    /// Like [`Aggregator::start_standalone`], with other limits.
    ///
    /// # Errors
    /// See [`Aggregator::start_standalone`].
    pub fn start_standalone_with_limits(
        disk: impl Disk,
        limits: Limits,
    ) -> Result<LedgerHandle, LedgerError> {
        let node = NodeId(1);
        let group = "alone".to_owned();
        // The fixed group name makes the identity check reject the data directory of a replicated group.
        let identity = Identity { node, group };
        let members = BTreeMap::from([(node, Member { address: String::new() })]);
        Self::start(Setup {
            disk,
            identity,
            membership: BootstrapMode::Founding(members),
            peers: None,
            config: Self::config(node),
            limits,
            looks: WatchdogSchedule::default(),
        })
    }

    /// The settings of a node for production.
    pub fn config(node: NodeId) -> NodeConfig {
        // `boot` must differ on every start, which the wall clock in nanoseconds ensures.
        let boot = multibeam_rt::clock::wall_ns().unsigned_abs();
        NodeConfig { log: log_raft_line, ..NodeConfig::new(node, boot) }
    }

    /// Starts a member. The sole member of a group has applied its whole log on return; a member of a larger group
    /// catches up in the background.
    ///
    /// # Errors
    /// If the disk cannot be read, or belongs to another member.
    pub fn start<D: Disk>(setup: Setup<D>) -> Result<LedgerHandle, LedgerError> {
        let Setup { disk, identity, membership, peers, config, limits, looks } = setup;
        let disk: Box<dyn Disk> = Box::new(disk);
        Self::start_boxed(Setup { disk, identity, membership, peers, config, limits, looks })
    }

    /// Not generic, so that the ledger's thread is compiled in this crate.
    fn start_boxed(setup: Setup<Box<dyn Disk>>) -> Result<LedgerHandle, LedgerError> {
        let Setup { mut disk, identity, membership, peers, config, limits, looks: schedule } =
            setup;
        let (peers, events) = match peers {
            Some((peers, events)) => (Some(peers), events),
            None => (None, mpsc::channel(1).1),
        };
        // With damaged files, the storage engine returns errors or panics.
        let open = AssertUnwindSafe(|| open(&mut *disk, &identity, membership, config));
        let opened = catch_unwind(open);
        let (node, reader) = opened.unwrap_or(Err(LedgerError::Stopped))?;
        let (queue, requests) = mpsc::channel(limits.queue);
        let (applied_tx, applied) = watch::channel(node.ledger().applied_index());
        let (stopped_tx, stopped) = watch::channel(None);
        let budget = Arc::new(Semaphore::new(limits.queue_bytes as usize));
        let progress = disk.progress();
        let is_replica = peers.is_some();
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
            applied_index: applied_tx,
            compaction: CompactionPhase::default(),
            needs_housekeeping: true,
            disk_space_monitor: DiskSpaceMonitor::new(limits.reserve),
            progress,
        };
        catch_unwind(AssertUnwindSafe(|| owner.initialize()))
            .unwrap_or(Err(LedgerError::Stopped))?;
        let progress = shared.progress.clone();
        let runtime = Runtime::current();
        let exit_tx = stopped_tx.clone();
        spawn("ledger", move || {
            // A panic of the storage engine must stop the ledger as clearly as an error does.
            let run = AssertUnwindSafe(move || runtime.block_on(owner.run(requests, events)));
            report_exit(&exit_tx, catch_unwind(run).unwrap_or(Err(LedgerError::Stopped)));
        })?;
        // A standalone ledger has no replica to take over, so it waits for its disk without a watchdog.
        if is_replica {
            spawn("ledger watchdog", move || {
                if watchdog::wait_for_stall(&progress, &schedule) {
                    report_exit(
                        &stopped_tx,
                        Err(LedgerError::Standstill { limit: LEDGER_STALL_TIMEOUT }),
                    );
                }
            })?;
        }
        Ok(LedgerHandle::new(queue, shared, applied, stopped))
    }
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> Result<(), LedgerError> {
    let spawned = thread::Builder::new().name(name.to_owned()).spawn(run);
    spawned.map(drop).map_err(LedgerError::Thread)
}

/// Reports how the ledger ended. Only the first report is kept, because a thread that the watchdog reported as stuck
/// may later exit and report again.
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
fn open(
    disk: &mut dyn Disk,
    identity: &Identity,
    membership: BootstrapMode,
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
            BootstrapMode::Founding(members) => {
                let founding = initial_disk_contents(&members);
                disk.found(identity, &founding.base, &founding.state)?;
            }
            BootstrapMode::Joining => disk.found(identity, &SnapshotBase::default(), &[])?,
        },
    }
    let reader = LogReader::new(disk.reader());
    let node = Node::new(config, &disk.recovered()?, reader.clone())?;
    // A crash may have undone the deletion of expired payloads, so delete all that the ledger no longer refers to.
    disk.retain(&node.ledger().payload_log_indexes(..))?;
    Ok((node, reader))
}

impl OwnerThread {
    /// Does the work that is due before the first request: a group of one applies its whole log.
    fn initialize(&mut self) -> Result<(), LedgerError> {
        self.perform_pending_io()?;
        self.publish_applied_index();
        self.update_peers();
        self.check_disk_space()
    }
}

fn log_raft_line(level: RaftLogLevel, line: &std::fmt::Arguments<'_>) {
    match level {
        RaftLogLevel::Error => tracing::error!(target: "multibeam::raft", "{line}"),
        RaftLogLevel::Warning => tracing::warn!(target: "multibeam::raft", "{line}"),
        RaftLogLevel::Info => tracing::debug!(target: "multibeam::raft", "{line}"),
        RaftLogLevel::Debug => tracing::trace!(target: "multibeam::raft", "{line}"),
    }
}

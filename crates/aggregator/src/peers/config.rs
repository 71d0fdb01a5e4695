//! Configuration of the transport between aggregators: identity, size limits, and timeouts.

use std::sync::Arc;
use std::time::Duration;

use multibeam_ledger::node::disk::NodeId;
use multibeam_rt::backoff::Backoff;

use crate::store::PeerIdentities;

/// This member's identity and transport settings.
#[derive(Clone, Debug)]
pub struct PeerConfig {
    /// Which member this is.
    pub node: NodeId,
    /// The name of this member's group.
    pub group: String,
    /// The address at which other members reach this one.
    pub address: String,
    /// The newest command format that this member can decode.
    pub reads: u8,
    /// The known ids of the members' data directories. A changed id reveals that a member has lost its data.
    pub acquaintances: Arc<PeerIdentities>,
    /// Limits for waiting messages.
    pub limits: PeerLimits,
    /// Timeouts and retry delays.
    pub timing: PeerTiming,
}

/// Limits of the send queue for one member. A single larger message is accepted if the queue is empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerLimits {
    /// Number of messages.
    pub messages: usize,
    /// The total size of the messages, in bytes.
    pub bytes: usize,
    /// The maximum size of an incoming snapshot's state. Report payloads do not count, because they are streamed to
    /// disk.
    pub state_bytes: u64,
}

/// Timeouts and retry delays.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PeerTiming {
    /// The delay between attempts to reach a member. The default is short, because a leader election may be waiting for
    /// the connection.
    pub backoff: Backoff,
    /// The delay before a failed snapshot transfer is reported.
    pub state_backoff: Backoff,
    /// The connect timeout.
    pub connect: Duration,
    /// A connection that lasted this long counts as healthy, and resets the backoff.
    pub settled: Duration,
    /// A snapshot transfer fails if it makes no progress for this long.
    pub stalled: Duration,
    /// How long to keep sending queued messages after their recipient was removed from the group, or after shutdown
    /// began.
    pub farewell: Duration,
}

impl PeerConfig {
    /// A configuration with the default limits and timeouts.
    pub fn new(
        node: NodeId,
        group: impl Into<String>,
        address: impl Into<String>,
        identities: PeerIdentities,
    ) -> Self {
        Self {
            node,
            group: group.into(),
            address: address.into(),
            reads: multibeam_model::command::IDENTITY_FORMAT,
            acquaintances: Arc::new(identities),
            limits: PeerLimits::default(),
            timing: PeerTiming::default(),
        }
    }
}

impl Default for PeerLimits {
    fn default() -> Self {
        Self {
            messages: MAX_QUEUED_MESSAGES,
            bytes: MAX_QUEUED_BYTES,
            state_bytes: MAX_STATE_BYTES,
        }
    }
}

impl Default for PeerTiming {
    fn default() -> Self {
        Self {
            backoff: Backoff::new(Duration::from_millis(50), Duration::from_secs(1), 0.5),
            state_backoff: Backoff::SERVICE,
            connect: CONNECT_TIMEOUT,
            settled: BACKOFF_RESET_TIME,
            stalled: STALL_TIMEOUT,
            farewell: SHUTDOWN_TIMEOUT,
        }
    }
}

// The defaults of `PeerLimits` and `PeerTiming`, documented at their fields.
const MAX_QUEUED_MESSAGES: usize = 4096;
const MAX_QUEUED_BYTES: usize = 64 << 20;
const MAX_STATE_BYTES: u64 = 1 << 30;
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const BACKOFF_RESET_TIME: Duration = Duration::from_secs(2);
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// The maximum size of a Raft message: the largest entry plus overhead.
pub(crate) const MAX_RAFT_MESSAGE_BYTES: usize = multibeam_proto::MAX_MESSAGE_BYTES + (1 << 16);
/// The maximum size of a gRPC message between members.
pub(crate) const MAX_WIRE_BYTES: usize = MAX_RAFT_MESSAGE_BYTES + (1 << 16);
/// The maximum total size of the messages that are batched into one envelope.
pub(crate) const MAX_ENVELOPE_BYTES: usize = 1 << 20;
pub(crate) const MAX_ENVELOPE_MESSAGES: usize = 1024;
/// The maximum length of an address or a group name.
pub(crate) const MAX_NAME_BYTES: usize = 512;
/// The maximum size of one part of a snapshot.
pub(crate) const MAX_PART_BYTES: usize = 512 << 10;
/// The bytes that each part of an entry adds to a message, besides its data.
pub(crate) const ENTRY_OVERHEAD: usize = 32;
/// The maximum size of one log entry's data.
pub(crate) const MAX_ENTRY_BYTES: usize = multibeam_proto::MAX_MESSAGE_BYTES;
/// Incoming entries are staged on disk in batches of this size, which bounds memory use and avoids tiny writes.
pub(crate) const STAGING_BATCH_BYTES: usize = 4 << 20;

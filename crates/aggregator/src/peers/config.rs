//! How a member presents itself to the others, and limits for what is sent.

use std::sync::Arc;
use std::time::Duration;

use multibeam_ledger::node::disk::NodeId;
use multibeam_rt::backoff::Backoff;

use crate::store::PeerIdentities;

/// How a member presents itself to the others.
#[derive(Clone, Debug)]
pub struct PeerConfig {
    /// Which member this is.
    pub node: NodeId,
    /// The name of this member's group.
    pub group: String,
    /// The address at which the others reach it, for their [`super::Connect::connect`].
    pub address: String,
    /// The newest format of commands that the member reads.
    pub reads: u8,
    /// The members' directories, as far as they are known.
    pub acquaintances: Arc<PeerIdentities>,
    /// Limits for waiting messages.
    pub limits: PeerLimits,
    /// Times.
    pub timing: PeerTiming,
}

/// Limits for what waits for one member. A message that exceeds them alone is accepted if nothing else is
/// waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerLimits {
    /// Number of messages.
    pub messages: usize,
    /// The total size of the messages, in bytes.
    pub bytes: usize,
    /// Bytes of an incoming state, without its payloads, which are never all in memory.
    pub state_bytes: u64,
}

/// Times.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PeerTiming {
    /// Between attempts to reach a member. This is short, because a group without a leader waits for it.
    pub backoff: Backoff,
    /// Before a failure to send a state is reported.
    pub state_backoff: Backoff,
    /// The limit for making a connection.
    pub connect: Duration,
    /// A connection that lasted this long has worked, so the next wait is the shortest again.
    pub settled: Duration,
    /// If a state makes no progress for this long, its transfer has failed.
    pub stalled: Duration,
    /// How long waiting messages may still be sent to a removed member, or during shutdown.
    pub farewell: Duration,
}

impl PeerConfig {
    /// A configuration with the usual limits and waits.
    #[must_use]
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
            reads: multibeam_model::record::SKIP_RETRY_FORMAT,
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
        let backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1), 0.5);
        Self {
            backoff: backoff.unwrap_or(Backoff::SERVICE),
            state_backoff: Backoff::SERVICE,
            connect: CONNECT_TIMEOUT,
            settled: BACKOFF_RESET_TIME,
            stalled: STALL_TIMEOUT,
            farewell: SHUTDOWN_TIMEOUT,
        }
    }
}

// The values of the defaults above; the fields explain them.
const MAX_QUEUED_MESSAGES: usize = 4096;
const MAX_QUEUED_BYTES: usize = 64 << 20;
const MAX_STATE_BYTES: u64 = 1 << 30;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const BACKOFF_RESET_TIME: Duration = Duration::from_secs(2);
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// The most bytes of one raft message: the largest entry, and what surrounds it.
pub(crate) const MAX_RAFT_MESSAGE_BYTES: usize = multibeam_proto::MAX_MESSAGE_BYTES + (1 << 16);
/// The most bytes of one message of gRPC between members.
pub(crate) const MAX_WIRE_BYTES: usize = MAX_RAFT_MESSAGE_BYTES + (1 << 16);
/// The most bytes of waiting messages that are sent together.
pub(crate) const MAX_ENVELOPE_BYTES: usize = 1 << 20;
/// The most waiting messages that are sent together.
pub(crate) const MAX_ENVELOPE_MESSAGES: usize = 1024;
/// The most bytes of an address, or of a group's name.
pub(crate) const MAX_NAME_BYTES: usize = 512;
/// The most bytes of a message that carries log entries.
pub(crate) const MAX_PART_BYTES: usize = 512 << 10;
/// The bytes that each part of an entry adds to a message, besides its data.
pub(crate) const ENTRY_OVERHEAD: usize = 32;
/// The most bytes of the data of one entry.
pub(crate) const MAX_ENTRY_BYTES: usize = multibeam_proto::MAX_MESSAGE_BYTES;
/// Bytes of entries that are staged together: few enough for the memory, and enough to be worth a write.
pub(crate) const STAGING_BATCH_BYTES: usize = 4 << 20;

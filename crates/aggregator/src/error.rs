//! The errors of ledger operations.

use std::io;
use std::time::Duration;

use multibeam_ledger::node::disk::NodeId;
use multibeam_ledger::node::members::MemberRefusal;
use multibeam_ledger::node::{NodeError, disk};
use multibeam_model::command::DecodeError;
use multibeam_text::Hinted;

use crate::store::StoreError;

/// A ledger operation failed.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum LedgerError {
    /// The storage failed. The ledger has stopped.
    #[error(transparent)]
    #[message("{}", _0.message())]
    #[optional_hint(_0.hint())]
    Store(#[from] StoreError),
    /// The node cannot continue. The ledger has stopped.
    #[error(transparent)]
    #[message("{}", _0.message())]
    #[optional_hint(_0.hint())]
    Node(#[from] NodeError),
    /// An entry of the log cannot be read.
    #[message("cannot read entry {index} of the ledger's log")]
    Entry {
        /// The entry's log index.
        index: u64,
        /// The underlying error.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A proposed command cannot be read.
    #[message("malformed command")]
    Command(#[source] DecodeError),
    /// A command that this caller may not propose.
    #[message("{reason}")]
    Forbidden {
        /// The reason, as a message for users.
        reason: String,
    },
    /// A proposed command has a format that is too new for some aggregators.
    #[message("a command of a newer format than {newest} is not accepted yet")]
    #[hint("upgrade all aggregators first")]
    Format {
        /// The newest format that is accepted.
        newest: u8,
    },
    /// A proposal is too large.
    #[message("a proposal of {bytes} bytes is too large, at most {most} are accepted")]
    TooLarge {
        /// The proposal's size, in bytes.
        bytes: usize,
        /// The limit, in bytes.
        most: u32,
    },
    /// This node is not the leader, so the outcome of a proposal is unknown. It is safe to ask again.
    #[message(
        "this aggregator is not the leader{}",
        match leader {
            Some(leader) => format!(", {} is", leader.address),
            None => ", and no leader is known".to_owned(),
        }
    )]
    NotLeader {
        /// The leader, as far as this node knows.
        leader: Option<Leader>,
    },
    /// Too much is waiting to be replicated.
    #[message("too much is waiting to be replicated")]
    #[hint("a majority of the aggregators is slow or down")]
    Busy,
    /// The leader is short of disk space, so it rejects large proposals. It is safe to retry.
    #[message("the disk of the leading aggregator is nearly full")]
    #[hint("free some space or enlarge it; everything then continues by itself")]
    Short,
    /// A change of members was refused.
    #[error(transparent)]
    #[message("{}", _0.message())]
    #[optional_hint(_0.hint())]
    Members(#[from] MemberRefusal),
    /// The ledger has stopped: after a failure of its storage, or because it was shut down. Whether commands
    /// in progress took effect is known after the next start.
    #[message("the ledger has stopped")]
    Stopped,
    /// The thread that owns the ledger hangs. It may hold locks that other threads need, so the process must exit.
    #[message(
        "the ledger has made no progress for {} s: its disk does not finish an operation",
        limit.as_secs()
    )]
    #[hint(
        "check the disk and the kernel's log, and start again; nothing that was acknowledged is lost"
    )]
    Standstill {
        /// The stall timeout that was exceeded.
        limit: Duration,
    },
    /// This member was removed from its group.
    #[message("this aggregator was removed from its group")]
    #[hint("its directory is no longer needed")]
    Removed,
    /// This member's data directory was replaced, or set back to an older copy, since it last met another member.
    #[message(
        "member {by} knows this aggregator with another directory, or a newer copy of it: what that one has \
         acknowledged is missing in this one"
    )]
    #[hint(
        "bring it back, or `multibeam aggregator remove` this member and add a new one with another number; if most \
         members have lost theirs, restore a backup"
    )]
    Disowned {
        /// The member that detected the mismatch.
        by: NodeId,
    },
    /// The directory belongs to another member.
    #[message(
        "this directory belongs to member {} of group {:?}, expected member {} of group {:?}",
        found.0,
        found.1,
        expected.0,
        expected.1
    )]
    #[hint("check --node, --group, and --data")]
    OtherMember {
        /// The member that the directory belongs to.
        found: (NodeId, String),
        /// The member that was started on the directory.
        expected: (NodeId, String),
    },
    /// The entry exists, but has no payload.
    #[message("entry {index} of the ledger's log has no payload")]
    NoPayload {
        /// The entry's log index.
        index: u64,
    },
    /// A thread of the ledger could not be started, or panicked.
    #[message("a thread of the ledger has failed")]
    Thread(#[source] io::Error),
}

/// The leader of the aggregators' Raft group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leader {
    /// The leader's node id.
    pub id: disk::NodeId,
    /// The URL at which the leader is reached.
    pub address: String,
}

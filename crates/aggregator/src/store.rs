//! Durable storage for the ledger's Raft log and snapshots, with backup, restore, and integrity checks.

mod backup;
mod backup_format;
mod check;
mod dir;
mod disk;
mod disk_space;
mod durable;
mod engine;
mod entry_set;
mod frame;
mod garbage_collection;
mod layout;
mod member;
#[cfg(feature = "fixtures")]
mod memory_disk;
mod metadata;
mod peer_identities;
mod reader;
mod regroup;
mod replacement;
mod snapshot_slices;
mod standalone;

use std::io;
use std::path::PathBuf;

pub(crate) use self::backup::LiveBackup;
pub use self::backup::{backup, restore};
pub use self::check::{Report, Summary, check};
pub use self::disk::{Disk, Identity, SharedReader};
pub use self::disk_space::DiskSpace;
pub use self::durable::Store;
pub use self::member::MemberDirectory;
#[cfg(feature = "fixtures")]
pub use self::memory_disk::{MemoryDisk, Writes};
pub use self::peer_identities::PeerIdentities;
pub(crate) use self::replacement::Replacement;
pub use self::standalone::{SingleMemberGroup, recover_as_single_member};

/// The store cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A file operation failed.
    #[error("cannot {action} {}", path.display())]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// Why the operation failed.
        #[source]
        source: io::Error,
    },
    /// Another process uses the directory.
    #[error(
        "another multibeam has the ledger in {} open (hint: stop it, or give this one another \
         directory)",
        dir.display()
    )]
    Locked {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory was written by an older version.
    #[error(
        "outdated data format {found} in {}, this version reads format {expected} (hint: finish the run with \
         the version that started it, or use a new directory)",
        dir.display()
    )]
    Outdated {
        /// The directory.
        dir: PathBuf,
        /// The format found.
        found: u32,
        /// The format this version reads.
        expected: u32,
    },
    /// The directory was written by a newer version.
    #[error(
        "data format {found} in {} is newer than {expected}, the newest this version reads \
         (hint: upgrade multibeam)",
        dir.display()
    )]
    Newer {
        /// The directory.
        dir: PathBuf,
        /// The format found.
        found: u32,
        /// The format this version reads.
        expected: u32,
    },
    /// The directory is not empty, but holds no ledger.
    #[error(
        "{} is not empty and contains no ledger (hint: choose a new or an empty directory)",
        dir.display()
    )]
    Foreign {
        /// The directory.
        dir: PathBuf,
    },
    /// There is no ledger in the directory.
    #[error(
        "{} contains no ledger (hint: name the directory that `multibeam aggregator` has as --data)",
        dir.display()
    )]
    NoLedger {
        /// The directory.
        dir: PathBuf,
    },
    /// The stored data is corrupt.
    #[error(
        "the ledger in {} is damaged: {what} (hint: in a group, remove this member and add a new one \
         with another number; restore a single aggregator from a backup)",
        dir.display()
    )]
    Damaged {
        /// The directory.
        dir: PathBuf,
        /// A description of the damage.
        what: String,
    },
    /// There is no space left on the disk of the directory.
    #[error(
        "no space is left for {} (hint: free some and start again; nothing that was acknowledged is \
         lost)",
        dir.display()
    )]
    DiskFull {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory is already initialized.
    #[error(
        "{} belongs to node {} of group {:?} (hint: give every node a directory of its own)",
        dir.display(), identity.node, identity.group
    )]
    Founded {
        /// The directory.
        dir: PathBuf,
        /// The member that the directory belongs to.
        identity: Identity,
    },
    /// A request violated the contract of [`Disk`], which is a bug in the caller.
    #[error("the ledger in {} got an invalid request: {what} (hint: please report this)", dir.display())]
    Unfit {
        /// The directory.
        dir: PathBuf,
        /// The rule that the request broke.
        what: String,
    },
    /// An earlier operation failed and left the disk's contents uncertain, so the store must be reopened.
    #[error("the ledger in {} failed earlier (hint: restart the aggregator)", dir.display())]
    Broken {
        /// The directory.
        dir: PathBuf,
    },
    /// No node has ever used the directory.
    #[error("{} has never been used by an aggregator (hint: is it the right directory?)", dir.display())]
    Fresh {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory is not empty.
    #[error("{} is not empty (hint: restore into a new directory)", dir.display())]
    NotEmpty {
        /// The directory.
        dir: PathBuf,
    },
    /// A restore was interrupted.
    #[error(
        "a restore into {} was not finished (hint: remove what is in it and restore again)",
        dir.display()
    )]
    Unfinished {
        /// The directory.
        dir: PathBuf,
    },
    /// The node cannot be converted into a single-member Raft group.
    #[error("the node of {} cannot continue alone: {what}", dir.display())]
    Alone {
        /// The directory.
        dir: PathBuf,
        /// The reason, as a message for users.
        what: String,
    },
    /// A backup cannot be restored for this node.
    #[error("the backup's group has no member {node}, only {members}")]
    NoMember {
        /// The number that was asked for.
        node: u64,
        /// The numbers of the members, as a list for users.
        members: String,
    },
    /// A backup cannot be written or read.
    #[error("cannot {action} the backup")]
    Backup {
        /// The operation that failed.
        action: &'static str,
        /// Why the operation failed.
        #[source]
        source: io::Error,
    },
    /// The input of a restore is not a backup, or not a complete one.
    #[error("this is not a complete backup: {what} (hint: use another copy of it)")]
    BadBackup {
        /// A description of the problem.
        what: String,
    },
    /// The backup was written by another version.
    #[error(
        "backup format {found} is not {expected}, the one this version reads (hint: use the \
         version of multibeam that wrote it)"
    )]
    BackupFormat {
        /// The format found.
        found: u32,
        /// The format this version reads.
        expected: u32,
    },
    /// The storage engine failed while the store was in use.
    #[error("the ledger's storage failed")]
    Engine(#[source] Box<dyn std::error::Error + Send + Sync>),
}

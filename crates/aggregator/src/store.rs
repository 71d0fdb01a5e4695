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

use multibeam_text::Hinted;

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
#[derive(Debug, thiserror::Error, Hinted)]
pub enum StoreError {
    /// A file operation failed.
    #[message("cannot {action} {}", path.display())]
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
    #[message("another multibeam has the ledger in {} open", dir.display())]
    #[hint("stop it, or give this one another directory")]
    Locked {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory was written by an older version.
    #[message(
        "outdated data format {found} in {}, this version reads format {expected}",
        dir.display()
    )]
    #[hint("finish the run with the version that started it, or use a new directory")]
    Outdated {
        /// The directory.
        dir: PathBuf,
        /// The format found.
        found: u32,
        /// The format this version reads.
        expected: u32,
    },
    /// The directory was written by a newer version.
    #[message(
        "data format {found} in {} is newer than {expected}, the newest this version reads",
        dir.display()
    )]
    #[hint("upgrade multibeam")]
    Newer {
        /// The directory.
        dir: PathBuf,
        /// The format found.
        found: u32,
        /// The format this version reads.
        expected: u32,
    },
    /// The directory is not empty, but holds no ledger.
    #[message("{} is not empty and contains no ledger", dir.display())]
    #[hint("choose a new or an empty directory")]
    Foreign {
        /// The directory.
        dir: PathBuf,
    },
    /// There is no ledger in the directory.
    #[message("{} contains no ledger", dir.display())]
    #[hint("name the directory that `multibeam aggregator` has as --data")]
    NoLedger {
        /// The directory.
        dir: PathBuf,
    },
    /// The stored data is corrupt.
    #[message("the ledger in {} is damaged: {what}", dir.display())]
    #[hint(
        "in a group, remove this member and add a new one with another number; restore a single aggregator from a \
         backup"
    )]
    Damaged {
        /// The directory.
        dir: PathBuf,
        /// A description of the damage.
        what: String,
    },
    /// There is no space left on the disk of the directory.
    #[message("no space is left for {}", dir.display())]
    #[hint("free some and start again; nothing that was acknowledged is lost")]
    DiskFull {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory is already initialized.
    #[message("{} belongs to node {} of group {:?}", dir.display(), identity.node, identity.group)]
    #[hint("give every node a directory of its own")]
    Founded {
        /// The directory.
        dir: PathBuf,
        /// The member that the directory belongs to.
        identity: Identity,
    },
    /// A request violated the contract of [`Disk`], which is a bug in the caller.
    #[message("the ledger in {} got an invalid request: {what}", dir.display())]
    #[hint("please report this")]
    Unfit {
        /// The directory.
        dir: PathBuf,
        /// The rule that the request broke.
        what: String,
    },
    /// An earlier operation failed and left the disk's contents uncertain, so the store must be reopened.
    #[message("the ledger in {} failed earlier", dir.display())]
    #[hint("restart the aggregator")]
    Broken {
        /// The directory.
        dir: PathBuf,
    },
    /// No node has ever used the directory.
    #[message("{} has never been used by an aggregator", dir.display())]
    #[hint("is it the right directory?")]
    Fresh {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory is not empty.
    #[message("{} is not empty", dir.display())]
    #[hint("restore into a new directory")]
    NotEmpty {
        /// The directory.
        dir: PathBuf,
    },
    /// A restore was interrupted.
    #[message("a restore into {} was not finished", dir.display())]
    #[hint("remove what is in it and restore again")]
    Unfinished {
        /// The directory.
        dir: PathBuf,
    },
    /// The node cannot be converted into a single-member Raft group.
    #[message("the node of {} cannot continue alone: {what}", dir.display())]
    Alone {
        /// The directory.
        dir: PathBuf,
        /// The reason, as a message for users.
        what: String,
    },
    /// A backup cannot be restored for this node.
    #[message("the backup's group has no member {node}, only {members}")]
    NoMember {
        /// The number that was asked for.
        node: u64,
        /// The numbers of the members, as a list for users.
        members: String,
    },
    /// A backup cannot be written or read.
    #[message("cannot {action} the backup")]
    Backup {
        /// The operation that failed.
        action: &'static str,
        /// Why the operation failed.
        #[source]
        source: io::Error,
    },
    /// The input of a restore is not a backup, or not a complete one.
    #[message("this is not a complete backup: {what}")]
    #[hint("use another copy of it")]
    BadBackup {
        /// A description of the problem.
        what: String,
    },
    /// The backup was written by another version.
    #[message("backup format {found} is not {expected}, the one this version reads")]
    #[hint("use the version of multibeam that wrote it")]
    BackupFormat {
        /// The format found.
        found: u32,
        /// The format this version reads.
        expected: u32,
    },
    /// The storage engine failed while the store was in use.
    #[message("the ledger's storage failed")]
    Engine(#[source] Box<dyn std::error::Error + Send + Sync>),
}

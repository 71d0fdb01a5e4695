//! Remembers which directories the other members have, so that it is noticed if one has lost its own.
//!
//! A member that comes back with an empty directory has forgotten its votes and what it has acknowledged.
//! With its old number, it could form a majority with another member that lags behind, and this majority
//! would know nothing of what was durable. So every directory has a random number, which is chosen when it is
//! first used and sent in each envelope. The others record it before they accept anything else from the
//! member, and accept nothing from a member that comes with another one.
//!
//! The record stays, even when the member is removed. A node knows the members only as far as it has the log:
//! one that lags behind could forget a member that was added in the meantime, and take it for a new one when
//! it comes back empty. So the number of a removed member can never be used again.

use std::collections::BTreeMap;
use std::fs;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use multibeam_ledger::node::disk::NodeId;
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::dir::{io_error, write_atomically};

/// The file in a member's directory.
const IDS_FILE_NAME: &str = "MEMBERS";

/// What a member knows about its own directory and those of the others.
#[derive(Debug)]
pub struct PeerIdentities {
    /// Where the numbers are recorded; `None` for members without a directory.
    path: Option<PathBuf>,
    ids: Mutex<DirectoryIds>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct DirectoryIds {
    /// The number of this member's directory.
    own: u64,
    /// The numbers of the other members' directories, as they were at the first contact.
    others: BTreeMap<NodeId, u64>,
}

// === impl PeerIdentities ===

impl PeerIdentities {
    /// Reads the record in a member's directory. A new directory gets a number.
    ///
    /// # Errors
    /// If the file cannot be read or written.
    pub fn open(dir: &Path) -> Result<Self, StoreError> {
        let path = dir.join(IDS_FILE_NAME);
        let ids = match fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| StoreError::Damaged {
                dir: dir.to_owned(),
                what: format!("its {IDS_FILE_NAME} file cannot be read ({error})"),
            })?,
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                let ids = DirectoryIds { own: random_directory_id(), ..DirectoryIds::default() };
                write(&path, &ids)?;
                ids
            }
            Err(e) => return Err(io_error("read", &path, e)),
        };
        Ok(Self { path: Some(path), ids: Mutex::new(ids) })
    }

    /// The acquaintances of a member that stores nothing, with the given number.
    #[must_use]
    pub fn unwritten(directory_id: u64) -> Self {
        let ids = DirectoryIds { own: directory_id, ..DirectoryIds::default() };
        Self { path: None, ids: Mutex::new(ids) }
    }

    /// The number of this member's own directory.
    #[must_use]
    pub fn own(&self) -> u64 {
        self.lock().own
    }

    /// The number of a member's directory, if it is known.
    #[must_use]
    pub fn of(&self, node: NodeId) -> Option<u64> {
        self.lock().others.get(&node).copied()
    }

    /// Whether a member has the same directory as at the first contact. The first contact itself is recorded,
    /// durably when this returns.
    ///
    /// # Errors
    /// If it cannot be recorded.
    #[doc(hidden)]
    pub fn check_directory_id(&self, node: NodeId, directory_id: u64) -> Result<bool, StoreError> {
        let mut ids = self.lock();
        if let Some(recorded) = ids.others.get(&node) {
            return Ok(*recorded == directory_id);
        }
        let mut updated = ids.clone();
        updated.others.insert(node, directory_id);
        self.save(&mut ids, updated)?;
        Ok(true)
    }

    /// Forgets all others: this member continues alone, in a group with another name, where their numbers may
    /// be given to new members.
    ///
    /// # Errors
    /// If that cannot be recorded.
    pub(super) fn forget_other_members(&self) -> Result<(), StoreError> {
        let mut ids = self.lock();
        let updated = DirectoryIds { own: ids.own, ..DirectoryIds::default() };
        self.save(&mut ids, updated)
    }

    fn save(&self, ids: &mut DirectoryIds, updated: DirectoryIds) -> Result<(), StoreError> {
        if let Some(path) = &self.path {
            write(path, &updated)?;
        }
        *ids = updated;
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, DirectoryIds> {
        self.ids.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Never 0: members that do not know the number of their directory send that.
fn random_directory_id() -> u64 {
    RandomState::new().hash_one(multibeam_rt::clock::wall_ns()).max(1)
}

fn write(path: &Path, ids: &DirectoryIds) -> Result<(), StoreError> {
    let bytes = serde_json::to_vec(ids).map_err(|e| io_error("write", path, e.into()))?;
    write_atomically(path, &bytes)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed test may panic")]
mod tests {
    use super::*;

    #[test]
    fn a_replaced_directory_is_detected_even_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let first = PeerIdentities::open(dir.path()).unwrap();
        assert!(first.check_directory_id(NodeId(2), 7).unwrap());
        assert!(first.check_directory_id(NodeId(2), 7).unwrap());
        assert!(!first.check_directory_id(NodeId(2), 8).unwrap());
        let again = PeerIdentities::open(dir.path()).unwrap();
        assert_eq!(again.own(), first.own());
        assert!(!again.check_directory_id(NodeId(2), 8).unwrap());
        again.forget_other_members().unwrap();
        let alone = PeerIdentities::open(dir.path()).unwrap();
        assert_eq!(alone.own(), first.own());
        assert!(alone.check_directory_id(NodeId(2), 8).unwrap(), "it is one of another group");
    }

    #[test]
    fn no_two_directories_have_the_same_id() {
        let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [a, b] = dirs.each_ref().map(|dir| PeerIdentities::open(dir.path()).unwrap().own());
        assert!(a != b && a != 0 && b != 0);
    }
}

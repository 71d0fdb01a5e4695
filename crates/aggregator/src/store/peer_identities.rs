//! Remembers the id of each Raft member's data directory, to detect a member that has lost its data.
//!
//! A member that restarts with an empty directory has forgotten its votes and the entries that it acknowledged. Under
//! its old node id, it could form a majority with a lagging member, and that majority would lose committed entries. So
//! every directory gets a random id on first use, and members send this id with all messages. Peers record the id at
//! first contact, and refuse the member if the id ever changes.
//!
//! Recorded ids are not deleted when a member is removed, so a node id can never be reused. Deleting them would be
//! unsafe: a node with an outdated member list could mistake a new member for a removed one, and delete an id that is
//! still needed.
//!
//! The *origin* tells ledgers apart. Raft takes two entries with the same index and term for equal, so members whose
//! ledgers began differently must never talk. Founders derive the origin from their list, and those that join adopt it.
//! A group that an earlier release founded has none.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use multibeam_ledger::node::disk::NodeId;
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::dir::{io_error, write_atomically};

/// The file in a member's directory that holds the ids.
pub(super) const IDS_FILE_NAME: &str = "MEMBERS";

/// The ids of this member's data directory and of its peers' directories.
#[derive(Debug)]
pub struct PeerIdentities {
    /// The file that stores the ids; `None` for members without a directory.
    path: Option<PathBuf>,
    ids: Mutex<DirectoryIds>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct DirectoryIds {
    /// The id of this member's directory.
    own: u64,
    /// The ids of the other members' directories at first contact.
    others: BTreeMap<NodeId, u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    origin: Option<u64>,
}

impl PeerIdentities {
    /// Reads the ids from a member's directory. A new directory gets a random id.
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

    /// Creates identities that are only kept in memory, with this member's `directory_id`.
    pub fn in_memory(directory_id: u64) -> Self {
        let ids = DirectoryIds { own: directory_id, ..DirectoryIds::default() };
        Self { path: None, ids: Mutex::new(ids) }
    }

    /// The id of this member's directory.
    pub(crate) fn own_directory_id(&self) -> u64 {
        self.lock().own
    }

    /// The id of a member's directory, if it is known.
    pub(crate) fn directory_id_of(&self, node: NodeId) -> Option<u64> {
        self.lock().others.get(&node).copied()
    }

    /// Checks that a member has the same directory id as at first contact. At first contact, the id is durably
    /// recorded.
    ///
    /// # Errors
    /// If it cannot be recorded.
    pub(crate) fn check_directory_id(
        &self,
        node: NodeId,
        directory_id: u64,
    ) -> Result<bool, StoreError> {
        let mut ids = self.lock();
        if let Some(recorded) = ids.others.get(&node) {
            return Ok(*recorded == directory_id);
        }
        let mut updated = ids.clone();
        updated.others.insert(node, directory_id);
        self.save(&mut ids, updated)?;
        Ok(true)
    }

    /// Whether a member has ever started in this directory. A backup does not have the ids.
    pub(super) fn exist_in(dir: &Path) -> bool {
        dir.join(IDS_FILE_NAME).exists()
    }

    /// The origin of this member's ledger.
    pub(crate) fn origin(&self) -> Option<u64> {
        self.lock().origin
    }

    /// Records the origin durably.
    pub(crate) fn set_origin(&self, origin: Option<u64>) -> Result<(), StoreError> {
        let mut ids = self.lock();
        if ids.origin == origin {
            return Ok(());
        }
        let updated = DirectoryIds { origin, ..ids.clone() };
        self.save(&mut ids, updated)
    }

    /// Writes these ids into another directory, for a ledger of that origin.
    pub(super) fn copy_with_origin(&self, dir: &Path, origin: u64) -> Result<(), StoreError> {
        write(
            &dir.join(IDS_FILE_NAME),
            &DirectoryIds { origin: Some(origin), ..self.lock().clone() },
        )
    }

    /// Forgets all other members. This member continues alone in a new group, where their node ids may be reused.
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

/// Never 0, which means "unknown" on the wire.
fn random_directory_id() -> u64 {
    multibeam_rt::random::bits().max(1)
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
        assert_eq!(again.own_directory_id(), first.own_directory_id());
        assert!(!again.check_directory_id(NodeId(2), 8).unwrap());
        again.forget_other_members().unwrap();
        let alone = PeerIdentities::open(dir.path()).unwrap();
        assert_eq!(alone.own_directory_id(), first.own_directory_id());
        assert!(alone.check_directory_id(NodeId(2), 8).unwrap(), "it is one of another group");
    }

    #[test]
    fn no_two_directories_have_the_same_id() {
        let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [a, b] =
            dirs.each_ref().map(|dir| PeerIdentities::open(dir.path()).unwrap().own_directory_id());
        assert!(a != b && a != 0 && b != 0);
    }
}
